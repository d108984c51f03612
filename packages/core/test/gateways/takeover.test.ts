/** What befalls one gateway in the very moments in which another one works on what is its own. */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { LEADER_KEY } from "@amqp/topology";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ConsumerState, type JetStream, JetStreamUnavailable } from "../../src/ports/jetstream.ts";
import { before } from "../before.ts";
import { openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

let server: NatsServer;

beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

test("a gateway that dies while another one takes over, and has passed its queues, is seen to afterwards", async () => {
  const first = await openRig(server.url);
  await first.broker.declareQueue(first.broker.openClient(), queueSpec("own", { exclusive: true }));
  let isAtIt: () => void = () => undefined;
  let goOn: () => void = () => undefined;
  const atIt = new Promise<void>((resolve) => {
    isAtIt = resolve;
  });
  const buried = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  const heir: Rig = await openRig(server.url, {
    // While it deletes the queue of the one that led, it passes the others.
    js: (js) =>
      before(js, "deleteConsumer", async ([queue]) => {
        if (queue !== "own") return;
        isAtIt();
        await buried;
      }),
  });
  const owner: Rig = await openRig(server.url, {
    // It never leads.
    bucket: (bucket) =>
      before(bucket, "refresh", async ([key]) => {
        if (key === LEADER_KEY) await new Promise(() => undefined);
      }),
  });
  const declared = await owner.broker.declareQueue(owner.broker.openClient(), queueSpec("e1", { exclusive: true }));
  expect(declared).toMatchObject({ name: "e1" });
  await first.drop();
  await atIt;
  await owner.drop();
  // Its lease is three seconds.
  await new Promise((resolve) => setTimeout(resolve, 4_500));
  goOn();
  const session = heir.broker.openClient();
  const found = async (): Promise<unknown> => heir.broker.checkQueue(session, "e1");
  await expect.poll(found, { interval: 100 }).toMatchObject({ code: 404 });
  await heir.close();
});

test("an exclusive queue asked for before its owner's lease lapsed, and made afterwards, goes with its owner", async () => {
  let make: () => void = () => undefined;
  const mayMake = new Promise<void>((resolve) => {
    make = resolve;
  });
  let isAsked = false;
  const leader = await openRig(server.url, {
    bucket: (bucket) =>
      before(bucket, "create", async ([key]) => {
        if (key !== "q.e1") return;
        isAsked = true;
        await mayMake;
      }),
  });
  let isCut = false;
  const owner = await openRig(server.url, {
    bucket: (bucket) =>
      before(bucket, "refresh", async () => {
        if (isCut) throw new Error("no answer");
      }),
  });
  const declared = owner.broker.declareQueue(owner.broker.openClient(), queueSpec("e1", { exclusive: true }));
  await expect.poll(() => isAsked).toBe(true);
  isCut = true;
  await expect.poll(() => owner.broker.isCurrent).toBe(false);
  isCut = false;
  await expect.poll(() => owner.broker.isCurrent).toBe(true);
  // It has told its new id.
  await new Promise((resolve) => setTimeout(resolve, 500));
  make();
  expect(await declared).toMatchObject({ name: "e1" });
  const session = leader.broker.openClient();
  const found = async (): Promise<unknown> => leader.broker.checkQueue(session, "e1");
  expect(await found()).toMatchObject({ code: 405 });
  await owner.drop();
  await expect.poll(found, { interval: 100 }).toMatchObject({ code: 404 });
  await leader.close();
});

test("a gateway whose lease lapses while it waits for a leader waits no longer, since it may have to lead itself", async () => {
  /** Which leases JetStream does not renew. */
  let isCut = (_: unknown): boolean => false;
  const rig = await openRig(server.url, {
    // A wait for a leader that went on would outlast the test.
    natsTimeout: 3_600_000,
    bucket: (bucket) =>
      before(bucket, "refresh", async ([key]) => {
        if (isCut(key)) throw new Error("no answer");
      }),
  });
  isCut = () => true;
  await expect.poll(() => rig.broker.holdsLease).toBe(false);
  isCut = (key) => key === LEADER_KEY;
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  isCut = () => true;
  await new Promise((resolve) => setTimeout(resolve, 4_000));
  isCut = () => false;
  await expect
    .poll(() => rig.broker.declareQueue(rig.broker.openClient(), queueSpec("q")))
    .toMatchObject({ name: "q" });
  await rig.close();
});

test("what a dead gateway held is requeued also where the queue's consumer had no leader then", async () => {
  let isLeaderless = true;
  const withoutLeader = (js: JetStream): JetStream =>
    new Proxy(
      before(js, "consumerState", async ([queue]) => {
        if (queue === "held" && isLeaderless) throw new JetStreamUnavailable("no answer");
      }),
      {
        get: (target, name) => {
          const member: unknown = Reflect.get(target, name, target);
          if (name !== "queueConsumers") return member;
          return async (): Promise<readonly ConsumerState[]> => {
            const states = await js.queueConsumers();
            return states.map((state) => (isLeaderless ? { ...state, ackPending: 0, isLeaderless: true } : state));
          };
        },
      },
    );
  const leader = await openRig(server.url, { js: withoutLeader });
  const holder = await openRig(server.url);
  const session = holder.broker.openClient();
  await holder.broker.declareQueue(session, queueSpec("held"));
  const taker = await Taker.on(holder.broker, session, "held");
  await publish(holder.broker, "", "held", "message");
  await expect.poll(() => taker.deliveries.length).toBe(1);
  await holder.drop();
  // Its lease is three seconds, and recovery is repeated after three more.
  await new Promise((resolve) => setTimeout(resolve, 9_000));
  isLeaderless = false;
  const next = await Taker.on(leader.broker, leader.broker.openClient(), "held");
  await expect.poll(() => next.deliveries.length).toBe(1);
  await leader.close();
});

test("a new leader declares queues while it recovers others, and begins with those that are consumed", async () => {
  let goOn: () => void = () => undefined;
  const mayGoOn = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  const first = await openRig(server.url);
  const heir = await openRig(server.url, {
    js: (js) =>
      before(js, "consumerState", async ([queue]) => {
        if (String(queue).startsWith("busy")) await mayGoOn;
      }),
  });
  const client = first.broker.openClient();
  // As many as are recovered at once, and one more.
  const busy = Array.from({ length: 8 }, (_, n) => `busy${n}`);
  for (const name of [...busy, "next"]) {
    await first.broker.declareQueue(client, queueSpec(name));
    const holder = await Taker.on(first.broker, client, name);
    await publish(first.broker, "", name, "held");
    await expect.poll(() => holder.deliveries.length).toBe(1);
  }
  await first.drop();
  await publish(heir.broker, "", "next", "ready");
  const session = heir.broker.openClient();
  expect(await heir.broker.declareQueue(session, queueSpec("new"))).toMatchObject({ name: "new" });
  const textsOf = ({ deliveries }: Taker): string[] => deliveries.map(({ body }) => Buffer.from(body).toString());
  const next = await Taker.on(heir.broker, session, "next");
  await expect.poll(() => textsOf(next)).toEqual(["held", "ready"]);
  goOn();
  for (const name of busy) {
    const taker = await Taker.on(heir.broker, session, name);
    await expect.poll(() => textsOf(taker)).toEqual(["held"]);
  }
  await heir.close();
});
