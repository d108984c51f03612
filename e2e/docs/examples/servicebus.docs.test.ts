// The example of docs/users/servicebus.md works as pasted, with the file that stands above it; and over TLS, as with
// Azure itself.
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, afterEach, beforeEach, expect, it } from "vitest";
import { Authority, missingOpenssl } from "../../harness/authority.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";

const reason = missingOpenssl();
let folder: string;
let example: string;
let env: Readonly<Record<string, string>>;

beforeEach(async () => {
  const docs = await readFile(new URL("../../../docs/users/servicebus.md", import.meta.url), "utf8");
  const codeIn = (language: string): string =>
    new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(docs)?.[1] ?? "";
  // Beneath e2e, where the SDK is installed.
  folder = await mkdtemp(`${fileURLToPath(new URL("../..", import.meta.url))}/.docs-`);
  await writeFile(join(folder, "Config.json"), codeIn("json"));
  example = codeIn("js");
  env = { AMQP_SERVICEBUS_CONFIG: join(folder, "Config.json") };
});
afterEach(() => rm(folder, { recursive: true, force: true }));
afterAll(releaseAll);

async function run(program: string, more: Readonly<Record<string, string>> = {}): Promise<string> {
  await writeFile(join(folder, "example.mjs"), program);
  const options = { timeout: PATIENCE, env: { ...process.env, ...more } };
  return (await promisify(execFile)(process.execPath, [join(folder, "example.mjs")], options)).stdout;
}

it("sends and receives", async () => {
  const { port } = await bootGateway({ env });
  expect(await run(example.replace("5672", `${port}`))).toBe("hello\n");
});

it("does so over TLS without UseDevelopmentEmulator", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const authority = new Authority();
  const { cert, key } = authority.issue("gateway");
  const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" };
  const { tlsPort } = await bootGateway({ env: { ...env, ...tls } });
  const secured = example.replace("127.0.0.1:5672", `localhost:${tlsPort}`).replace(";UseDevelopmentEmulator=true", "");
  expect(await run(secured, { NODE_EXTRA_CA_CERTS: authority.ca })).toBe("hello\n");
});
