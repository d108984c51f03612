/** The files that the documents show can be read by the programs that they are for. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { parseDocument } from "yaml";
import { BIN } from "../../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { blocks } from "./documents.ts";

const folder = temporaryFolder("docs");
afterAll(releaseAll);

function write(text: string): string {
  const file = join(folder, "file");
  writeFileSync(file, text);
  return file;
}

/** Each throws for a file with a fault. */
const READERS: Readonly<Record<string, (text: string) => unknown>> = {
  json: (text) => JSON.parse(text),
  yaml: (text) => parseDocument(text, { strict: true }).toJS(),
  toml: (text) => execFileSync(process.execPath, [BIN, "config", "--config", write(text)], { stdio: "pipe" }),
  // Of nats-server. Permissions alone are a user's.
  conf: (text) => {
    const whole = text.startsWith("permissions")
      ? `authorization { users: [{ user: gateway, password: secret, ${text} }] }`
      : text;
    return execFileSync(process.env.NATS_SERVER_BIN ?? "nats-server", ["-t", "-c", write(whole)], { stdio: "pipe" });
  },
};

it.each(blocks.filter(({ language }) => language in READERS))("$document:$line", ({ language, code }) => {
  expect(() => READERS[language]?.(code)).not.toThrow();
});
