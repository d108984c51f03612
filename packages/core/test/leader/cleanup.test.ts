/** What is done behind a client's back is done in the end, also where NATS refuses it at first. */
import { setTimeout as sleep } from "node:timers/promises";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ConsumerSpec, ConsumerState, JetStream } from "../../src/ports/jetstream.ts";
import { stored } from "../nats/stored.ts";
import { drain, exchangeSpec, openRig, publish, queueSpec } from "../rig.ts";

let server: NatsServer;
beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

test("a cursor whose narrowing failed is narrowed later", async () => {
  let failures = 0;
  const refusing = (js: JetStream): JetStream =>
    new Proxy(js, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        if (name !== "updateConsumer") return member.bind(target);
        return (spec: ConsumerSpec): unknown => {
          if (failures === 0) return member.call(target, spec);
          failures--;
          return Promise.reject(new Error("NATS refuses"));
        };
      },
    });
  const { broker, js, close } = await openRig(server.url, { js: refusing });
  const session = broker.openClient();
  const binding = { queue: "q", exchange: "x", key: "k", arguments: "" };
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  await broker.bind(session, [binding]);
  failures = 2;
  expect(await broker.unbind(session, binding)).toBeUndefined();
  await expect.poll(() => failures).toBe(0);
  const filters = async (): Promise<readonly string[] | undefined> => (await js.consumerState("q"))?.filters;
  await expect.poll(filters).toEqual(["amqp._.q"]);
  await publish(broker, "x", "k", "nobody's");
  expect(await drain(broker, session, "q")).toEqual([]);
  await expect.poll(() => stored(js)).toBe(0);
  await broker.deleteQueue(session, "q", { ifUnused: false, ifEmpty: false });
  await close();
});

// On a cluster a cursor's leader may have heard less of the log than was confirmed; in a tenant's tenant as anywhere.
test.each(["amqp", "amqp.@acme"])(
  "a filter is not narrowed past messages that NATS has not counted yet, below %s",
  async (root) => {
    let isBehind = false;
    const lagging = (js: JetStream): JetStream =>
      new Proxy(js, {
        get: (target, name) => {
          const member: unknown = Reflect.get(target, name, target);
          if (typeof member !== "function") return member;
          if (name !== "consumerState") return member.bind(target);
          return async (queue: string): Promise<ConsumerState | undefined> => {
            const state = await target.consumerState(queue);
            return state !== undefined && isBehind ? { ...state, pending: 0 } : state;
          };
        },
      });
    const { broker, close } = await openRig(server.url, { root, js: lagging });
    const session = broker.openClient();
    const binding = { queue: "late", exchange: "late", key: "k", arguments: "" };
    await broker.declareExchange(exchangeSpec("late", "topic"));
    await broker.declareQueue(session, queueSpec("late"));
    await broker.bind(session, [binding]);
    await publish(broker, "late", "k", "confirmed");
    isBehind = true;
    expect(await broker.unbind(session, binding)).toBeUndefined();
    // Chores look at once, and again after a quarter of a second.
    await sleep(600);
    isBehind = false;
    expect(await drain(broker, session, "late")).toEqual(["confirmed"]);
    await broker.deleteQueue(session, "late", { ifUnused: false, ifEmpty: false });
    await broker.deleteExchange("late", { ifUnused: false });
    await close();
  },
);

// On a cluster a deletion that NATS did not answer may be done after the queue was declared again.
test("a queue whose consumer was deleted behind its back can be bound, and gets what is published then", async () => {
  const { broker, js, close } = await openRig(server.url);
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("again", "topic"));
  await broker.declareQueue(session, queueSpec("again"));
  await js.deleteConsumer("again");
  const binding = { queue: "again", exchange: "again", key: "k", arguments: "" };
  expect(await broker.bind(session, [binding])).toEqual({ done: 1 });
  await publish(broker, "again", "k", "by its binding");
  await publish(broker, "", "again", "by its name");
  expect(await drain(broker, session, "again")).toEqual(["by its binding", "by its name"]);
  await close();
});
