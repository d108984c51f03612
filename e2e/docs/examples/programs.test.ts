// The manual's programs run as pasted, and print what the comments behind their `console.log` calls say.
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { BIN, startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { blocks, root } from "../readme/documents.ts";

const OUTPUT_COMMENTS = /console\.log\(.*; \/\/ (.*)/g;
const programs = blocks.filter(({ language, code }) => language === "js" && code.match(OUTPUT_COMMENTS) !== null);
let profile: BootedGateway;
let folder: string;

beforeAll(async () => {
  const args = ["--profile=rabbitmq", "--servicebus", "--servicebus-admin-port=none", "--management-port=0"];
  profile = await bootGateway({ args });
  // Beneath e2e, where the clients are installed.
  folder = await mkdtemp(join(root, "e2e/.docs-"));
});
afterAll(async () => {
  await rm(folder, { recursive: true, force: true });
  await releaseAll();
});

function run(program: string, args: readonly string[], env: object = {}): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)(program, args, { cwd: folder, timeout: PATIENCE, env: { ...process.env, ...env } });
}

it("finds the programs", () => {
  expect(programs.length).toBeGreaterThanOrEqual(14);
});

it.each(programs)("$document:$line", async ({ code }) => {
  const { port, natsUrl } = profile;
  const program = code
    .replaceAll(/(?<=\/\/127\.0\.0\.1)(:5672)?|(?<=port): 5672/g, `:${port}`)
    .replace("127.0.0.1:4222", new URL(natsUrl).host);
  const { stdout } = await run(process.execPath, ["--input-type=module", "--eval", program], { NO_COLOR: "1" });
  expect(stdout).toBe([...code.matchAll(OUTPUT_COMMENTS)].map(([, line]) => `${line}\n`).join(""));
});

it("the policy applies to a matching queue", async () => {
  const { code } = blocks.find((block) => block.code.startsWith("amqp-gateway policy")) ?? {};
  const script = `set -e; amqp-gateway() { "$NODE" "$BIN" "$@"; }\n${code}`;
  await run("bash", ["-c", script], { NODE: process.execPath, BIN, NATS_URL: profile.natsUrl });
  const http = new Http(managementUrl(profile));
  await http.ask("PUT", "queues/%2F/jobs", {});
  expect(await http.get("queues/%2F/jobs")).toMatchObject({ effective_policy_definition: { "max-length": 1000 } });
});

it("the backup restores a message into a new data folder", async () => {
  const { code } = blocks.find((block) => block.code.startsWith("amqp-gateway backup")) ?? {};
  const source = await startGateway();
  const connection = await connect(`amqp://127.0.0.1:${source.port}`);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("kept");
  channel.sendToQueue("kept", Buffer.from("order"));
  await channel.waitForConfirms();
  await connection.close();
  const script = `set -e; amqp-gateway() { "$NODE" "$BIN" "$@"; }\n${code}`;
  await run("bash", ["-c", script], { NODE: process.execPath, BIN, AMQP_DATA_DIR: source.dataDir });
  const target = await startGateway({ dataDir: join(folder, "new-data") });
  const restored = await connect(`amqp://127.0.0.1:${target.port}`);
  expect(await (await restored.createChannel()).get("kept")).toMatchObject({ content: Buffer.from("order") });
  await restored.close();
  await target.stop();
});

const RUNNERS = [
  [
    "vitest",
    'import { test, vi } from "vitest"; vi.useFakeTimers();',
    [join(root, "node_modules/vitest/vitest.mjs"), "run", "--root", "."],
  ],
  // Babel would transform the linked packages, which an installation has in node_modules.
  [
    "Jest",
    'import { jest, test } from "@jest/globals"; jest.useFakeTimers();',
    [join(root, "e2e/node_modules/jest/bin/jest.js"), "--no-cache", "--transform={}"],
  ],
  ["node:test", 'import { mock, test } from "node:test"; mock.timers.enable();', ["--test", "broker.test.mjs"]],
] as const;

it.each(RUNNERS)("the test broker's example passes in %s, under fake timers", async (_, setup, args) => {
  const { code = "" } = blocks.find((block) => block.code.includes("await startTestBroker(")) ?? {};
  await writeFile(join(folder, "broker.test.mjs"), code.replace('import { test } from "vitest";', setup));
  await writeFile(join(folder, "package.json"), "{}");
  await writeFile(
    join(folder, "vitest.config.mjs"),
    "export default { test: { server: { deps: { external: [/dist/] } } } };",
  );
  const env = { NODE_OPTIONS: "--experimental-vm-modules", NO_COLOR: "1", FORCE_COLOR: undefined };
  const { stdout, stderr } = await run(process.execPath, [...args], env);
  expect(stdout + stderr).toMatch(/Tests:? +1 passed| pass 1$/m);
});
