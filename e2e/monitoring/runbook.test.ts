// The commands of docs/operators/runbook.md, run as they stand there: each answers for a gateway with a waiting message
// and a dead letter.
import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "amqplib";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { opsPort } from "../harness/gateways/ops.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";

afterAll(releaseAll);

const text = readFileSync(new URL("../../docs/operators/runbook.md", import.meta.url), "utf8");
const commands = [...text.matchAll(/```sh\n(.*?)\n```/gs)].map(([, command = ""]) => command);

describe("docs/operators/runbook.md", () => {
  let gateway: Gateway;
  const folder = temporaryFolder("bin");

  beforeAll(async () => {
    const program = fileURLToPath(new URL("../../apps/gateway/bin/amqp-gateway.js", import.meta.url));
    writeFileSync(join(folder, "amqp-gateway"), `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`);
    chmodSync(join(folder, "amqp-gateway"), 0o755);
    gateway = await startGateway({ args: ["--ops-port", "0"] });
    const connection = await connect(gateway.url);
    const channel = await connection.createConfirmChannel();
    channel.on("error", () => undefined);
    await channel.assertQueue("dead");
    await channel.assertQueue("orders", { deadLetterExchange: "", deadLetterRoutingKey: "dead" });
    channel.sendToQueue("orders", Buffer.from("fails"));
    await channel.waitForConfirms();
    const failed = await channel.get("orders");
    if (failed === false) throw new Error("the queue is empty");
    channel.reject(failed, false);
    // If no message succeeded beside the failed one, `status` would rightly warn.
    for (let sent = 0; sent < 20; sent++) {
      channel.sendToQueue("orders", Buffer.from("succeeds"));
      channel.ack(await until(() => channel.get("orders")));
    }
    channel.sendToQueue("orders", Buffer.from("waits"));
    await vi.waitUntil(async () => (await channel.checkQueue("dead")).messageCount === 1, PATIENCE);
    await channel.checkQueue("missing").catch(() => undefined);
    await connection.close();
  });

  it.each(commands)("%s", async (command) => {
    const env = { ...process.env, NATS_URL: gateway.natsUrl, PATH: `${folder}${delimiter}${process.env.PATH}` };
    const run = (): string => {
      const here = command.replace("15692", `${opsPort(gateway)}`);
      const { stdout, stderr, status } = spawnSync("sh", ["-c", here], { env, encoding: "utf8" });
      return status === 0 ? stdout : `exit code ${status}: ${stdout}${stderr}`;
    };
    // The stream and its queues are known a moment later.
    await expect.poll(run, { interval: 500 }).toMatch(/^(?!exit code)./);
  });
});
