/**
 * Every change of a queue's cursor asks for its permission when it leaves: a leader that stood still, or waited for its
 * connection, while another one took over changes nothing of what that one did.
 */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NotLeading } from "../../src/gateways/leader-election.ts";
import type { JetStream } from "../../src/ports/jetstream.ts";
import { exchangeSpec, openRig, publish, queueSpec } from "../rig.ts";

let server: NatsServer;

beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

test("a leader asks to lead in each change of a cursor", async () => {
  const asked = new Map<string, unknown[]>();
  const rig = await openRig(server.url, { js: (js) => watched(js, asked) });
  const { broker } = rig;
  const session = broker.openClient();
  const at = { queue: "q", exchange: "x", key: "k", arguments: "" };
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  await broker.bind(session, [at]);
  await publish(broker, "x", "k", "one");
  await broker.unbind(session, at);
  await broker.deleteQueue(session, "q", { ifUnused: false, ifEmpty: false });
  expect([...asked.keys()].sort()).toEqual(["createConsumer", "deleteConsumer", "updateConsumer"]);
  const permits = [...asked.values()].flat();
  for (const permit of permits) expect(permit).not.toThrow();
  await rig.close();
  for (const permit of permits) expect(permit).toThrow(NotLeading);
});

test("nothing is written of the topology while NATS is away: what the client holds would leave when it is back", async () => {
  const js = await startNats();
  const rig = await openRig(js.url);
  const session = rig.broker.openClient();
  await rig.broker.declareQueue(session, queueSpec("before"));
  await js.kill();
  await expect.poll(() => rig.js.isConnected).toBe(false);
  const declaring = rig.broker.declareQueue(session, queueSpec("late")).catch((error: unknown) => error);
  await new Promise((resolve) => setTimeout(resolve, 500));
  // As a leader that ends before NATS is back.
  await rig.drop();
  await declaring;
  await js.restart();
  const next = await openRig(js.url);
  expect(await next.broker.checkQueue(next.broker.openClient(), "late")).toMatchObject({ name: "no-queue" });
  await next.close();
  await js.stop();
});

/** Notes the permit of each change that passes. */
function watched(js: JetStream, asked: Map<string, unknown[]>): JetStream {
  return new Proxy(js, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      if (!/^(create|update|delete)Consumer$/.test(String(name))) return member.bind(target);
      return (first: unknown, second: unknown): unknown => {
        asked.set(String(name), [...(asked.get(String(name)) ?? []), second]);
        return member.call(target, first, second) as unknown;
      };
    },
  });
}
