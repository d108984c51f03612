// Plants the fault that this module's URL names, by changing the product's sources as Node.js loads them. No file
// changes. `environmentWith` of faults.ts makes each process load this module first.
import { registerHooks } from "node:module";
import { FAULTS, ROOT } from "./faults.ts";

const BUNDLED_MAIN = new URL("apps/gateway/dist/main.js", ROOT).href;
const SOURCE_MAIN = new URL("apps/gateway/src/main.ts", ROOT).href;

const name = new URL(import.meta.url).searchParams.get("fault") ?? "";
const patches = FAULTS[name]?.patches ?? [];

registerHooks({
  // The bundle lacks the fault, so a child process that starts the built program gets its sources instead.
  resolve(specifier, context, next) {
    const resolved = next(specifier, context);
    if (!resolved.url.startsWith(BUNDLED_MAIN)) return resolved;
    return next(SOURCE_MAIN + resolved.url.slice(BUNDLED_MAIN.length), context);
  },

  load(url, context, next) {
    const loaded = next(url, context);
    const own = patches.filter(([file]) => url === new URL(file, ROOT).href);
    if (own.length === 0) return loaded;
    let source = `${loaded.source}`;
    for (const [file, text, replacement] of own) {
      if (!source.includes(text)) throw new Error(`the fault ${name} cannot be planted: ${file} lacks ${text}`);
      source = source.replace(text, () => replacement);
    }
    return { ...loaded, source };
  },
});
