// @azure/service-bus, unchanged, while its gateway stops in order, as in a rolling update.
import { expect, it } from "vitest";
import { startNats } from "../../harness/nats/server.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { needs } from "../../harness/platform.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

it("a message that is on its way when the gateway stops is stored, and its sender told so", async () => {
  needs("POSIX signals");
  const nats = await startNats();
  const { port, stop } = await startNamespace([{ Name: "orders" }], { env: { NATS_URL: nats.url } });
  const client = connect(connectionString(port));
  const sender = client.createSender("orders");
  await sender.sendMessages({ body: "before" });
  process.kill(nats.pid, "SIGSTOP");
  const sent = sender.sendMessages({ body: "on its way" });
  // A link of the same connection is opened after the message was read.
  await client.createSender("orders").createMessageBatch();
  const stopped = stop();
  process.kill(nats.pid, "SIGCONT");
  await expect(sent).resolves.toBeUndefined();
  await stopped;
});

it("abandoned and locked messages do not wait for their locks to end after the embedded server has restarted", async () => {
  const dataDir = temporaryFolder("amqp-returned");
  const queues = [{ Name: "orders", Properties: { LockDuration: "PT5M" } }];
  const first = await startNamespace(queues, { dataDir });
  const client = connect(connectionString(first.port));
  await client.createSender("orders").sendMessages([{ body: "abandoned" }, { body: "locked" }]);
  const before = client.createReceiver("orders");
  const [abandoned] = [await receiveOne(before), await receiveOne(before)];
  await before.abandonMessage(abandoned);
  await client.close();
  await first.stop();
  const after = connect(connectionString((await startNamespace(queues, { dataDir })).port)).createReceiver("orders");
  expect([(await receiveOne(after)).body, (await receiveOne(after)).body].sort()).toEqual(["abandoned", "locked"]);
});
