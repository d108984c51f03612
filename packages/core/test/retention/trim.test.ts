/**
 * The trim takes what nobody wants any more, and nothing else: also where a queue, a binding or a message comes to be
 * between any two of its steps, where servers lag, and where another stream stands in the place of the one that was
 * read.
 */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import type { Bucket } from "@amqp/topology";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { ConsumerState, TrimmedStream } from "../../src/ports/jetstream.ts";
import { before } from "../before.ts";
import { stored } from "../nats/stored.ts";
import { drain, exchangeSpec, openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

type Step = "allConsumers" | "consumerNames" | "subjects" | "trim" | "purge";

let server: NatsServer;
let rig: Rig;
/** Done once, before the trim's step of that name is taken. */
const meanwhile = new Map<Step, () => Promise<void>>();
/** What the consumers are said to be, instead of what they are. */
let lie: ((states: readonly ConsumerState[]) => readonly ConsumerState[]) | undefined;
/** How many trims were made. */
let trims = 0;
/** The records of new bindings are written after this. */
let recorded: Promise<void> | undefined;
let record = (): void => {};

const gated = (bucket: Bucket): Bucket =>
  before(bucket, "create", async ([key]) => {
    if (String(key).startsWith("b.")) await recorded;
  });

beforeEach(async () => {
  server = await startNats();
  rig = await openRig(server.url, { trims: interrupted, bucket: gated });
});
afterEach(async () => {
  meanwhile.clear();
  lie = undefined;
  record();
  recorded = undefined;
  trims = 0;
  await rig.close();
  await server.stop();
});

function interrupted(stream: TrimmedStream): TrimmedStream {
  return new Proxy(stream, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      return async (...given: unknown[]): Promise<unknown> => {
        const act = meanwhile.get(name as Step);
        meanwhile.delete(name as Step);
        await act?.();
        const answer: unknown = await member.apply(target, given);
        if (name === "trim" || name === "purge") trims++;
        return name === "allConsumers" && lie !== undefined ? lie(answer as readonly ConsumerState[]) : answer;
      };
    },
  });
}

const soon = (count: number): Promise<void> => expect.poll(() => stored(rig.js)).toBe(count);
/** After so many more trims, or looks that came to none. */
const pass = (milliseconds = 3_500): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Something for the trim to take: published to nobody. */
async function leave(count = 5): Promise<void> {
  for (let n = 0; n < count; n++) await publish(rig.broker, "x", "nobody's", "litter");
}

/** Queues and bindings come to be before that step of a trim; what is published to them then is theirs. */
async function comeBefore(step: Step): Promise<void> {
  const { broker } = rig;
  const session = broker.openClient();
  const bound = new Promise<void>((resolve, reject) => {
    meanwhile.set(step, async () => {
      try {
        await broker.declareQueue(session, queueSpec("new"));
        await publish(broker, "", "new", "to the new one");
        await broker.bind(session, [{ queue: "old", exchange: "x", key: "a.#", arguments: "" }]);
        await publish(broker, "x", "a.b", "by the new binding");
        await broker.deleteQueue(session, "again", { ifUnused: false, ifEmpty: false });
        await broker.declareQueue(session, queueSpec("again"));
        await publish(broker, "", "again", "to its next life");
        resolve();
      } catch (error) {
        reject(error as Error);
      }
    });
  });
  await leave();
  await bound;
  await soon(3);
  await pass();
  expect(await drain(broker, session, "new")).toEqual(["to the new one"]);
  expect(await drain(broker, session, "old")).toEqual(["by the new binding"]);
  expect(await drain(broker, session, "again")).toEqual(["to its next life"]);
  await soon(0);
}

test.each(["allConsumers", "subjects", "trim"] as const)(
  "law: a message published after its queue or binding was created is kept, even if that was before the trim's %s",
  async (step) => {
    const session = rig.broker.openClient();
    await rig.broker.declareExchange(exchangeSpec("x", "topic"));
    for (const name of ["old", "again"]) await rig.broker.declareQueue(session, queueSpec(name));
    await comeBefore(step);
  },
);

/** So many that only the consumers are read that may want something. */
async function manyIdle(): Promise<void> {
  const session = rig.broker.openClient();
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  const idle = Array.from({ length: 150 }, (_, at) => `idle-${at}`);
  await Promise.all(["old", "again", ...idle].map((name) => rig.broker.declareQueue(session, queueSpec(name))));
  // They are all read once.
  await leave();
  await soon(0);
}

test("beside many idle queues, what is published while a binding's record is not written yet is kept", async () => {
  const { broker } = rig;
  await manyIdle();
  recorded = new Promise((resolve) => {
    record = resolve;
  });
  const session = broker.openClient();
  const bound = broker.bind(session, [{ queue: "old", exchange: "x", key: "a.#", arguments: "" }]);
  await expect.poll(async () => (await rig.js.consumerState("old"))?.filters).toContain("amqp.x.a.>");
  // The stream's last sequence, from which it holds, is read meanwhile.
  await pass(500);
  await publish(broker, "x", "a.b", "early");
  await leave();
  await soon(1);
  await pass();
  record();
  await bound;
  expect(await drain(broker, session, "old")).toEqual(["early"]);
  await soon(0);
});

test.each(["consumerNames", "subjects", "purge"] as const)(
  "law: the same beside many idle queues, before the trim's %s",
  async (step) => {
    await manyIdle();
    await comeBefore(step);
  },
);

test("a queue that was idle for long beside many others is given what comes, and holds it", async () => {
  const { broker } = rig;
  await manyIdle();
  await publish(broker, "", "idle-7", "wanted");
  await leave();
  await soon(1);
  await pass();
  expect(await drain(broker, broker.openClient(), "idle-7")).toEqual(["wanted"]);
  await soon(0);
});

test("a message that its consumer has not heard of, by a binding that it has not heard of, is kept", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  const before = await rig.js.consumerState("q");
  if (before === undefined) throw new Error("it was just made");
  await broker.bind(session, [{ queue: "q", exchange: "x", key: "k", arguments: "" }]);
  lie = () => [before];
  await leave();
  await publish(broker, "x", "k", "wanted");
  await leave();
  await soon(1);
  await pass();
  expect(await stored(rig.js)).toBe(1);
  expect(await drain(broker, session, "q")).toEqual(["wanted"]);
});

test.each([
  ["does not answer", (states: readonly ConsumerState[]) => states.map((state) => ({ ...state, isLeaderless: true }))],
  ["is missing in the list", (states: readonly ConsumerState[]) => states.slice(1)],
] as const)("nothing goes while a queue's consumer %s", async (_, said) => {
  const session = rig.broker.openClient();
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  await rig.broker.declareQueue(session, queueSpec("q"));
  lie = said;
  await leave();
  await pass();
  expect(await stored(rig.js)).toBe(5);
  lie = undefined;
  await soon(0);
});

test("another stream in the place of the one that was read keeps what it has", async () => {
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  const connection = await connect({ servers: server.url });
  const manager = await jetstreamManager(connection);
  await leave(20);
  const replaced = new Promise<void>((resolve) => {
    meanwhile.set("subjects", async () => {
      const { config } = await manager.streams.info("AMQP");
      await manager.streams.delete("AMQP");
      await manager.streams.add(config);
      await manager.consumers.add("AMQP", { durable_name: "reader", ack_policy: "explicit" });
      await leave(3);
      resolve();
    });
  });
  // Somebody must be there, or no subjects are looked for; this one wants none of them.
  const filter_subject = "amqp.x.somebody's";
  await manager.consumers.add("AMQP", { durable_name: "other", ack_policy: "explicit", filter_subject });
  await replaced;
  await pass();
  expect(await stored(rig.js)).toBe(3);
  expect(trims).toBe(0);
  await connection.close();
});

test("a native reader's durable consumer holds what it has not acknowledged, another one does not", async () => {
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  const connection = await connect({ servers: server.url });
  const manager = await jetstreamManager(connection);
  await manager.consumers.add("AMQP", { durable_name: "reader", ack_policy: "explicit", filter_subject: "amqp.x.b" });
  await manager.consumers.add("AMQP", { name: "passer-by", ack_policy: "explicit", inactive_threshold: 60e9 });
  await leave();
  await publish(rig.broker, "x", "b", "read");
  await soon(1);
  await manager.consumers.delete("AMQP", "reader");
  await soon(0);
  await connection.close();
});

test("what was published before a binding, and is in no queue, holds nothing", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  await leave();
  await broker.bind(session, [{ queue: "q", exchange: "x", key: "#", arguments: "" }]);
  await soon(0);
});

test("what is to be kept for native readers that come later stays for so long", async () => {
  await rig.close();
  rig = await openRig(server.url, { keep: { milliseconds: 6_000 } });
  await rig.broker.declareExchange(exchangeSpec("x", "topic"));
  await leave();
  const published = performance.now();
  await pass(4_000);
  expect(await stored(rig.js)).toBe(5);
  await soon(0);
  expect(performance.now() - published).toBeGreaterThan(6_000);
});

test("what was handed back before a trim is there for the next client right after it", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  await leave();
  for (const text of ["one", "two", "three"]) await publish(broker, "", "q", text);
  const taker = await Taker.on(broker, session, "q", 3);
  await expect.poll(() => taker.deliveries.length).toBe(3);
  await taker.subscription?.cancel();
  for (const delivery of taker.deliveries) delivery.settle("requeue");
  await soon(3);
  expect(trims).toBeGreaterThan(0);
  // Its ack wait is five minutes.
  await expect.poll(() => drain(broker, session, "q")).toEqual(["one", "two", "three"]);
});

test("a queue whose consumer somebody deleted has another one soon, with its messages", async () => {
  const { broker, js } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("q"));
  await js.deleteConsumer("q");
  await publish(broker, "", "q", "meanwhile");
  await expect.poll(async () => (await js.consumerState("q"))?.filters).toEqual(["amqp._.q"]);
  await publish(broker, "", "q", "kept");
  expect(await drain(broker, session, "q")).toEqual(["meanwhile", "kept"]);
});

test("what is published and requeued while all that there was is trimmed is there for the next client", async () => {
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  const requeued = new Promise<void>((resolve, reject) => {
    meanwhile.set("trim", async () => {
      try {
        await publish(broker, "", "q", "late");
        const got = await broker.get(session, "q", { acknowledge: true });
        if ("delivery" in got) got.delivery?.settle("requeue");
        // The server makes it due once more milliseconds later, which would hide that it forgot it.
        await pass(500);
        resolve();
      } catch (error) {
        reject(error as Error);
      }
    });
  });
  await leave();
  await requeued;
  await soon(1);
  const taker = await Taker.on(broker, session, "q");
  await expect.poll(() => taker.deliveries.length).toBe(1);
  taker.deliveries[0]?.settle("complete");
});
