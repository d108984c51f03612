/**
 * Above a message that a queue keeps, what nobody wants goes, and nothing else: whatever a queue holds, was given back,
 * or comes to want between any two steps is still there.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { compareVersions } from "@amqp/util";
import { jetstream as jetstreamClient, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { TrimmedStream } from "../../src/ports/jetstream.ts";
import { isRefusal } from "../../src/refusals.ts";
import { stored } from "../nats/stored.ts";
import { drain, exchangeSpec, openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

type Step = "allConsumers" | "nextAbove" | "subjects" | "purge";

let server: NatsServer;
let rig: Rig;
let jetstream: TrimmedStream;
/** Done once, before that step. */
const meanwhile = new Map<Step, () => Promise<void>>();
const purgedFilters = new Set<unknown>();

beforeEach(async () => {
  server = await startNats();
  rig = await openRig(server.url, { trims: interrupted });
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  const session = rig.broker.openClient();
  await rig.broker.declareQueue(session, queueSpec("forgotten"));
  await publish(rig.broker, "", "forgotten", "first");
});
afterEach(async () => {
  meanwhile.clear();
  purgedFilters.clear();
  await rig.close();
  await server.stop();
});

function interrupted(stream: TrimmedStream): TrimmedStream {
  jetstream = stream;
  return new Proxy(stream, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      return async (...given: unknown[]): Promise<unknown> => {
        const act = meanwhile.get(name as Step);
        meanwhile.delete(name as Step);
        await act?.();
        if (name === "purge") purgedFilters.add(given[0]);
        return await member.apply(target, given);
      };
    },
  });
}

const soon = (count: number, timeout = 30_000): Promise<void> =>
  expect.poll(() => stored(rig.js), { timeout }).toBe(count);

async function nearlyFull(): Promise<void> {
  const connection = await connect({ servers: server.url });
  const manager = await jetstreamManager(connection);
  const { state } = await manager.streams.info("AMQP");
  await manager.streams.update("AMQP", { max_bytes: Math.ceil(state.bytes * 1.5) });
  await connection.close();
}

/**
 * Leaves so many messages unacknowledged, as an owner that died does. Resolves to a function that acknowledges the
 * last.
 */
async function pull(queue: string, count: number): Promise<() => Promise<void>> {
  const connection = await connect({ servers: server.url });
  const consumer = await jetstreamClient(connection).consumers.get("AMQP", queue);
  for (let pulled = 1; pulled < count; pulled++) await consumer.next();
  const last = await consumer.next();
  return async () => {
    expect(await last?.ackAck()).toBe(true);
    await connection.close();
  };
}

async function litter(): Promise<void> {
  for (const key of ["nobody's", "a.b", "a.c.d", "nobody's"]) await publish(rig.broker, "x", key, "litter");
}

test("what a queue holds, was given back and has not been given stays, and all around it goes", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await litter();
  await broker.declareQueue(session, queueSpec("work"));
  await broker.bind(session, [{ queue: "work", exchange: "x", key: "a.*", arguments: "" }]);
  for (const text of ["done", "held", "given back", "ready"]) await publish(broker, "x", "a.b", text);
  await litter();
  const taker = await Taker.on(broker, session, "work", 3);
  await expect.poll(() => taker.deliveries.length).toBe(3);
  await taker.subscription?.cancel();
  taker.deliveries[0]?.settle("complete");
  taker.deliveries[2]?.settle("requeue");
  // The first, held, given back, ready, and the litter that the binding holds.
  await soon(5);
  taker.deliveries[1]?.settle("requeue");
  expect(await drain(broker, session, "work")).toEqual(["held", "given back", "ready", "litter"]);
  await soon(1);
  expect(await drain(broker, session, "forgotten")).toEqual(["first"]);
  await soon(0);
});

test("an unacknowledged first message stays when one that its queue never held is removed behind it", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  const deliver = async () => {
    await publish(broker, "x", "late", "before its binding");
    await broker.bind(session, [{ queue: "forgotten", exchange: "x", key: "late", arguments: "" }]);
    await publish(broker, "", "forgotten", "acknowledged");
    return await pull("forgotten", 3);
  };
  const acknowledgeLast = await new Promise<() => Promise<void>>((resolve, reject) =>
    meanwhile.set("allConsumers", () => deliver().then(resolve, reject)),
  );
  await nearlyFull();
  await soon(2);
  await acknowledgeLast();
  expect(await drain(broker, session, "forgotten")).toEqual(["first"]);
});

// The compaction sees a consumer without deliveries, so only its filters show that the purge could hit one.
test("no purge removes a message that its queue never held, but that is delivered during the compaction", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  // A compaction purges the subjects of one exchange only beside a message that an earlier one has seen.
  await litter();
  await soon(1);
  const acknowledgeLast = await new Promise<() => Promise<void>>((resolve, reject) =>
    meanwhile.set("allConsumers", async () => {
      await publish(broker, "x", "late", "before its binding");
      await broker.bind(session, [{ queue: "forgotten", exchange: "x", key: "late", arguments: "" }]);
      await publish(broker, "", "forgotten", "acknowledged");
      await nearlyFull();
      // This view has read the bindings already. The next one has the new binding.
      meanwhile.set("allConsumers", async () => {
        meanwhile.set("subjects", () => pull("forgotten", 3).then(resolve, reject));
      });
    }),
  );
  await soon(2);
  await acknowledgeLast();
  expect(await drain(broker, session, "forgotten")).toEqual(["first"]);
});

test.for(["subjects", "purge"] as const)(
  "an unacknowledged first message stays when its queue is bound during a compaction, before the step %s",
  async (step) => {
    const { broker } = rig;
    const session = broker.openClient();
    const deliver = async () => {
      await broker.bind(session, [{ queue: "forgotten", exchange: "x", key: "late", arguments: "" }]);
      return await pull("forgotten", await stored(rig.js));
    };
    await publish(broker, "x", "late", "before its binding");
    await publish(broker, "", "forgotten", "acknowledged");
    const delivered = new Promise<() => Promise<void>>((resolve, reject) =>
      // The bind may wait for the purge.
      meanwhile.set(step, () => Promise.race([deliver().then(resolve, reject), sleep(1_000)])),
    );
    await nearlyFull();
    const acknowledgeLast = await delivered;
    await soon(2);
    await acknowledgeLast();
    expect(await drain(broker, session, "forgotten")).toEqual(["first"]);
  },
);

test.for([0, 100])(
  "an unacknowledged first message stays when its consumer counts a deleted one, as after a kill of the server, beside %i idle queues",
  async (idle, { skip }) => {
    const observer = await connect({ servers: server.url });
    const notices = compareVersions(`${observer.info?.version}`, "2.15.4") >= 0;
    await observer.close();
    skip(notices, "since nats-server 2.15.4, a purge cannot leave a consumer in this state");
    const { broker } = rig;
    const session = broker.openClient();
    for (let n = 0; n < idle; n++) await broker.declareQueue(session, queueSpec(`idle-${n}`));
    await broker.declareQueue(session, queueSpec("work"));
    await broker.bind(session, [{ queue: "work", exchange: "x", key: "a.*", arguments: "" }]);
    for (const key of ["a.held", "a.gone", "a.gone", "a.last"]) await publish(broker, "x", key, key);
    const acknowledgeLast = await pull("work", 4);
    // The consumer does not notice this while another queue holds the stream's head.
    await jetstream.purge("amqp.x.a.gone", 5, () => undefined);
    expect(await rig.js.consumerState("work")).toMatchObject({ ackPending: 4 });
    await broker.deleteQueue(session, "forgotten", { ifUnused: false, ifEmpty: false });
    await soon(2);
    await litter();
    await nearlyFull();
    await soon(3);
    await acknowledgeLast();
    expect(await drain(broker, session, "work")).toEqual(["a.held", "litter"]);
  },
);

test("messages on thousands of subjects go together, but for those that a queue needs", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("work"));
  await broker.bind(session, [{ queue: "forgotten", exchange: "x", key: "stuck", arguments: "" }]);
  await broker.bind(session, [{ queue: "work", exchange: "x", key: "*.7", arguments: "" }]);
  await publish(broker, "x", "stuck", "second");
  const texts = Array.from({ length: 3_000 }, (_, at) => `${at}`);
  await Promise.all(texts.map((text) => publish(broker, "x", `client-${text}.${Number(text) % 1_000}`, text)));
  // A hundred subjects at a time would take five minutes.
  await soon(5, 120_000);
  expect((await drain(broker, session, "work")).sort()).toEqual(["1007", "2007", "7"]);
  expect(await drain(broker, session, "forgotten")).toEqual(["first", "second"]);
  await soon(0);
});

test("keys with an id go in one purge, which spares the other kinds of keys and stops at a needed one", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("work"));
  await broker.bind(session, [{ queue: "forgotten", exchange: "x", key: "order.*.failed", arguments: "" }]);
  await broker.bind(session, [{ queue: "work", exchange: "x", key: "*.11990.#", arguments: "" }]);
  const fill = async () => {
    for (let first = 0; first < 12_000; first += 1_000)
      await Promise.all(
        Array.from({ length: 1_000 }, (_, at) => first + at).map((id) =>
          publish(broker, "x", `order.${id}.${id % 5_000 === 1 ? "failed" : "created"}`, `${id}`),
        ),
      );
  };
  // The trim waits meanwhile, and then finds all of them at once.
  await new Promise<void>((resolve, reject) => meanwhile.set("allConsumers", () => fill().then(resolve, reject)));
  await nearlyFull();
  await soon(5);
  expect(purgedFilters).toContain("amqp.x.*.*.created");
  expect(await drain(broker, session, "work")).toEqual(["11990"]);
  expect(await drain(broker, session, "forgotten")).toEqual(["first", "1", "5001", "10001"]);
});

test("law: what comes to be wanted before any step is kept", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  const steps = ["allConsumers", "nextAbove", "subjects", "purge"] as const;
  for (const step of steps)
    for (const name of ["old", "again"]) await broker.declareQueue(session, queueSpec(`${name}-${step}`));
  const all = steps.map((step) => {
    const [fresh, old, again] = [`new-${step}`, `old-${step}`, `again-${step}`];
    return new Promise<void>((resolve, reject) => {
      const act = async (): Promise<void> => {
        await broker.declareQueue(session, queueSpec(fresh));
        await publish(broker, "", fresh, "to the new one");
        await broker.bind(session, [{ queue: old, exchange: "x", key: `${step}.#`, arguments: "" }]);
        await publish(broker, "x", `${step}.b`, "by the new binding");
        await broker.deleteQueue(session, again, { ifUnused: false, ifEmpty: false });
        await broker.declareQueue(session, queueSpec(again));
        await publish(broker, "", again, "to its next life");
      };
      meanwhile.set(step, () => act().then(resolve, reject));
    });
  });
  await litter();
  await Promise.all(all);
  await soon(1 + steps.length * 3);
  for (const step of steps) {
    expect(await drain(broker, session, `new-${step}`)).toEqual(["to the new one"]);
    expect(await drain(broker, session, `old-${step}`)).toEqual(["by the new binding"]);
    expect(await drain(broker, session, `again-${step}`)).toEqual(["to its next life"]);
  }
});

test("queue.purge takes what was given back, though the servers have forgotten it", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("q"));
  for (const text of ["given back", "ready"]) await publish(broker, "", "q", text);
  const got = await broker.get(session, "q", { acknowledge: true });
  if (isRefusal(got) || got.delivery === undefined) throw new Error("it was confirmed");
  got.delivery.settle("requeue");
  await rig.js.settled("q");
  // As a compaction does, though this one takes nothing.
  await jetstream.purge("amqp._.q", 2, () => undefined);
  expect(await broker.purgeQueue(session, "q")).toEqual({ messages: 2 });
});

test("the records of transactions stay while their queue may need them, and go before older messages of others", async () => {
  const { broker, js } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("work"));
  const records = async (): Promise<number> => (await js.subjectsOn("amqp.$txn.>")).length;
  const taker = await Taker.on(broker, session, "work");
  for (let n = 0; n < 4; n++) await publish(broker, "", "work", `${n}`);
  await expect.poll(() => taker.deliveries.length).toBe(4);
  const [held, ...rest] = taker.deliveries;
  expect(
    await broker.commit(
      [],
      rest.map((delivery) => ({ delivery, outcome: "complete" })),
    ),
  ).toBe("stored");
  await litter();
  await nearlyFull();
  // The first message of all, the held one, and the records.
  await soon(1 + 1 + 3);
  expect(await records()).toBe(3);
  held?.settle("complete");
  await publish(broker, "", "work", "next");
  await expect.poll(() => taker.deliveries.length).toBe(5);
  taker.deliveries[4]?.settle("complete");
  await expect.poll(records).toBe(0);
  expect(await drain(broker, session, "forgotten")).toEqual(["first"]);
});
