// Nothing deletes waiting dead letters unasked.
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { burst, channelOn, consume, GUEST, MIB } from "../../harness/sites/site.ts";

const LETTERS = 300;
const LETTER_BYTES = 10_000;
/** Longer than a deletion waits for dead letters that are refused. */
const FULL_STORAGE_MS = 13_000;
const TO_DEAD = { deadLetterExchange: "", deadLetterRoutingKey: "dead" };

it("a deletion with if-empty is refused while dead letters wait for a target", async () => {
  const gateway = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq" } });
  const channel = await channelOn(gateway);
  const safe = { "x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish" };
  await channel.assertQueue("work", { ...TO_DEAD, arguments: safe });
  await burst(channel, "work", LETTERS, 1);
  await consume(channel, "work", LETTERS, (message) => channel.reject(message, false));

  await expect((await channelOn(gateway)).deleteQueue("work", { ifEmpty: true })).rejects.toThrow("406");
  await channel.assertQueue("dead");
  await expect.poll(() => channel.checkQueue("dead")).toMatchObject({ messageCount: LETTERS });
});

it.for([
  ["autoDelete", "hip"],
  ["exclusive", "rabbitmq"],
  ...inLongRun(["autoDelete", "rabbitmq"], ["exclusive", "hip"]),
] as const)("an %s queue stays until full storage has room for its dead letters (%s)", async ([kind, AMQP_PROFILE]) => {
  const gateway = await bootGateway({ env: { AMQP_PROFILE, AMQP_STREAM_MAX_BYTES: `${16 * MIB}` } });
  const worker = await login(gateway.port, GUEST);
  const [channel, observer] = [await channelOf(worker), await channelOn(gateway)];
  for (const queue of ["ballast", "dead"]) await observer.assertQueue(queue);
  await observer.assertExchange("ballast", "fanout");
  await observer.bindQueue("ballast", "ballast", "");
  await channel.assertQueue("work", { ...TO_DEAD, [kind]: true });
  expect(await burst(channel, "work", LETTERS, LETTER_BYTES)).toBe(LETTERS);
  // Unlike an AMQP client, a NATS publisher also fills the room that is kept for dead letters.
  const nats = await connect({ servers: gateway.natsUrl });
  onTestFinished(() => nats.close());
  const fill = async (): Promise<void> => {
    for (;;) await jetstream(nats).publish("amqp.ballast", Buffer.alloc(5 * LETTER_BYTES));
  };
  await expect(fill()).rejects.toThrow("maximum bytes exceeded");

  let received = 0;
  await channel.consume("work", () => received++);
  await expect.poll(() => received).toBe(LETTERS);
  channel.nackAll(false);
  await channel.close();
  await worker.close();
  await sleep(FULL_STORAGE_MS);
  expect((await observer.checkQueue("dead")).messageCount).toBeLessThan(LETTERS);
  await observer.purgeQueue("ballast");
  await expect.poll(() => observer.checkQueue("dead")).toMatchObject({ messageCount: LETTERS });
});
