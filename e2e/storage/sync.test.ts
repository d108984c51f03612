// AMQP_SYNC=always reaches the embedded server, and makes every process store waiting publishes together.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { openNats } from "../harness/nats/client.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";

const TEXTS = Array.from({ length: 200 }, (_, i) => `${i}`);

it("groups the publishes of workers in their order, those of Service Bus too", async () => {
  const env = { AMQP_SYNC: "always", AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]) };
  const gateway = await startGateway({ env, args: ["--workers", "2"] });
  expect(readFileSync(join(gateway.dataDir, "nats-server.conf"), "utf8")).toContain('sync_interval: "always"');
  const natsClient = await openNats(gateway.natsUrl);
  const batched = new Set<string | undefined>();
  for (const subject of ["amqp.>", "amqp-sb.jobs.>"]) {
    natsClient.nats.subscribe(subject, {
      callback: (_, { headers }) => void (headers?.has("Nats-Batch-Id") && batched.add(subject)),
    });
  }
  await natsClient.nats.flush();

  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("orders");
  for (const text of TEXTS) channel.sendToQueue("orders", Buffer.from(text));
  await channel.waitForConfirms();
  expect(await drain(channel, "orders")).toEqual(TEXTS);

  const client = connect(connectionString(gateway.port));
  const sender = client.createSender("jobs");
  await sender.sendMessages({ body: "first" });
  await Promise.all(TEXTS.map((body) => sender.sendMessages({ body })));
  expect((await client.createReceiver("jobs").peekMessages(250)).map(({ body }) => body)).toEqual(["first", ...TEXTS]);
  await expect.poll(() => batched.size).toBe(2);
  await client.close();
  await natsClient.close();
  await gateway.stop();
});
