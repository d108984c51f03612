// The built codecs run in a browser and under Jest with what their READMEs name, and the README's proxy rewrites a real
// client.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "amqplib";
import { build } from "esbuild";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { target } from "../../harness/gateways/target.ts";
import { endProcess, own } from "../../harness/owned.ts";
import { launchBrowser, withoutBrowser } from "../../management/page/browser.ts";
import { root } from "../readme/documents.ts";

// Beneath e2e, where the packages are installed.
const folder = mkdtempSync(join(root, "e2e/.docs-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const readme = (name: string): string => readFileSync(join(root, "packages", name, "README.md"), "utf8");

/** The examples that print something, as files in the folder. */
const EXAMPLES = ["codec", "codec10", "engine10"].flatMap((name) =>
  [...readme(name).matchAll(/```js\n((?:(?!```).)*)```\n+(?:It prints:\n+)?```text\n(.*?)```/gs)].map(
    ([, code = ""], index) => {
      const file = `${name}-${index}.mjs`;
      writeFileSync(join(folder, file), code);
      return { file, needsNode: code.includes('"node:') };
    },
  ),
);

it.skipIf(withoutBrowser)(
  "in a browser with the package buffer, the READMEs' examples print what they do on Node.js",
  async () => {
    const portable = EXAMPLES.filter(({ needsNode }) => !needsNode);
    expect(new Set(portable.map(({ file }) => file.split("-")[0])).size).toBe(3);
    writeFileSync(join(folder, "setup.mjs"), 'import { Buffer } from "buffer"; globalThis.Buffer = Buffer;');
    // Consoles format objects differently.
    const record = `globalThis.printed = []; console.log = (...values) => printed.push(JSON.stringify(values, (_, value) => typeof value === "bigint" ? String(value) : value));`;
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    for (const { file } of portable) {
      const stdin = { contents: `import "./setup.mjs"; import "./${file}";`, resolveDir: folder };
      const { outputFiles } = await build({ stdin, bundle: true, write: false, platform: "browser" });
      const page = await browser.newPage();
      const inBrowser = await page.evaluate(`${record}\n${outputFiles[0]?.text}\nprinted.join("\\n")`);
      const program = `${record} await import("./${file}"); process.stdout.write(printed.join("\\n"));`;
      const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
        cwd: folder,
      });
      expect(inBrowser, file).toBe(stdout);
      await page.close();
    }
  },
);

it("under Jest, the READMEs' examples run", async () => {
  const cases = EXAMPLES.map(({ file }) => `test("${file}", () => import("./${file}").then(() => undefined));`);
  writeFileSync(join(folder, "examples.test.mjs"), cases.join("\n"));
  writeFileSync(join(folder, "package.json"), "{}");
  // Babel would transform the linked packages, which an installation has in node_modules.
  const jest = [join(root, "e2e/node_modules/jest/bin/jest.js"), "--no-cache", "--transform={}", "--silent"];
  const env = { ...process.env, NODE_OPTIONS: "--experimental-vm-modules", NO_COLOR: "1", FORCE_COLOR: undefined };
  const { stderr } = await promisify(execFile)(process.execPath, jest, { cwd: folder, env });
  expect(stderr).toMatch(new RegExp(`Tests: +${EXAMPLES.length} passed`));
});

it("the README's proxy adds its header to a large message of amqplib", async () => {
  const [, code = ""] = /## Rewrite a connection.*?```ts\n(.*?)```/s.exec(readme("codec")) ?? [];
  const listen = '.listen(0, "127.0.0.1", function () { console.log(this.address().port); })';
  writeFileSync(join(folder, "proxy.mts"), code.replace("5672", `${target().port}`).replace(/\.listen\(.*\)/, listen));
  const proxy = spawn(process.execPath, ["proxy.mts"], { cwd: folder });
  own(proxy);
  onTestFinished(async () => void (await endProcess(proxy, "SIGKILL")));
  const connection = await connect(`amqp://127.0.0.1:${Number(await once(proxy.stdout, "data"))}`);
  const channel = await connection.createConfirmChannel();
  const { queue } = await channel.assertQueue("", { exclusive: true });
  const content = Buffer.alloc(300_000, "body");
  channel.sendToQueue(queue, content, { headers: { own: 1 } });
  await channel.waitForConfirms();
  const message = await channel.get(queue);
  expect(message && [message.content.equals(content), message.properties.headers]).toEqual([
    true,
    { own: 1, via: "proxy" },
  ]);
  await connection.close();
});
