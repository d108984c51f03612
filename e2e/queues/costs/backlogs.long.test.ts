// Backlogs are read about once, however their queues are interleaved. These tests count the bytes that NATS sends.
import type { ConfirmChannel } from "amqplib";
import { expect, it } from "vitest";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { channelOn, gateway, server } from "../../harness/sites/site.ts";

const MESSAGES = 12_000;
const BODY_BYTES = 1_000;

interface Shape {
  readonly queues: number;
  readonly hasIds?: boolean;
  readonly gateways?: number;
  readonly messages?: number;
  /** The small messages of a further queue that follow each round of the others. */
  readonly ballast?: number;
}

/** Fills the queues in turn. Each message's body begins with its number in its queue. */
async function fill({ queues, hasIds = false, gateways = 1, messages = MESSAGES, ballast = 0 }: Shape) {
  const tap = await NatsTap.start((await server("")).port);
  const env = { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: undefined };
  const started = await Array.fromAsync({ length: gateways }, () => gateway(env));
  const channels = await Array.fromAsync(started, (each) => channelOn(each));
  const channelOf = (index: number) => channels[index % gateways] as ConfirmChannel;
  const indexes = Array.from({ length: queues }, (_, index) => index);
  for (const index of indexes) {
    await channelOf(index).prefetch(20);
    await channelOf(index).bindQueue(
      (await channelOf(index).assertQueue(`q${index}`)).queue,
      "amq.topic",
      `*.${index}`,
    );
  }
  const numbers = Array.from({ length: messages / queues }, (_, number) => number);
  await channelOf(0).assertQueue("ballast");
  for (const number of numbers) {
    for (const index of indexes) {
      const body = Buffer.from(`${number}`.padEnd(BODY_BYTES));
      if (hasIds) channelOf(0).publish("amq.topic", `${number}.${index}`, body);
      else channelOf(0).sendToQueue(`q${index}`, body);
    }
    for (let count = 0; count < ballast; count++) channelOf(0).sendToQueue("ballast", Buffer.alloc(16));
    // amqplib takes longer for each confirm the more are outstanding.
    if (queues + ballast >= 1_000) await channelOf(0).waitForConfirms();
  }
  await channelOf(0).waitForConfirms();
  /** The queue of each consumer that has started, and of each delivery. */
  const turns: number[] = [];
  return {
    indexes,
    tap,
    turns,
    /** Counts one queue after another on a new gateway. Resolves to the bytes read for each byte of all bodies. */
    async countAfterRestart() {
      for (const each of started) await each.stop();
      const channel = await channelOn(await gateway(env));
      tap.receivedBytes = 0;
      for (const index of indexes) expect((await channel.checkQueue(`q${index}`)).messageCount).toBe(numbers.length);
      return tap.receivedBytes / (messages * BODY_BYTES);
    },
    count: () => Promise.all(indexes.map((index) => channelOf(index).checkQueue(`q${index}`))),
    /** Consumes these queues to their ends. Resolves to the bytes that were read for each byte of their bodies. */
    async drain(some: readonly number[]) {
      tap.receivedBytes = 0;
      const received = some.map((): number[] => []);
      const start = async (index: number, place: number) => {
        await channelOf(index).consume(`q${index}`, (message) => {
          if (message === null) return;
          turns.push(index);
          received[place]?.push(Number(`${message.content}`));
          channelOf(index).ack(message);
        });
        turns.push(index);
      };
      await Promise.all(some.map(start));
      await until(() => received.every(({ length }) => length >= numbers.length));
      expect(received).toEqual(some.map(() => numbers));
      return tap.receivedBytes / (some.length * numbers.length * BODY_BYTES);
    },
  };
}

it.for([1, 2])("backlogs that drain one after another are read once, with %i gateways", async (gateways) => {
  const { indexes, drain } = await fill({ queues: 4, gateways });
  let sum = 0;
  for (const index of indexes) sum += await drain([index]);
  expect(sum / indexes.length).toBeLessThan(1.6);
});

it("counted backlogs with an id in each key share the reads of their bodies", async () => {
  const { indexes, count, drain } = await fill({ queues: 8, hasIds: true });
  await count();
  expect(await drain(indexes)).toBeLessThan(2);
});

it("backlogs with an id in each key that are counted one after another are read once", async () => {
  const { countAfterRestart } = await fill({ queues: 8, hasIds: true });
  expect(await countAfterRestart()).toBeLessThan(2);
});

it("many sparse backlogs take short turns, and NATS does not search the stream for each", async () => {
  const { indexes, tap, turns, count, drain } = await fill({ queues: 1_000, messages: 64_000 });
  await count();
  let searches = 0;
  tap.intercept = ({ subject, command }) => {
    if (subject.includes("CONSUMER.CREATE") && /\.q\d+"/.test(command)) searches++;
    return false;
  };
  await drain(indexes);
  expect(searches).toBeLessThan(20);
  const latest = new Map<number, number>();
  const waits = turns.map((queue, at) => {
    const wait = at - (latest.get(queue) ?? at);
    latest.set(queue, at);
    return wait;
  });
  const longest = waits.reduce((most, wait) => Math.max(most, wait));
  expect(longest, "the deliveries before the next one of a queue").toBeLessThan(12_000);
});

it("several sparse backlogs are read without the backlog between their messages", async () => {
  const { indexes, drain } = await fill({ queues: 8, messages: 1_200, ballast: 1_000 });
  expect(await drain(indexes)).toBeLessThan(2);
});
