// Messages of a queue that are deleted together, while it is handed out, handed back and deferred in any order.

import { LARGE_PAYLOADS, type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import type { Delivery, DeliverySink } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { SERVICE_BUS_ROOT as ROOT } from "../../../core/src/nats/provision/specs.ts";
import type { Pull } from "../../../core/src/ports/jetstream.ts";
import { Lines, until } from "../../../core/test/nats/harness.ts";
import { Store } from "../../src/nats/store.ts";
import { Removals } from "../../src/queue/removals.ts";

/** Longer than any test waits: what the server forgets does not come again. */
const ACK_WAIT = 3_600_000;

let server: NatsServer;
let connections: NatsConnection[];
let stores: Store[];
let watcher: NatsConnection;
let purges = 0;
let queues = 0;

beforeAll(async () => {
  server = await startNats(LARGE_PAYLOADS);
  connections = await Promise.all([1, 2, 3, 4, 5].map(() => server.connect()));
  const [a, b, c, d, e] = connections as [
    NatsConnection,
    NatsConnection,
    NatsConnection,
    NatsConnection,
    NatsConnection,
  ];
  const options = { stream: "SB", natsTimeout: 30_000, log: new Lines() };
  stores = [
    new Store({ ...options, publishing: a, delivering: b }),
    new Store({ ...options, publishing: c, delivering: d }),
  ];
  for (const store of stores) await store.open();
  watcher = e;
  watcher.subscribe("$JS.API.STREAM.PURGE.SB", { callback: () => void purges++ });
  await watcher.flush();
});

afterAll(async () => {
  for (const store of stores) await store.close();
  for (const connection of connections) await connection.close();
  await server.stop();
});

/** A gateway that receives from a queue. */
class Receiver implements DeliverySink {
  readonly held: Delivery[] = [];
  readonly #removals: Removals;
  readonly #store: Store;
  readonly #pull: Pull;

  constructor(store: Store, subject: string, consumer: string) {
    this.#store = store;
    this.#removals = new Removals(store, subject);
    this.#pull = store.consumers.pull(consumer, this);
  }

  message(message: Delivery): void {
    this.#removals.delivered(message);
    this.held.push(message);
  }

  ended(): void {}

  /** Receives so many, where they are there. */
  request(count: number): void {
    this.#pull.request(count, false);
  }

  async remove(from: number, count: number): Promise<readonly number[]> {
    const sequences = this.held.splice(from, count).map(({ sequence }) => sequence);
    await Promise.all(sequences.map((sequence) => this.#removals.remove(sequence, 60_000)));
    return sequences;
  }

  handBack(at: number): void {
    for (const { ackSubject, sequence } of this.held.splice(at, 1)) {
      this.#removals.requeue(sequence, () => this.#store.consumers.nak(ackSubject));
    }
  }

  async close(): Promise<void> {
    await this.#pull.drain();
  }
}

async function sequencesOn(store: Store, subject: string): Promise<number[]> {
  return (await store.browse(subject, 1, 10_000)).map(({ sequence }) => sequence);
}

async function open(): Promise<{ readonly subject: string; readonly consumer: string; readonly store: Store }> {
  const [store] = stores as [Store];
  const consumer = `q${++queues}`;
  const subject = `${ROOT}.${consumer}.m.active`;
  await store.consumers.open(consumer, subject, ACK_WAIT);
  return { subject, consumer, store };
}

async function publish(store: Store, subject: string, count: number): Promise<void> {
  const message = { subject, payload: new Uint8Array(10) };
  if (count > 0)
    await store.append(
      Array.from({ length: count }, () => message),
      { kind: "upkeep" },
    );
}

it("deletes many in one request where they are the first of the queue", async () => {
  const { subject, consumer, store } = await open();
  await publish(store, `${ROOT}.others`, 3);
  await publish(store, subject, 500);
  const receiver = new Receiver(store, subject, consumer);
  const before = purges;
  receiver.request(500);
  await until(() => receiver.held.length === 500);
  for (let left = 500; left > 0; left -= 50) await receiver.remove(0, 50);
  expect(await sequencesOn(store, subject)).toEqual([]);
  expect(await sequencesOn(store, `${ROOT}.others`)).toHaveLength(3);
  await watcher.flush();
  expect(purges - before).toBe(10);
  await receiver.close();
});

it("keeps the messages in between that another gateway received", async () => {
  const { subject, consumer, store } = await open();
  await publish(store, subject, 30);
  const [one, other] = stores.map((each) => new Receiver(each, subject, consumer)) as [Receiver, Receiver];
  for (const [receiver, count] of [
    [one, 10],
    [other, 10],
    [one, 20],
  ] as const) {
    receiver.request(10);
    await until(() => receiver.held.length === count);
  }
  await one.remove(0, 20);
  expect(await sequencesOn(store, subject)).toEqual(other.held.map(({ sequence }) => sequence));
  for (const receiver of [one, other]) await receiver.close();
});

/** Receives `count` messages unknown to any `Removals`, so that a test can present them as after a cut-off pull. */
async function pulled(store: Store, consumer: string, count: number): Promise<Delivery[]> {
  const messages: Delivery[] = [];
  const pull = store.consumers.pull(consumer, { message: (message) => void messages.push(message), ended() {} });
  pull.request(count, true);
  await until(() => messages.length === count);
  await pull.drain();
  return messages;
}

// The server takes back the first message, sends the second, and then the first again as a first delivery.
it.each([
  ["this gateway", true],
  ["a gateway that has stopped since", false],
])("keeps a message that overtook one which the server took back, and went to %s", async (_, isHere) => {
  const { subject, consumer, store } = await open();
  await publish(store, subject, 20);
  const [first, second, ...rest] = (await pulled(store, consumer, 20)) as [Delivery, Delivery];
  const removals = new Removals(store, subject);
  for (const [index, message] of [second, first, ...rest].entries()) {
    if (isHere || message !== second) removals.delivered({ ...message, pending: 0, deliverySequence: index + 2 });
  }
  await Promise.all([first, ...rest].map(({ sequence }) => removals.remove(sequence, 60_000)));
  expect(await sequencesOn(store, subject)).toEqual([second.sequence]);
});

it("keeps a message that the consumer skipped after a restart of NATS", async () => {
  const { subject, consumer, store } = await open();
  await publish(store, subject, 21);
  const messages = await pulled(store, consumer, 21);
  const skipped = messages.splice(10, 1);
  const restarts = vi.spyOn(store, "restarts", "get");
  onTestFinished(() => restarts.mockRestore());
  const removals = new Removals(store, subject);
  for (const [index, message] of messages.entries()) {
    restarts.mockReturnValue(index < 10 ? 0 : 1);
    removals.delivered({ ...message, pending: 0, deliverySequence: index + 1 });
  }
  await Promise.all(messages.map(({ sequence }) => removals.remove(sequence, 60_000)));
  expect(await sequencesOn(store, subject)).toEqual(skipped.map(({ sequence }) => sequence));
});

it("purges nothing while messages that the server took back may still wait for redelivery", async () => {
  const { subject, consumer, store } = await open();
  await publish(store, subject, 20);
  const messages = await pulled(store, consumer, 20);
  for (const { ackSubject } of messages.slice(10)) store.consumers.nak(ackSubject);
  await store.consumers.flush(consumer);
  const removals = new Removals(store, subject);
  const redelivered = messages.slice(0, 10);
  for (const message of redelivered)
    removals.delivered({ ...message, pending: 0, deliverySequence: message.deliverySequence + 20 });
  await Promise.all(redelivered.map(({ sequence }) => removals.remove(sequence, 60_000)));
  expect(await pulled(store, consumer, 10)).toHaveLength(10);
});

it("purges nothing during and after the end of a pull that the server may be answering", async () => {
  const { subject, consumer, store } = await open();
  await publish(store, subject, 21);
  const messages = await pulled(store, consumer, 21);
  const takenBack = messages.pop() as Delivery;
  const removals = new Removals(store, subject);
  for (const message of messages) removals.delivered(message);
  const remove = (count: number) =>
    Promise.all(messages.splice(0, count).map(({ sequence }) => removals.remove(sequence, 60_000)));
  await removals.suspendPurges(async () => {
    store.consumers.nak(takenBack.ackSubject);
    await store.consumers.flush(consumer);
    await remove(10);
  });
  await remove(10);
  expect(await pulled(store, consumer, 1)).toMatchObject([{ sequence: takenBack.sequence }]);
});

it("asks a quiet queue for one message at a time, and a busy one briefly for many", async () => {
  const { subject, consumer, store } = await open();
  const requests: { batch: number; expires: number }[] = [];
  const tap = watcher.subscribe(`$JS.API.CONSUMER.MSG.NEXT.SB.${consumer}`, {
    callback: (_, request) => void requests.push(request.json()),
  });
  await watcher.flush();
  const pull: Pull = store.consumers.pull(consumer, { message() {}, ended: (n) => pull.request(n, true) }, true);
  pull.request(10, true);
  await until(() => requests.at(-1)?.batch === 1);
  expect(requests.at(-1)).toMatchObject({ expires: 2_500_000_000 });
  await publish(store, subject, 1);
  await until(() => requests.some(({ batch }) => batch === 9));
  for (const request of requests) if (request.batch > 1) expect(request.expires).toBe(50_000_000);
  await pull.drain();
  tap.unsubscribe();
});

const step = fc.record({
  receiver: fc.nat(1),
  does: fc.constantFrom("publish", "request", "remove", "remove", "hand back"),
  count: fc.integer({ min: 1, max: 30 }),
  from: fc.constantFrom(0, 0, 0, 1, 7),
});

it("law: deletes exactly the requested messages, and redelivers abandoned ones", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60 }), fc.boolean(), async (steps, isAlone) => {
      const { subject, consumer, store } = await open();
      const receivers = stores.map((each) => new Receiver(each, subject, consumer));
      const removed = new Set<number>();
      const removing: Promise<void>[] = [];
      await publish(store, subject, 50);
      for (const { receiver: number, does, count, from } of steps) {
        const receiver = receivers[isAlone ? 0 : number] as Receiver;
        if (does === "publish") await publish(store, subject, count);
        else if (does === "request") receiver.request(count);
        else if (does === "hand back") receiver.handBack(from);
        else {
          const work = receiver.remove(from, count).then((sequences) => {
            for (const sequence of sequences) removed.add(sequence);
          });
          removing.push(work);
          if (count % 2 === 0) await work;
        }
        if (count % 3 === 0) await new Promise((resolve) => setTimeout(resolve, 2));
      }
      await Promise.all(removing);
      const left = await sequencesOn(store, subject);
      const all = [...left, ...removed].sort((a, b) => a - b);
      const published = 50 + steps.reduce((sum, { does, count }) => sum + (does === "publish" ? count : 0), 0);
      expect(all).toHaveLength(published);
      expect(new Set(all).size).toBe(published);
      for (const receiver of receivers) await receiver.close();
      if (!isAlone) return;
      // All that nobody holds comes at once.
      const last = new Receiver(store, subject, consumer);
      const held = new Set(receivers.flatMap((each) => each.held.map(({ sequence }) => sequence)));
      const missing = left.filter((sequence) => !held.has(sequence));
      await until(() => {
        if (last.held.length < missing.length) last.request(missing.length - last.held.length);
        return last.held.length === missing.length;
      });
      await last.close();
    }),
    { numRuns: 40 },
  );
});
