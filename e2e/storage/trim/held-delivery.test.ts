// One delivery that a client never acknowledges keeps itself, and nothing of what its queue settles after it: also
// where the stream has a size limit, so that publishers would wait for ever.
import amqp, { type ConsumeMessage } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { type NatsClient, openNats } from "../../harness/nats/client.ts";
import { releaseAll } from "../../harness/owned.ts";

const LIMIT = 8 * 1024 * 1024;
const BODY = Buffer.alloc(4 * 1024, "x");

let gateway: BootedGateway;
let natsClient: NatsClient;

beforeAll(async () => {
  gateway = await bootGateway({ env: { AMQP_STREAM_MAX_BYTES: `${LIMIT}` } });
  natsClient = await openNats(gateway.natsUrl);
});
afterAll(async () => {
  await natsClient.close();
  await releaseAll();
});

it("lets four times the stream's size pass beside one forgotten delivery", async () => {
  const connection = await amqp.connect(gateway.url);
  const publisher = await connection.createConfirmChannel();
  await publisher.assertQueue("work");
  const worker = await connection.createChannel();
  await worker.prefetch(100);
  let forgotten: ConsumeMessage | undefined;
  let passed = 0;
  const { consumerTag } = await worker.consume("work", (message) => {
    if (message === null) return;
    if (message.content.toString() === "forgotten") forgotten = message;
    else {
      worker.ack(message);
      passed++;
    }
  });
  publisher.sendToQueue("work", Buffer.from("forgotten"));
  /** A full stream refuses: then it is published again. */
  const publish = (): Promise<void> =>
    new Promise((resolve) => {
      publisher.sendToQueue("work", BODY, {}, (error: unknown) => resolve(error ? publish() : undefined));
    });
  let sent = 0;
  for (; sent * BODY.length < 4 * LIMIT; sent += 200) await Promise.all(Array.from({ length: 200 }, publish));
  await expect.poll(() => passed).toBe(sent);

  // A client that cancels and gives it back: it comes again, and then nothing is left.
  await worker.cancel(consumerTag);
  if (forgotten === undefined) throw new Error("it was not delivered");
  worker.nack(forgotten);
  const texts: string[] = [];
  await expect
    .poll(async () => {
      const message = await worker.get("work", { noAck: true });
      if (message !== false) texts.push(message.content.toString());
      return texts;
    })
    .toEqual(["forgotten"]);
  await expect.poll(() => natsClient.messages()).toBe(0);
  await connection.close();
});
