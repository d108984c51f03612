// A gateway that regains its lease subscribes again under the queue's mutex, and the queue's owner answers only after
// that.

import { startNats } from "@amqp/harness/nats/server.ts";
import { expect, onTestFinished, test, vi } from "vitest";
import type { JetStream } from "../../src/ports/jetstream.ts";
import { openRig, publish, queueSpec } from "../rig.ts";

test("a deletion does not hold the queue's mutex while it waits for the owner's count", async () => {
  const server = await startNats();
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let isSlow = false;
  const slowCount = (js: JetStream): JetStream =>
    new Proxy(js, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (name !== "lastSequence" || !isSlow) return typeof member === "function" ? member.bind(target) : member;
        isSlow = false;
        reached.resolve();
        return () => released.promise.then(() => target.lastSequence());
      },
    });
  const rig = await openRig(server.url, { js: slowCount });
  onTestFinished(async () => {
    released.resolve();
    await rig.close();
    await server.stop();
  });
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareQueue(session, queueSpec("q"));
  await broker.checkQueue(session, "q");
  isSlow = true;
  const deletion = broker.deleteQueue(session, "q", { ifUnused: false, ifEmpty: true });
  await reached.promise;
  const binding = { queue: "q", exchange: "amq.direct", key: "key", arguments: "" };
  expect(await broker.bind(session, [binding])).toMatchObject({ done: 1 });
  released.resolve();
  expect(await deletion).toEqual({ messages: 0 });
});

test("a deletion counts a queue that nobody has read, and needs an owner only if it has messages", async () => {
  const server = await startNats();
  const rig = await openRig(server.url);
  onTestFinished(async () => {
    await rig.close();
    await server.stop();
  });
  const { broker, js } = rig;
  const session = broker.openClient();
  const queues = ["direct", "bound", "bound-later", "empty"];
  const bind = (queue: string) => broker.bind(session, [{ queue, exchange: "amq.direct", key: "key", arguments: "" }]);
  for (const name of queues) await broker.declareQueue(session, queueSpec(name));
  await bind("bound");
  await publish(broker, "", "direct", "a");
  await publish(broker, "amq.direct", "key", "b");
  await bind("bound-later");
  const reads = vi.spyOn(js, "consumerState");
  const counts = [];
  for (const name of queues) counts.push(await broker.deleteQueue(session, name, { ifUnused: false, ifEmpty: false }));
  expect(counts).toEqual([1, 1, 0, 0].map((messages) => ({ messages })));
  expect(reads.mock.calls.map(([name]) => name)).not.toContain("empty");
});
