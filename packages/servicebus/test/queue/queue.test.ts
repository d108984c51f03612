// Who has a message of a queue, where nobody was told what became of it, or the server has forgotten it.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage, Message, type Outcome } from "@amqp/codec10";
import { fake } from "@amqp/harness/fake.ts";
import { LARGE_PAYLOADS, type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { needs } from "@amqp/harness/platform.ts";
import type { Delivery } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Lines, until } from "../../../core/test/nats/harness.ts";
import { readOptions } from "../../src/descriptions/description.ts";
import { Consumer } from "../../src/links/consumer.ts";
import { LockJobs } from "../../src/links/jobs.ts";
import { Store } from "../../src/nats/store.ts";
import { NO_LISTENER } from "../../src/nats/store-listener.ts";
import type { QueueContext } from "../../src/queue/forwarding.ts";
import type { HeldMessage, Taken } from "../../src/queue/held-message.ts";
import { Queue } from "../../src/queue/queue.ts";
import { Sessions } from "../../src/queue/sessions.ts";

const ABANDONED: Outcome = {
  type: "modified",
  deliveryFailed: true,
  undeliverableHere: false,
  messageAnnotations: undefined,
};

/** The queue as one gateway has it. */
class LocalGateway {
  readonly store: Store;
  readonly queue: Queue;
  readonly context: QueueContext;
  readonly #connections: readonly NatsConnection[];

  private constructor(store: Store, connections: readonly NatsConnection[]) {
    this.store = store;
    this.#connections = connections;
    const settings = { options: readOptions({ kind: "queue", path: "orders", properties: {} }), longestLock: 0 };
    const context = { store, find: () => undefined };
    this.context = context;
    const deadLetters = new Queue("orders/$deadletterqueue", "orders$dlq", settings, undefined, context);
    this.queue = new Queue("orders", "orders", settings, deadLetters, context);
  }

  static async open(): Promise<LocalGateway> {
    const [publishing, delivering] = [await server.connect(), await server.connect()];
    const listener = { ...NO_LISTENER, restarted: (): void => gateway.queue.loseLocks() };
    const store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 60_000, log: new Lines() }, listener);
    await store.open();
    const gateway = new LocalGateway(store, [publishing, delivering]);
    await gateway.queue.open();
    return gateway;
  }

  async send(messageId: string): Promise<void> {
    await this.store.append(
      this.queue.copies(new Message(encodeMessage({ properties: { messageId }, body: Buffer.alloc(0) }))),
      { kind: "upkeep" },
    );
  }

  pull(): Promise<Delivery> {
    return new Promise<Delivery>((resolve) => {
      const ended = (): void => pull.request(1, true);
      const pull = this.queue.pull({ message: resolve, ended });
      pull.request(1, true);
    });
  }

  /** The next message, with its id. */
  async receive(): Promise<{ readonly held: HeldMessage; readonly id: unknown }> {
    const taken = await this.queue.take(await this.pull());
    if (taken === undefined) return await this.receive();
    return { held: taken.held, id: new Message(Buffer.concat(taken.octets)).properties?.messageId };
  }

  async close(): Promise<void> {
    await this.store.close();
    for (const connection of this.#connections) await connection.close();
  }
}

let server: NatsServer;
let gateways: readonly [LocalGateway, LocalGateway];

beforeEach(async () => {
  server = await startNats(LARGE_PAYLOADS);
  gateways = [await LocalGateway.open(), await LocalGateway.open()];
});

afterEach(async () => {
  for (const gateway of gateways) await gateway.close();
  await server.stop();
});

it("is gone after its transaction was committed, though nobody was told and its client is gone too", async () => {
  const [gateway] = gateways;
  const { queue, store } = gateway;
  await gateway.send("completed");
  const { held } = await gateway.receive();
  queue.settlement.suspend(held);
  const step = await queue.settlement.prepare(held, { type: "accepted" }, "failure", { isPrepaid: false });
  await store.append(step?.messages ?? [], { kind: "record" });
  queue.settlement.resume(held);
  await queue.settlement.abandon(held);
  await until(async () => (await store.browse(queue.all, 1, 1)).length === 0);
});

it("stays deferred if a gateway that had lost it abandons it afterwards", async () => {
  const [absent, other] = gateways;
  await absent.send("deferred");
  const { held } = await absent.receive();
  absent.store.consumers.nak(held.ackSubject ?? "", 0);
  const again = await other.receive();
  await other.queue.settlement.settle(again.held, { ...ABANDONED, undeliverableHere: true });
  await absent.queue.records.refresh();
  const isApplied = await absent.queue.settlement.settle(held, ABANDONED);
  expect([isApplied, (await other.queue.records.read(held.sequence))?.state]).toEqual([false, "deferred"]);
});

it("keeps its lock no longer than before a failed commit, if NATS confirms no renewal", async () => {
  const [gateway] = gateways;
  const { settlement } = gateway.queue;
  await gateway.send("locked");
  const { held } = await gateway.receive();
  vi.spyOn(gateway.store.consumers, "renew").mockReturnValue(new Promise(() => undefined));
  settlement.suspend(held);
  const clock = vi.spyOn(performance, "now").mockReturnValue(held.until - 1_000);
  onTestFinished(() => clock.mockRestore());
  settlement.resume(held);
  const wasLocked = settlement.isLocked(held);
  clock.mockReturnValue(held.until + 1);
  const isLocked = settlement.isLocked(held);
  clock.mockRestore();
  expect([wasLocked, isLocked]).toEqual([true, false]);
});

it.for(["first", "second"])(
  "keeps its sequence number while it is deferred, in the %s search for skipped messages",
  async (search) => {
    const [gateway] = gateways;
    const { queue, store } = gateway;
    if (search === "second") {
      await gateway.send("completed");
      await queue.settlement.complete((await gateway.receive()).held);
      await until(async () => (await store.consumers.ackFloor("orders")) > 0);
      await queue.recover();
    }
    for (const id of ["deferred", "skipped"]) await gateway.send(id);
    const { held } = await gateway.receive();
    await queue.settlement.settle(held, { ...ABANDONED, undeliverableHere: true });
    const skipped = await gateway.pull();
    store.consumers.terminate(skipped.ackSubject);
    await until(async () => (await store.consumers.ackFloor("orders")) >= skipped.sequence);
    await queue.recover();
    const [first, second, ...others] = (await store.browse(queue.all, 1, 10)).map(({ sequence }) => sequence);
    expect([first, others]).toEqual([held.sequence, []]);
    expect(second).toBeGreaterThan(skipped.sequence);
    expect((await gateway.receive()).id).toBe("skipped");
  },
);

it("is not taken from its next client where the last one gave it up while the server was started again", async () => {
  const [a, b] = gateways;
  await a.send("once");
  await a.queue.settlement.settle((await a.receive()).held, ABANDONED);
  const { held } = await a.receive();
  await server.kill();
  const abandoned = a.queue.settlement.settle(held, ABANDONED);
  // As if it had been killed before it recorded the delivery.
  rmSync(join(server.storeDir, "jetstream/$G/streams/SB/obs/orders/o.dat"));
  await server.restart();
  expect((await b.receive()).id).toBe("once");
  expect(await abandoned).toBe(false);
  await a.send("next");
  expect((await a.receive()).id).toBe("next");
});

it("is not taken by a delivery whose checks end after another delivery has completed it", async () => {
  const [gateway] = gateways;
  const { queue, store } = gateway;
  await gateway.send("once");
  store.consumers.nak((await gateway.pull()).ackSubject);
  const slow = await gateway.pull();
  store.consumers.nak(slow.ackSubject);
  const fast = await gateway.pull();
  const get = store.get.bind(store);
  // The answer that the message exists is overtaken by the other delivery.
  const spy = vi.spyOn(store, "get").mockImplementation(async (query) => {
    const stored = await get(query);
    if (!("seq" in query)) return stored;
    spy.mockRestore();
    const { held } = (await queue.take(fast)) as Taken;
    expect(await queue.settlement.complete(held)).toBe(true);
    return stored;
  });
  expect(await queue.take(slow)).toBeUndefined();
  expect(await store.browse(queue.all, 1, 1)).toEqual([]);
});

it("accepts no session whose lock has ended before its client could be told", async () => {
  const [{ queue, context }] = gateways;
  queue.settings.options = { ...queue.options, lockDuration: 1_000 };
  const sessions = new Sessions(queue, "orders", context);
  needs("POSIX signals");
  server.freeze();
  const accepted = sessions.accept("a", {});
  await new Promise((resolve) => setTimeout(resolve, 1_100));
  server.thaw();
  expect(await accepted).toBeUndefined();
});

it("is forwarded by the next recovery after a forwarding pass has failed", async () => {
  const [{ store, context, queue: target }, other] = gateways;
  const options = readOptions({ kind: "queue", path: "source", properties: { ForwardTo: "orders" } });
  const source = new Queue("source", "source", { options, longestLock: 0 }, target.deadLetters, {
    ...context,
    find: () => target,
  });
  const payload = encodeMessage({ properties: { messageId: "stranded" }, body: Buffer.alloc(0) });
  await store.append([{ subject: source.active, payload }], { kind: "record" });
  vi.spyOn(store, "browse").mockRejectedValueOnce(new Error("timeout"));
  await expect(source.forwarding.forwardAll()).rejects.toThrow("timeout");
  await source.recover();
  expect(await store.first(source.active)).toBeUndefined();
  expect((await other.receive()).id).toBe("stranded");
});

it("fails a completion if the stream's store refuses the deletion, but not if the message is gone", async () => {
  const [gateway] = gateways;
  await gateway.send("kept");
  const { held } = await gateway.receive();
  expect(await gateway.store.remove(held.sequence + 1, 5_000).then(() => "gone")).toBe("gone");
  const operator = await server.connect();
  onTestFinished(() => operator.close());
  const { config } = (await operator.request("$JS.API.STREAM.INFO.SB")).json<{ config: object }>();
  await operator.request("$JS.API.STREAM.UPDATE.SB", JSON.stringify({ ...config, deny_delete: true }));
  await expect(gateway.queue.settlement.complete(held)).rejects.toThrow("message delete not permitted");
});

it("sends nothing in receive-and-delete mode if the lock ends before the deletion", async () => {
  const [gateway] = gateways;
  await gateway.send("kept");
  const calls = { send: vi.fn(), detach: vi.fn(), reserve: vi.fn(), cancelReservation: vi.fn() };
  const link = { presettled: true, detached: false, session: {}, credit: 1, ...calls };
  const connection = { ready: () => new Promise(() => undefined), remote: "client", traffic: {}, recordError: vi.fn() };
  const consumer = new Consumer(fake(link), gateway.queue, {
    transactions: fake({}),
    connection: fake(connection),
    jobs: new LockJobs(),
    session: undefined,
    select: undefined,
    onUsed: vi.fn(),
    onEnded: vi.fn(),
  });
  const pulled = await gateway.pull();
  gateway.queue.lockedUntil = performance.now();
  consumer.message(pulled);
  await until(() => calls.send.mock.calls.length + calls.detach.mock.calls.length > 0);
  expect(calls.send).not.toHaveBeenCalled();
  expect(await gateway.store.get({ seq: pulled.sequence })).toBeDefined();
});

it("tells which of the messages that are completed together were removed", async () => {
  const [gateway, operator] = gateways;
  const all: HeldMessage[] = [];
  for (let n = 0; n < 8; n++) {
    await gateway.send(`${n}`);
    all.push((await gateway.receive()).held);
  }
  const [reset = 0, , , discarded = 0] = all.map(({ sequence }) => sequence);
  await operator.store.append([operator.queue.records.toMoved(discarded, undefined)], { kind: "record" });
  for (const sequence of [reset, discarded]) await operator.store.remove(sequence);
  const purge = vi.spyOn(gateway.store, "removeUpTo");
  const results = await Promise.all(all.map((held) => gateway.queue.settlement.settle(held, { type: "accepted" })));
  expect(results).toEqual([false, true, true, false, true, true, true, true]);
  expect(purge).toHaveBeenCalledOnce();
});

it("refuses to complete a removed message in a transaction, although NATS answers slowly", async () => {
  const [gateway, operator] = gateways;
  const { queue, store } = gateway;
  await gateway.send("removed");
  const { held } = await gateway.receive();
  await operator.store.remove(held.sequence);
  vi.spyOn(store, "get").mockImplementationOnce((query) => sleep(600).then(() => store.get(query)));
  queue.settlement.suspend(held);
  expect(await queue.settlement.prepare(held, { type: "accepted" }, "failure", { isPrepaid: false })).toBeUndefined();
});
