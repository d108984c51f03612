/** The README's session prints what the README shows, on a gateway that is started with the README's command. */
import { execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { BIN } from "../../harness/gateways/gateway.ts";
import { endProcess, own, releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { blocks, root } from "./documents.ts";

afterAll(releaseAll);

const FREE_PORTS = ["", "nats-", "tls-", "management-", "ops-", "servicebus-admin-"].map((name) => `--${name}port=0`);
/** Stands for `npm start -s --`, which would first check the installation and the build. */
const NPM = 'npm() { shift 3; node "$BIN" "$@"; }';

const codeIn = (language: string): string =>
  blocks.find((block) => block.document === "README.md" && block.language === language)?.code ?? "";
const withoutTimes = (text: string): string => text.replace(/^\d{4}-\S+Z/gm, "TIME").trimEnd();

test("the session publishes a message, reads it from NATS, and consumes it", async () => {
  const options = { cwd: root, env: { ...process.env, BIN, AMQP_DATA_DIR: temporaryFolder("session") } };
  const [, args = ""] = /^npm start -- (.+?) +#/.exec(codeIn("sh")) ?? [];
  const gateway = spawn(process.execPath, [BIN, ...args.split(" "), ...FREE_PORTS], options);
  own(gateway);
  let banner = "";
  gateway.stdout.on("data", (chunk) => {
    banner += chunk;
  });
  await expect.poll(() => banner).toMatch(/nats:\/\/\S+\n/);
  const [natsUrl] = /nats:\/\/\S+(?=\n)/.exec(banner) ?? [];

  const steps = codeIn("console").split(/^\$ /m).slice(1);
  expect(steps).toHaveLength(3);
  for (const [command = "", ...printed] of steps.map((step) => step.split("\n"))) {
    const script = `${NPM}\n${command.replace(/^node/, `NATS_URL=${natsUrl} node`)} 2>&1`;
    const { stdout } = await promisify(execFile)("bash", ["-c", script], { ...options, timeout: PATIENCE });
    expect(withoutTimes(stdout)).toBe(withoutTimes(printed.join("\n")));
  }
  await endProcess(gateway, "SIGTERM");
});
