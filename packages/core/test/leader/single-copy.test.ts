/**
 * Queues whose consumer is in the memory of one NATS server. One real server plays
 * one of several here; e2e/cluster kills real ones.
 */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { ConsumerSpec, JetStream } from "../../src/ports/jetstream.ts";
import { openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";
import { eventually } from "../whole.ts";

let server: NatsServer;
let rig: Rig;
/** What the server that keeps a consumer in memory says of itself; nothing where it is undefined. */
let run: string | undefined;
let single: string[];

beforeAll(async () => {
  server = await startNats();
});
afterEach(() => rig.close());
afterAll(() => server.stop());

/** NATS as if several servers kept the stream. */
function several(js: JetStream): JetStream {
  return new Proxy(js, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (name === "askServers")
        return (heard: Parameters<JetStream["askServers"]>[0]) => run && heard({ name: "n1", id: run });
      if (name === "createConsumer")
        return async (spec: ConsumerSpec, ...more: never[]) => {
          const made = await target.createConsumer(spec, ...more);
          if (spec.isInMemory !== true) return made;
          single.push(spec.queue);
          return { ...made, server: "n1" };
        };
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

async function open(present: string | undefined): Promise<void> {
  run = present;
  single = [];
  rig = await openRig(server.url, { js: several });
}

describe("of several servers", () => {
  test("one alone keeps what is exclusive or not durable", async () => {
    await open("A");
    const session = rig.broker.openClient();
    const kinds = {
      exclusive: { exclusive: true },
      transient: { durable: false },
      reply: { durable: false, exclusive: true, autoDelete: true },
      lasting: {},
      shared: { autoDelete: true },
    };
    for (const [name, more] of Object.entries(kinds)) await rig.broker.declareQueue(session, queueSpec(name, more));
    expect(single).toEqual(["exclusive", "transient", "reply"]);
  });

  test("after its restart, its consumers are rebuilt and their subscribers stay", async () => {
    await open("A");
    const session = rig.broker.openClient();
    for (const [name, durable] of [
      ["short", false],
      ["long", true],
    ] as const)
      await rig.broker.declareQueue(session, queueSpec(name, { durable }));
    const takers = [await Taker.on(rig.broker, session, "short"), await Taker.on(rig.broker, session, "long")];
    run = "B";
    await eventually(expect, async () => single, ["short", "short"]);
    for (const name of ["short", "long"]) await publish(rig.broker, "", name, "after");
    await eventually(expect, async () => takers.map(({ deliveries }) => deliveries.length), [1, 1]);
    expect(takers.map(({ cancels }) => cancels)).toEqual([0, 0]);
  });

  test("all keep every queue where one does not say that it runs", async () => {
    await open(undefined);
    const session = rig.broker.openClient();
    for (const name of ["first", "second"]) {
      await rig.broker.declareQueue(session, queueSpec(name, { exclusive: true }));
      await publish(rig.broker, "", name, "in it");
      expect(await rig.broker.checkQueue(session, name)).toMatchObject({ messages: 1 });
    }
    // It was tried once.
    expect(single).toEqual(["first"]);
  });
});
