/** A durable consumer of a NATS client is no queue, and is not deleted to make one. */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openRig, queueSpec } from "../rig.ts";

const NAME = "reports";
let server: NatsServer;
beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

test("a queue of such a name is refused", async () => {
  const { broker, close } = await openRig(server.url);
  const { consumers } = await jetstreamManager(await server.connect());
  await consumers.add("AMQP", { durable_name: NAME, ack_policy: "explicit" });
  const session = broker.openClient();
  expect(await broker.declareQueue(session, queueSpec(NAME))).toMatchObject({ name: "native-consumer" });
  expect(await broker.checkQueue(session, NAME)).toMatchObject({ name: "no-queue" });
  await expect(consumers.info("AMQP", NAME)).resolves.toMatchObject({ name: NAME });
  await close();
});
