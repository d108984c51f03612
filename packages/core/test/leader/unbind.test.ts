/**
 * A binding that is being undone: what was delivered by it comes again when it is handed back, and nothing that was
 * published after unbind-ok enters, however late a gateway hears of any of it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "@amqp/harness/patience.ts";
import type { Entry } from "@amqp/topology";
import { afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { LocalVirtualHost } from "../../src/host/local-virtual-host.ts";
import type { Client } from "../../src/ports/virtual-host.ts";
import { late } from "../late.ts";
import { drain, publish, queueSpec, Taker } from "../rig.ts";
import { bound, Gate, isRoutable, LATE, ON_K, setStage, soon, textsOf } from "./unbind-stage.ts";

const stage = setStage();

test("what a lone process delivers while its write is on its way comes again when it is handed back", async () => {
  const gate = new Gate();
  const [broker, session] = await stage.gateway({ bucket: gate.bucket });
  await bound(broker, session);
  const taker = await Taker.on(broker, session, "q");
  gate.isShut = true;
  const unbound = broker.unbind(session, ON_K);
  await soon(() => gate.waiting).toBe(1);
  await publish(broker, "x", "k", "one");
  await soon(() => textsOf(taker)).toEqual(["one"]);
  gate.open();
  expect(await unbound).toBeUndefined();
  taker.deliveries[0]?.settle("requeue");
  await soon(() => textsOf(taker)).toEqual(["one", "one"]);
  expect(taker.deliveries[1]?.redelivered).toBe(true);
  taker.deliveries[1]?.settle("complete");
  await publish(broker, "x", "k", "after");
  expect(await drain(broker, session, "q")).toEqual([]);
});

describe("with a leader, and a gateway that hears of everything late", () => {
  let broker: LocalVirtualHost;
  let session: Client;
  let other: LocalVirtualHost;
  let theirs: Client;
  /** What the leader's own client got, and the other's. */
  let taker: Taker;
  let heard: "nothing" | "the beginning" | "everything" = "everything";

  beforeAll(async () => {
    await stage.close();
    [broker, session] = await stage.gateway();
    [other, theirs] = await stage.gateway({ bucket: (bucket) => late(bucket, LATE, mayHear) });
  });
  beforeEach(async () => {
    await bound(broker, session);
    await other.sync();
  });

  afterEach(() => {
    heard = "everything";
  });

  /** Holds back from the other gateway what it may not hear yet of the undoing. */
  async function mayHear({ key, value = Buffer.of() }: Entry): Promise<void> {
    const ends = key.startsWith("b.q.x.") && !Buffer.from(value).includes('"closing":true');
    await until(() => heard === "everything" || (heard === "the beginning" && !ends));
  }

  /**
   * Begins an undoing, and waits until the leader knows. The other hears nothing of it before `end`, which awaits it.
   */
  async function begin<T>(undo: () => Promise<T>): Promise<{ end(hear?: typeof heard): Promise<T> }> {
    heard = "nothing";
    const undone = undo();
    await until(() => !isRoutable(broker));
    return {
      end: (hear = "everything") => {
        heard = hear;
        return undone;
      },
    };
  }
  const beginToUnbind = () => begin(() => broker.unbind(session, ON_K));

  test.each(["a consumer", "basic.get"])(
    "a message from the late filter is redelivered after a requeue, to %s",
    async (how) => {
      const taker = await Taker.on(other, theirs, "q");
      const again = how === "a consumer" ? await Taker.on(broker, session, "q", 2) : undefined;
      const { end } = await beginToUnbind();
      for (const text of ["one", "two"]) await publish(other, "x", "k", text);
      await soon(() => textsOf(taker).length).toBeGreaterThan(0);
      expect(await end()).toBeUndefined();
      await publish(broker, "x", "k", "after");
      await taker.subscription?.cancel();
      for (const delivery of taker.deliveries) delivery.settle("requeue");
      if (again === undefined) {
        expect(textsOf(taker)).toEqual(["one", "two"]);
        await other.checkQueue(theirs, "q");
        expect(await drain(broker, session, "q")).toEqual(["one", "two"]);
        return;
      }
      await soon(() => textsOf(again).toSorted()).toEqual(["one", "two"]);
      for (const delivery of again.deliveries) delivery.settle("complete");
      expect(await broker.checkQueue(session, "q")).toMatchObject({ messages: 0 });
    },
  );

  test("what the late one delivers comes again also where the exchange was deleted", async () => {
    const taker = await Taker.on(other, theirs, "q");
    const { end } = await begin(() => broker.deleteExchange("x", { ifUnused: false }));
    for (const key of ["k", "l"]) await publish(other, "x", key, key);
    await soon(() => textsOf(taker)).toEqual(["k", "l"]);
    expect(await end()).toBeUndefined();
    for (const delivery of taker.deliveries) delivery.settle("requeue");
    await soon(() => textsOf(taker)).toEqual(["k", "l", "k", "l"]);
    for (const delivery of taker.deliveries.slice(2)) delivery.settle("complete");
  });

  test("the late one's count, after unbind-ok, has nothing of what was published since", async () => {
    await publish(broker, "x", "k", "old");
    expect(await broker.unbind(session, ON_K)).toBeUndefined();
    await publish(broker, "x", "k", "after");
    expect(await other.checkQueue(theirs, "q")).toMatchObject({ messages: 1 });
    expect(await drain(other, theirs, "q")).toEqual(["old"]);
  });

  describe("meanwhile", () => {
    beforeEach(async () => {
      await publish(broker, "x", "k", "old");
      taker = await Taker.on(broker, session, "q");
      await soon(() => textsOf(taker)).toEqual(["old"]);
      taker.deliveries[0]?.settle("complete");
      taker.deliveries.splice(0);
    });

    test("what comes by the binding waits for its end, and what is behind waits with it; nothing else does", async () => {
      await broker.declareQueue(session, queueSpec("r"));
      const beside = await Taker.on(broker, session, "r");
      const { end } = await beginToUnbind();
      await publish(broker, "x", "l", "before");
      await soon(() => textsOf(taker)).toEqual(["before"]);
      await publish(broker, "x", "k", "undecided");
      await publish(broker, "x", "l", "behind");
      await publish(broker, "", "r", "beside");
      await soon(() => textsOf(beside)).toEqual(["beside"]);
      expect(textsOf(taker)).toEqual(["before"]);
      // Nobody waits until the other has heard of the end.
      expect(await end("the beginning")).toBeUndefined();
      await soon(() => textsOf(taker)).toEqual(["before", "undecided", "behind"]);
      expect(taker.deliveries.some(({ redelivered }) => redelivered)).toBe(false);
      for (const delivery of [...taker.deliveries, ...beside.deliveries]) delivery.settle("complete");
    });

    test("whoever publishes is told that nothing is bound", async () => {
      expect(isRoutable(broker)).toBe(true);
      const { end } = await beginToUnbind();
      expect([isRoutable(broker), isRoutable(other)]).toEqual([false, true]);
      await end();
      expect([isRoutable(broker), isRoutable(other)]).toEqual([false, false]);
    });

    test("basic.get waits for what is undecided, and keeps the order", async () => {
      await taker.subscription?.cancel();
      const { end } = await beginToUnbind();
      await publish(broker, "x", "k", "undecided");
      await publish(broker, "x", "l", "behind");
      const drained = drain(broker, session, "q");
      expect(await end()).toBeUndefined();
      expect(await drained).toEqual(["undecided", "behind"]);
    });

    test("a purge waits for nothing, and counts what it took", async () => {
      const { end } = await beginToUnbind();
      await publish(broker, "x", "k", "undecided");
      await publish(broker, "x", "l", "behind");
      await sleep(20);
      // What waits counts as ready, wherever it is.
      expect(await broker.checkQueue(session, "q")).toMatchObject({ messages: 2 });
      expect(await broker.purgeQueue(session, "q")).toEqual({ messages: 2 });
      expect(await end()).toBeUndefined();
      expect(textsOf(taker)).toEqual([]);
    });

    test("a consumer that goes hands back what waited for it: another has it, first and in order", async () => {
      const { end } = await beginToUnbind();
      for (const key of ["k", "l", "k"]) await publish(broker, "x", key, `new ${key}`);
      await sleep(20);
      const gone = taker.subscription?.cancel();
      await soon(async () => (await broker.checkQueue(session, "q")) as object).toMatchObject({ messages: 3 });
      expect(await end()).toBeUndefined();
      await gone;
      const next = await Taker.on(broker, session, "q");
      await soon(() => textsOf(next)).toEqual(["new k", "new l", "new k"]);
      expect(next.deliveries.some(({ redelivered }) => redelivered)).toBe(false);
      for (const delivery of next.deliveries) delivery.settle("complete");
    });

    test("NATS may go: what waits is handed back, and comes when it is known", async () => {
      const { end } = await beginToUnbind();
      await publish(broker, "x", "k", "undecided");
      await publish(broker, "x", "l", "behind");
      await sleep(20);
      expect(textsOf(taker)).toEqual([]);
      await stage.server.restart(100);
      expect(await end()).toBeUndefined();
      await soon(() => textsOf(taker)).toContain("behind");
      // Where "old" comes again, NATS had lost that it was acknowledged.
      expect(textsOf(taker).filter((text) => text !== "old")).toEqual(["undecided", "behind"]);
      for (const delivery of taker.deliveries) delivery.settle("complete");
      await stage.expectWhole();
    });
  });
});
