// A replica that regains its lease subscribes again under the queue's mutex, and the queue's owner answers only after that.
import { expect, onTestFinished, test } from "vitest";
import { startNats } from "../../../../../e2e/harness/nats-server.ts";
import type { JetStream } from "../../../src/core/ports/jetstream.ts";
import { openRig, queueSpec } from "../rig.ts";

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
