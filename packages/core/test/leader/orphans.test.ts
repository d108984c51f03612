/**
 * What is looked for after an election's time, and deleted: consumers that NATS made for an earlier leader, and no
 * others.
 */

import { startNats } from "@amqp/harness/nats/server.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { expect, test } from "vitest";
import type { ConsumerState, JetStream } from "../../src/ports/jetstream.ts";
import { openRig } from "../rig.ts";

const READER = "reports";
const ORPHAN = "orphan";

test("a NATS client's consumer that has no leader then is left alone", async () => {
  const server = await startNats();
  let reads = 0;
  const { js, close } = await openRig(server.url, { js: (js) => leaderless(js, () => reads++) });
  const { consumers } = await jetstreamManager(await server.connect());
  await consumers.add("AMQP", { durable_name: READER, ack_policy: "explicit" });
  await js.createConsumer({ queue: ORPHAN, filters: ["amqp._.orphan"], revision: 1, queueId: 1 });
  await expect.poll(() => js.consumerState(ORPHAN)).toBeUndefined();
  expect(reads).toBeGreaterThan(0);
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  await expect(consumers.info("AMQP", READER)).resolves.toMatchObject({ name: READER });
  await close();
  await server.stop();
});

/** Lists the reader as one that does not answer, of which only the name is known. */
function leaderless(js: JetStream, read: () => void): JetStream {
  return new Proxy(js, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      if (name !== "queueConsumers") return member.bind(target);
      return async (): Promise<readonly ConsumerState[]> => {
        read();
        const known = await target.queueConsumers();
        const state = await target.consumerState(READER);
        return state === undefined ? known : [...known, { ...state, isLeaderless: true }];
      };
    },
  });
}
