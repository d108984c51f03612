// @azure/service-bus, unchanged, while its gateway stops in order, as in a rolling update.
import { expect, it } from "vitest";
import { startNats } from "../../harness/nats-server.ts";
import { connect, connectionString, startNamespace } from "./namespace.ts";

it("a message that is on its way when the gateway stops is stored, and its sender told so", async () => {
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
