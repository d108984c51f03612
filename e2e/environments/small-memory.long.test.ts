// The gateway and its embedded server share a container with the memory limit of the Helm chart's default pod.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { Podman, whyNoPodman } from "../harness/containers/podman.ts";
import { openChannel } from "../harness/faults/stage.ts";
import { freePort } from "../harness/free-ports.ts";
import { BIN } from "../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

const QUEUES = Array.from({ length: 100 }, (_, index) => `q${index}`);
const MESSAGES = 90;
const BODY = Buffer.alloc(100_000, "x");
const REPOSITORY = fileURLToPath(new URL("../../", import.meta.url));

afterAll(releaseAll);

it("a container of 1 GiB drains 100 queues of 9 MB each at once", async ({ skip }) => {
  const why = whyNoPodman();
  skip(why !== undefined, why);
  const podman = await Podman.start();
  const run = (...words: string[]): Promise<string> => podman.command(["podman", ...words], { isOnline: true });
  const [port, server = ""] = [await freePort(), process.env.NATS_SERVER_BIN];
  const node = [process.execPath, join(process.execPath, "../../lib")];
  const shared = ["/usr", "/lib", "/lib64", REPOSITORY, ...node, server].filter((path) => existsSync(path));
  const id = await run(
    ...["run", "--detach", "--memory=1g", "--memory-swap=1g", "--network=host", "--http-proxy=false"],
    ...shared.map((path) => `--volume=${path}:${path}:ro`),
    ...[`--volume=${temporaryFolder("amqp-data")}:/data`, `--env=NATS_SERVER_BIN=${server}`],
    ...["--rootfs", temporaryFolder("rootfs"), process.execPath, BIN],
    ...["--host", "127.0.0.1", "--port", `${port}`, "--nats-port", "0", "--ops-port", "none", "--data-dir", "/data"],
  );
  await until(async () => (await run("logs", id)).includes("serving AMQP"));
  const url = `amqp://127.0.0.1:${port}`;
  const publisher = await openChannel(url);
  for (const queue of QUEUES) {
    await publisher.assertQueue(queue);
    for (let sent = 0; sent < MESSAGES; sent++) publisher.sendToQueue(queue, BODY);
    await publisher.waitForConfirms();
  }

  const connection = (await connect(url)).on("error", () => undefined);
  let [received, redelivered, isClosed] = [0, 0, false];
  connection.on("close", () => (isClosed = true));
  const consume = async (queue: string): Promise<void> => {
    const channel = await connection.createChannel();
    await channel.prefetch(100);
    await channel.consume(queue, (message) => {
      if (message === null) return;
      received++;
      if (message.fields.redelivered) redelivered++;
      channel.ack(message);
    });
  };
  await Promise.all(QUEUES.map(consume));
  await until(() => isClosed || received >= QUEUES.length * MESSAGES, 300_000);
  expect({ received, redelivered, isClosed }).toEqual({
    received: QUEUES.length * MESSAGES,
    redelivered: 0,
    isClosed: false,
  });
  expect((await run("logs", id)).match(/embedded nats-server runs/g)).toHaveLength(1);
});
