import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { ConsumerState, Held, PulledMessage, StoredMessage, TrimmedStream } from "../../src/ports/jetstream.ts";
import type { Delivery } from "../../src/ports/message.ts";
import { neededBy } from "../../src/retention/settled.ts";
import { stored } from "../nats/stored.ts";
import { drain, exchangeSpec, openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

const soon = (rig: Rig, count: number): Promise<void> => expect.poll(() => stored(rig.js)).toBe(count);

/** Settles what it is given, except for what `keeps` names. */
class Worker extends Taker {
  keeps: (text: string) => boolean = () => false;
  done = 0;

  override deliver(delivery: Delivery): void {
    const text = Buffer.from(delivery.body).toString();
    if (this.keeps(text)) super.deliver(delivery);
    else {
      this.done++;
      delivery.settle("complete");
    }
  }
}

describe("above a message that a client holds", () => {
  let server: NatsServer;
  let rigs: Rig[];
  /** Done once, before that step. */
  const meanwhile = new Map<string, () => Promise<void>>();

  /** The first one leads. */
  beforeEach(async () => {
    server = await startNats();
    rigs = [await openRig(server.url, { trims: interrupted }), await openRig(server.url)];
  });
  afterEach(async () => {
    meanwhile.clear();
    for (const rig of rigs.toReversed()) await rig.close();
    await server.stop();
  });

  function interrupted(stream: TrimmedStream): TrimmedStream {
    return new Proxy(stream, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        return async (...given: unknown[]): Promise<unknown> => {
          const act = meanwhile.get(String(name));
          meanwhile.delete(String(name));
          await act?.();
          return await member.apply(target, given);
        };
      },
    });
  }

  /** Half of its size limit is used from now on, so that removing is urgent. */
  async function fill(): Promise<void> {
    const connection = await connect({ servers: server.url });
    const manager = await jetstreamManager(connection);
    const { state } = await manager.streams.info("AMQP");
    await manager.streams.update("AMQP", { max_bytes: Math.ceil(state.bytes * 1.5) });
    await connection.close();
  }

  test("what was held, was requeued, or is another queue's stays, on whichever gateway the clients are", async () => {
    const [first, second] = rigs as [Rig, Rig];
    const [here, there] = [first.broker.openClient(), second.broker.openClient()];
    await first.broker.declareExchange(exchangeSpec("x", "topic"));
    for (const [queue, key] of [
      ["work", "#"],
      ["other", "a.*"],
    ] as const) {
      await first.broker.declareQueue(here, queueSpec(queue));
      await first.broker.bind(here, [{ queue, exchange: "x", key, arguments: "" }]);
    }
    const workers = [
      await Worker.on(first.broker, here, "work", 100_000),
      await Worker.on(second.broker, there, "work", 100_000),
    ];
    for (const worker of workers as Worker[]) worker.keeps = (text) => text.startsWith("keep");
    const held = (): Delivery[] => workers.flatMap(({ deliveries }) => deliveries);
    await publish(first.broker, "x", "b", "keep 1");
    for (let round = 0; round < 10; round++) {
      await Promise.all(Array.from({ length: 150 }, () => publish(first.broker, "x", "b", "work")));
      await publish(second.broker, "x", "a.b", "for both");
    }
    await publish(second.broker, "x", "b", "keep 2");
    await expect.poll(() => held().length).toBe(2);
    await expect.poll(() => (workers as Worker[]).reduce((sum, { done }) => sum + done, 0)).toBe(1_510);
    await fill();
    // Both that are held, and the other queue's ten.
    await soon(first, 12);
    for (const worker of workers) await worker.subscription?.cancel();
    for (const delivery of held()) delivery.settle("requeue");
    // A requeue is not answered, so another gateway may look before it has arrived.
    const again: string[] = [];
    const get = async (): Promise<string[]> => {
      again.push(...(await drain(first.broker, here, "work")));
      return again.toSorted();
    };
    await expect.poll(get).toEqual(["keep 1", "keep 2"]);
    expect(await drain(second.broker, there, "other")).toHaveLength(10);
    await soon(first, 0);
  });

  test("what was requeued and waits stays, and comes again", async () => {
    const [{ broker }, other] = rigs as [Rig, Rig];
    const session = broker.openClient();
    await broker.declareQueue(session, queueSpec("work"));
    for (const text of ["held", "requeued"]) await publish(broker, "", "work", text);
    const taker = await Taker.on(broker, session, "work", 2);
    await expect.poll(() => taker.deliveries.length).toBe(2);
    const worker = (await Worker.on(other.broker, other.broker.openClient(), "work", 100_000)) as Worker;
    await Promise.all(Array.from({ length: 1_500 }, () => publish(broker, "", "work", "work")));
    await expect.poll(() => worker.done).toBe(1_500);
    await worker.subscription?.cancel();
    await taker.subscription?.cancel();
    taker.deliveries[1]?.settle("requeue");
    await fill();
    await soon(other, 2);
    expect(await drain(broker, session, "work")).toEqual(["requeued"]);
    taker.deliveries[0]?.settle("requeue");
    expect(await drain(broker, session, "work")).toEqual(["held"]);
    await soon(other, 0);
  });

  test("what was lost on its way to a client stays, and comes again", async () => {
    const [{ broker, js }, other] = rigs as [Rig, Rig];
    const session = broker.openClient();
    await broker.declareQueue(session, queueSpec("work"));
    for (const text of ["held", "lost"]) await publish(broker, "", "work", text);
    const taker = await Taker.on(broker, session, "work", 1);
    await expect.poll(() => taker.deliveries.length).toBe(1);
    const lost = await new Promise<PulledMessage>((message) => {
      js.openPull("work", { message, ended: () => undefined }).request(1, true);
    });
    expect(Buffer.from(lost.body).toString()).toBe("lost");
    const worker = (await Worker.on(other.broker, other.broker.openClient(), "work", 100_000)) as Worker;
    await Promise.all(Array.from({ length: 1_500 }, () => publish(broker, "", "work", "work")));
    await fill();
    await expect.poll(() => worker.done).toBe(1_501);
    await soon(other, 1);
  });

  test("what comes to be needed before any step stays", async () => {
    const [{ broker }, other] = rigs as [Rig, Rig];
    const session = broker.openClient();
    await broker.declareExchange(exchangeSpec("x", "topic"));
    await broker.declareQueue(session, queueSpec("work"));
    await broker.bind(session, [{ queue: "work", exchange: "x", key: "#", arguments: "" }]);
    const steps = ["allConsumers", "list", "streamState", "remove"];
    for (const step of steps) await broker.declareQueue(session, queueSpec(`old-${step}`));
    const worker = (await Worker.on(other.broker, other.broker.openClient(), "work", 100_000)) as Worker;
    worker.keeps = (text) => text === "held";
    await publish(broker, "x", "k", "held");
    await Promise.all(Array.from({ length: 1_500 }, () => publish(broker, "x", "k", "work")));
    await expect.poll(() => worker.done).toBe(1_500);
    const all = steps.map((step) => {
      const act = async (): Promise<void> => {
        await broker.declareQueue(session, queueSpec(`new-${step}`));
        for (const queue of [`new-${step}`, `old-${step}`])
          await broker.bind(session, [{ queue, exchange: "x", key: `${step}.#`, arguments: "" }]);
        await publish(broker, "x", `${step}.k`, "needed");
      };
      return new Promise<void>((resolve, reject) => {
        meanwhile.set(step, () => act().then(resolve, reject));
      });
    });
    await fill();
    await Promise.all(all);
    await soon(other, 1 + steps.length);
    for (const queue of steps.flatMap((step) => [`new-${step}`, `old-${step}`]))
      expect(await drain(broker, session, queue)).toEqual(["needed"]);
    worker.deliveries[0]?.settle("complete");
    await soon(other, 0);
  });
});

describe("a message is needed", () => {
  const subjects = ["a.1", "a.2", "b.1"] as const;
  const consumer = fc.record({
    filter: fc.constantFrom("a.*", "a.1", ">", "b.1"),
    /** Of every message that it was given: whether it is unacknowledged. */
    given: fc.array(fc.boolean(), { maxLength: 20 }),
    isKnown: fc.boolean(),
  });

  test("if any consumer was not given it, or has not settled it", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(...subjects), { minLength: 1, maxLength: 20 }),
        fc.array(consumer, { maxLength: 4 }),
        (stream, consumers) => {
          const held = new Map<string, Held>();
          const needed = new Set<number>();
          const states = consumers.map(({ filter, given, isKnown }, place): ConsumerState => {
            const theirs = stream.flatMap((subject, at) => (isOn(filter, subject) ? [at + 1] : []));
            const open = theirs.filter((_, at) => given[at] !== false);
            for (const sequence of open) needed.add(sequence);
            const pending = theirs.filter((_, at) => given[at] === true);
            const delivered = theirs[Math.min(given.length, theirs.length) - 1] ?? 0;
            if (isKnown) held.set(`${place}`, { upTo: delivered, sequences: pending });
            return {
              ...{ queue: `${place}`, queueId: 0, revision: 0, filters: [filter], pending: 0, deliveredSequence: 0 },
              ...{ ackPending: pending.length, ackFloor: (pending[0] ?? delivered + 1) - 1, delivered },
            };
          });
          const isNeeded = neededBy(states, held, ({ filters, ackPending, ackFloor, delivered }) =>
            filters.map((filter) => ({ filter, above: ackPending > 0 ? ackFloor : delivered, until: undefined })),
          );
          const all = stream.map((subject, at): StoredMessage => ({ subject, sequence: at + 1 }));
          for (const message of all) if (needed.has(message.sequence)) expect(isNeeded(message)).toBe(true);
          // Of the others, those of which everything is known are not.
          if (consumers.every(({ isKnown }) => isKnown))
            expect(all.filter(isNeeded).map(({ sequence }) => sequence)).toEqual([...needed].sort((a, b) => a - b));
        },
      ),
    );
  });

  function isOn(filter: string, subject: string): boolean {
    return filter === ">" || filter === subject || (filter === "a.*" && subject.startsWith("a."));
  }
});
