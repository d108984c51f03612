// NATS allows a stream 50 open atomic batches, and gives one up after ten seconds. Every kind of atomic write waits for
// its turn.

import { headers } from "@nats-io/nats-core";
import { connect as connectNats } from "@nats-io/transport-node";
import { connect as connectAmqp } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { startNats } from "../../harness/nats/server.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

it("a Service Bus batch and an AMQP 1.0 commit wait while other clients' batches are open", async () => {
  const { url } = await startNats();
  const { port } = await startNamespace([{ Name: "orders" }], { env: { NATS_URL: url } });
  const [nats, amqp, client] = [
    await connectNats({ servers: url }),
    await connectAmqp(`amqp://127.0.0.1:${port}`),
    await Transactor.connect(port),
  ];
  onTestFinished(async () => void (await Promise.all([nats.close(), amqp.close(), client.destroy()])));
  const channel = await amqp.createChannel();
  await channel.assertQueue("jobs");
  const serviceBus = connect(connectionString(port));
  const sender = serviceBus.createSender("orders");
  await sender.createMessageBatch();
  const [link, transaction] = [await client.sender("/queues/jobs"), await client.declare()];
  for (const text of "ab") await client.send(link, text, transaction);

  for (const subject of ["amqp._.nowhere", "amqp-sb.nowhere"])
    for (let batch = 0; batch < 50; batch++) {
      const block = headers();
      block.set("Nats-Batch-Id", `open-${batch}`);
      block.set("Nats-Batch-Sequence", "1");
      expect((await nats.request(subject, "", { headers: block, timeout: PATIENCE })).string()).toBe("");
    }
  const [commit] = await Promise.all([
    client.discharge(transaction),
    sender.sendMessages([{ body: "a" }, { body: "b" }]),
  ]);

  expect(commit).toMatchObject({ type: "accepted" });
  expect((await channel.checkQueue("jobs")).messageCount).toBe(2);
  expect((await serviceBus.createReceiver("orders").peekMessages(9)).map(({ body }) => body)).toEqual(["a", "b"]);
});
