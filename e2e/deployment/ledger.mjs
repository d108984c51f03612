// A client for a pod of the gateway's image, which has amqplib. It prints what the broker has confirmed and delivered.
// `run` publishes numbered messages to two queues and consumes one of them, for ever. `read` reads the other.
import { once } from "node:events";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

/** @type {typeof import("amqplib")} */
const amqplib = createRequire("/opt/amqp/packages/admin/")("amqplib");
const { AMQP_URL = "", CA = "", TASK } = process.env;
const PAUSE_MS = 50;
let published = 0;

/** @param {import("amqplib").ConfirmChannel} channel */
async function run(channel) {
  for (const type of ["classic", "quorum"])
    await channel.assertQueue(`app.${type}`, { arguments: { "x-queue-type": type } });
  await channel.consume("app.classic", (message) => {
    if (message === null) return;
    console.log(`received ${message.content}`);
    channel.ack(message);
  });
  for (;;) {
    const body = `${++published}`;
    for (const queue of ["app.classic", "app.quorum"])
      channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
    await channel.waitForConfirms();
    console.log(`confirmed ${body}`);
    await sleep(PAUSE_MS);
  }
}

/** @param {import("amqplib").ConfirmChannel} channel */
async function read(channel) {
  const { messageCount } = await channel.checkQueue("app.quorum");
  const { promise, resolve } = Promise.withResolvers();
  let received = 0;
  await channel.consume("app.quorum", (message) => {
    console.log(`received ${message?.content}`);
    if (++received === messageCount) resolve(undefined);
  });
  if (messageCount > 0) await promise;
  console.log("empty");
  process.exit();
}

process.on("SIGTERM", () => process.exit());
for (; ; await sleep(10 * PAUSE_MS)) {
  /** @type {import("amqplib").ChannelModel | undefined} */
  let connection;
  try {
    connection = await amqplib.connect(`${AMQP_URL}?heartbeat=5`, { ca: CA, timeout: 5_000 });
    connection.on("error", () => undefined);
    const channel = (await connection.createConfirmChannel()).on("error", () => undefined);
    await Promise.race([(TASK === "read" ? read : run)(channel), once(connection, "close")]);
  } catch (error) {
    console.log(`failed: ${error}`);
    await connection?.close().catch(() => undefined);
  }
}
