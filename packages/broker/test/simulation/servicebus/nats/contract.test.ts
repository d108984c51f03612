// What the simulation of Service Bus assumes about NATS. Each row runs through `Store`, on the model and on a real
// nats-server.

import { quietLog } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { type Delivery, Fetch } from "@amqp/jetstream/internal";
import { compareVersions } from "@amqp/util";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { describe, expect, it, onTestFinished } from "vitest";
import { type NewMessage, replacing } from "../../../../../servicebus/src/nats/batches.ts";
import { Store } from "../../../../../servicebus/src/nats/store.ts";
import { toCancellation } from "../../../../../servicebus/src/queue/schedule.ts";
import { ModelClient } from "./client.ts";
import { ModelServer } from "./server.ts";

const [QUEUE, RECORD] = ["amqp-sb.q.m.active", "amqp-sb.q.r.1"];
const HOUR_MS = 3_600_000;

const SERVERS: Record<string, () => Promise<() => Promise<NatsConnection>>> = {
  "the model": async () => {
    const server = new ModelServer("SB");
    return async () => new ModelClient(server, { isUp: () => true, up: setImmediate, down: setImmediate }).connection;
  },
  "nats-server": async () => {
    const nats = await startNats();
    onTestFinished(() => nats.stop());
    return async () => {
      const connection = await connect({ servers: nats.url });
      onTestFinished(() => connection.close());
      return connection;
    };
  },
};

const message = (subject: string, headers = {}, bytes = 1): NewMessage => ({
  subject,
  headers,
  payload: Buffer.alloc(bytes),
});
const schedule = (id: string, inMs: number) =>
  message(`amqp-sb.q.m.scheduled.${id}`, {
    "Nats-Schedule": `@at ${new Date(Date.now() + inMs).toISOString()}`,
    "Nats-Schedule-Target": QUEUE,
  });

async function open(dial: () => Promise<NatsConnection>) {
  const quiet = () => undefined;
  const log = quietLog;
  const publishing = await dial();
  const store = new Store({
    publishing,
    delivering: await dial(),
    stream: "SB",
    maxBytes: 100_000,
    natsTimeout: 30_000,
    log,
  });
  onTestFinished(() => store.close());
  await store.open();
  const { consumers } = store;
  const write = (...messages: NewMessage[]) => store.append(messages, { kind: "record" });
  const pull = new Fetch<Delivery>((sink) => consumers.pull("q", sink), quiet);
  return {
    version: `${publishing.info?.version}`,
    store,
    consumers,
    write,
    stored: async (filter: string) => (await store.browse(filter, 1, 100)).map(({ sequence }) => sequence),
    /** The deliveries that are available now, each as its sequence and its count. */
    async available() {
      await consumers.flush("q");
      return (await pull.request(10)).messages.map(({ sequence, attempts }) => `${sequence}:${attempts}`);
    },
    /** Stores and receives two messages, and resolves to their ack subjects. */
    async receiveTwo(ackWaitMs: number) {
      await write(message(QUEUE), message(QUEUE));
      await consumers.open("q", QUEUE, ackWaitMs);
      return (await pull.request(2)).messages.map(({ ackSubject }) => ackSubject) as [string, string];
    },
  };
}

const CONTRACT: Record<string, (nats: Awaited<ReturnType<typeof open>>) => Promise<void>> = {
  async "a batch with a wrong condition stores nothing"({ write, stored }) {
    expect(await write(message(RECORD, replacing(0)))).toBe(1);
    expect(await write(message(QUEUE), message(RECORD, replacing(0)))).toBeUndefined();
    expect(
      await write(message(RECORD, replacing(1)), message(RECORD, { "Nats-Expected-Last-Subject-Sequence": "1" })),
    ).toBeUndefined();
    expect(await stored("amqp-sb.>")).toEqual([1]);
  },
  async "a condition can name another subject"({ write }) {
    const after = (last: number) => ({
      "Nats-Expected-Last-Subject-Sequence": `${last}`,
      "Nats-Expected-Last-Subject-Sequence-Subject": RECORD,
    });
    await write(message(RECORD));
    expect([await write(message(QUEUE, after(0))), await write(message(QUEUE, after(1)))]).toEqual([undefined, 2]);
  },
  async "a rollup replaces only its own subject"({ write, stored }) {
    await write(message(RECORD), message(QUEUE));
    await write(message(QUEUE), message(RECORD, replacing(1)));
    expect(await stored("amqp-sb.>")).toEqual([2, 3, 4]);
  },
  async "an expired message leaves its subject empty"({ write, stored }) {
    await write(message(RECORD, { "Nats-TTL": "1s" }), message(QUEUE, { "Nats-TTL": "3600s" }));
    await expect.poll(() => stored("amqp-sb.>")).toEqual([2]);
    expect([await write(message(RECORD, replacing(1))), await write(message(RECORD, replacing(0)))]).toEqual([
      undefined,
      3,
    ]);
  },
  async "a due schedule is replaced by its copy, and only a waiting one can be cancelled"({ store, write, stored }) {
    const [due, waiting] = [schedule("due", 100), schedule("waiting", HOUR_MS)];
    await write(due, waiting);
    await expect.poll(() => stored("amqp-sb.q.>")).toEqual([2, 3]);
    expect(await write(toCancellation(store, { ...due, sequence: 1, time: 0 }))).toBeUndefined();
    expect(await write(toCancellation(store, { ...waiting, sequence: 2, time: 0 }))).toBe(4);
    expect([...(await store.subjects("amqp-sb.q.>"))]).toEqual([[QUEUE, 1]]);
  },
  async "the stream's bytes reach the limit, and fall with a deletion"({ store, write }) {
    const send = () => store.append([message(QUEUE, {}, 50_000)], { kind: "send" });
    await write(message(RECORD, {}, 50_000));
    expect((await store.state()).bytes).toBe(50_059);
    await store.admission.readRoom();
    await expect(send()).rejects.toThrow("the storage is full");
    expect([(await store.remove(1)).count, (await store.remove(1)).count]).toEqual([1, 0]);
    expect(await send()).toBe(2);
  },
  async "a listing has sizes instead of bodies"({ store, write }) {
    await write(message(QUEUE, {}, 600_000), message(RECORD), message(QUEUE, {}, 500_000));
    await store.state();
    const sizes: number[] = [];
    for await (const page of store.list(QUEUE, { above: 0, upTo: 3 })) sizes.push(...page.map(({ bytes }) => bytes));
    expect(sizes).toEqual([600_000, 500_000]);
  },
  async "an unsettled message returns after the ack wait, and a terminated one does not"({
    consumers,
    receiveTwo,
    available,
  }) {
    const [first] = await receiveTwo(1_000);
    consumers.terminate(first, Number.POSITIVE_INFINITY);
    await expect.poll(available).toEqual(["2:2"]);
  },
  async "a delayed NAK shortens the ack wait, and progress restarts it"({ consumers, receiveTwo, available }) {
    const [first, second] = await receiveTwo(HOUR_MS);
    for (const each of [first, second]) consumers.nak(each, 500, Number.POSITIVE_INFINITY);
    consumers.keep(first);
    await expect.poll(available).toEqual(["2:2"]);
    expect(await available()).toEqual([]);
  },
  async "progress does not withdraw a NAK, whose message precedes new ones"({
    consumers,
    write,
    receiveTwo,
    available,
  }) {
    const [, second] = await receiveTwo(HOUR_MS);
    await write(message(QUEUE));
    consumers.nak(second, 0, Number.POSITIVE_INFINITY);
    expect(await consumers.renew(second)).toBe(true);
    expect(await available()).toEqual(["2:2", "3:1"]);
  },
  async "a NAK applies to whichever delivery is current"({ consumers, receiveTwo, available }) {
    const [first] = await receiveTwo(HOUR_MS);
    for (const expected of ["1:2", "1:3"]) {
      consumers.nak(first, 0, Number.POSITIVE_INFINITY);
      expect(await available()).toEqual([expected]);
    }
  },
  async "a deleted message is neither pending nor redelivered"({ store, consumers, receiveTwo, available }) {
    const [first] = await receiveTwo(HOUR_MS);
    consumers.nak(first, 0, Number.POSITIVE_INFINITY);
    await store.remove(1);
    await expect.poll(() => consumers.pendingRange("q")).toMatchObject({ first: 2, last: 2 });
    expect(await available()).toEqual([]);
  },
  async "a purge makes only the consumer of its subject forget NAKs, and none since 2.15.4"({
    version,
    store,
    consumers,
    write,
    receiveTwo,
    available,
  }) {
    const [, second] = await receiveTwo(HOUR_MS);
    await write(message(RECORD));
    for (const [subject, below, expected] of [
      [RECORD, 4, ["2:2"]],
      [QUEUE, 2, compareVersions(version, "2.15.4") < 0 ? [] : ["2:3"]],
    ] as const) {
      consumers.nak(second, 0, Number.POSITIVE_INFINITY);
      await consumers.flush("q");
      await store.purge(subject, below);
      expect(await available()).toEqual(expected);
    }
  },
};

describe.each(Object.entries(SERVERS))("%s", (_, start) => {
  it.each(Object.entries(CONTRACT))("%s", async (_, check) => await check(await open(await start())));
});
