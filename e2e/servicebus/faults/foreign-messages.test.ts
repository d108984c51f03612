// The Service Bus stream under other NATS clients' messages, and after nats-server has rebuilt its index.
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { openBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";

const MALFORMED = ["hello", "", "null", "[]", '{"error":null}', '{"from":1}', '{"path":"work"}'];

it("malformed announcements, replies and records neither stop a gateway nor prevent its start", async () => {
  const { url } = await startNats();
  const env = { NATS_URL: url, AMQP_SERVICEBUS: "1" };
  const first = await bootGateway({ env });
  const nats = await connectNats({ servers: url });
  for (const subject of ["amqp-sb-changed", "$JS.API.STREAM.MSG.DELETE.AMQP_SB"]) {
    nats.subscribe(subject, {
      callback: (_, request) => {
        for (const text of MALFORMED) request.respond(text);
      },
    });
  }
  await nats.flush();
  await new ServiceBusAdministrationClient(connectionString(first.port)).createQueue("work");
  const fields = ['"holders":1', '"lock":{}', '"says":"idle","path":1', '"says":"changed","path":{}', '"says":"gone"'];
  for (const text of [...MALFORMED, ...fields.map((field) => `{"from":"x",${field}}`)]) {
    for (const subject of ["amqp-sb-changed", "amqp-sb.$entity.work", "amqp-sb.$entity.=", "amqp-sb.work.m.other"])
      nats.publish(subject, text);
  }
  await nats.flush();
  for (const { port } of [first, await bootGateway({ env })]) {
    const client = connect(connectionString(port));
    await client.createSender("work").sendMessages({ body: port });
    const receiver = client.createReceiver("work", { receiveMode: "receiveAndDelete" });
    expect(await receiver.receiveMessages(1)).toMatchObject([{ body: port }]);
  }
  expect(first.lines.map(({ msg }) => msg)).toContain("a message between gateways was ignored");
  await nats.close();
});

it("deleted entities, rules, messages and replaced session state stay deleted when NATS rebuilds its index", async () => {
  const server = await startNats();
  const { administration, connection, close } = await openBusGateway(server.url);
  const client = connect(connection);
  const fillBlock = async (): Promise<void> => {
    for (let n = 0; n < 10; n++) await client.createSender("filler").sendMessages({ body: Buffer.alloc(900_000) });
  };
  for (const name of ["filler", "gone"]) await administration.create("queue", name, {});
  await administration.update("gone", { MaxDeliveryCount: "3" });
  await administration.create("queue", "carts", { RequiresSession: "true" });
  await administration.create("topic", "news", {});
  await administration.create("subscription", "news/Subscriptions/all", {});
  const sender = client.createSender("carts");
  await sender.sendMessages({ sessionId: "a", body: 1 });
  const scheduled = await sender.scheduleMessages({ sessionId: "a", body: 2 }, new Date(Date.now() + 3_600_000));
  const session = await client.acceptSession("carts", "a");
  for (const state of ["first", "second"]) await session.setSessionState(state);
  for (const message of await session.receiveMessages(1)) await session.abandonMessage(message);
  await fillBlock();
  for (const message of await session.receiveMessages(1)) await session.completeMessage(message);
  await sender.cancelScheduledMessages(scheduled);
  await session.close();
  await administration.delete("gone");
  await administration.deleteRule("news/Subscriptions/all", "$Default");
  await fillBlock();
  await client.close();
  await close();

  await server.kill();
  for (const index of globSync("**/AMQP_SB/msgs/index.db", { cwd: server.storeDir }))
    rmSync(join(server.storeDir, index));
  await server.restart();
  const nats = await connectNats({ servers: server.url });
  const info = await nats.request("$JS.API.STREAM.INFO.AMQP_SB", '{"subjects_filter":">"}', { timeout: 30_000 });
  await nats.close();
  expect(info.json<{ state: { subjects: object } }>().state.subjects).toEqual({
    ...Object.fromEntries(["filler", "carts", "news", "news$all"].map((name) => [`amqp-sb.$entity.${name}`, 1])),
    "amqp-sb.filler.m.active": 20,
    "amqp-sb.carts.state._YQ": 1,
  });
});
