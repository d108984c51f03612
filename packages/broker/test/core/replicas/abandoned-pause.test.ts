import { openBucket } from "@amqp/topology";
import { expect, onTestFinished, test, vi } from "vitest";
import { NatsServer } from "../../../../topology/test/nats-server.ts";
import { NatsRpc } from "../../../src/nats/peers/rpc.ts";
import { drain, openRig, publish, queueSpec } from "../rig.ts";

test("a queue that a leader paused for a recovery resumes when that replica is gone", async () => {
  const server = await NatsServer.start();
  onTestFinished(() => server.stop());
  const { broker, close } = await openRig(server.url);
  onTestFinished(close);
  const client = broker.openClient();
  await broker.declareQueue(client, queueSpec("q"));
  await drain(broker, client, "q");
  await publish(broker, "", "q", "waiting");
  const connection = await server.connect();
  const bucket = await openBucket(connection);
  const { replica } = JSON.parse(Buffer.from((await bucket.read("leader")).value ?? []).toString());
  const lease = await bucket.create("r.former", Buffer.from('{"replica":"former","format":2}'));
  await broker.sync();
  const timers = vi.spyOn(globalThis, "setTimeout");
  await new NatsRpc(connection, "amqp").call(replica, "pause", { queue: "q", id: "former" }, 60_000);
  // The pause's own timeout would end it too.
  const timeout = timers.mock.results[timers.mock.calls.findIndex(([, delay]) => delay === 15_000)];
  timers.mockRestore();
  expect(timeout).toBeDefined();
  clearTimeout(timeout?.value);
  await bucket.remove("r.former", Number(lease));
  expect(await drain(broker, client, "q")).toEqual(["waiting"]);
});
