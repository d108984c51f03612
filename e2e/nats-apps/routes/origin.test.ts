// A NATS service that passes on the headers of a message also copies its Amqp-Origin.
import { afterAll, beforeAll, expect, it } from "vitest";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { toHeaders } from "../../shovels/call-fixtures.ts";
import { openSite, type Site } from "./site.ts";

let site: Site;

beforeAll(async () => {
  site = await openSite("rabbitmq");
});
afterAll(releaseAll);

const publish = (subject: string, origin: string) =>
  site.nats.stream.publish(subject, "invoice", { headers: toHeaders({ "Amqp-Origin": origin }) });

it("an inlet routes by the subject's key", async () => {
  const channel = await site.open();
  await channel.assertExchange("invoices", "topic");
  await channel.assertQueue("created");
  await channel.bindQueue("created", "invoices", "invoice.created");
  await runCommand(["inlet", "set", "invoices-in", "--exchange", "invoices"], { NATS_URL: site.gateway.natsUrl });
  await publish("amqp.invoices-in.invoice.created", "amqp.orders.eu.paid");
  expect(await until(() => channel.get("created"))).toMatchObject({ fields: { routingKey: "invoice.created" } });
});

it.for(["amqp.orders.eu.paid", "amqp.@shop.orders.new"])(
  "a consumer and a dead letter get the subject's address despite the origin %s",
  async (origin) => {
    const channel = await site.open();
    await channel.assertExchange("plain", "direct");
    await channel.assertExchange("dead", "direct");
    await channel.assertQueue("work", { deadLetterExchange: "dead" });
    await channel.bindQueue("work", "plain", "new");
    await channel.assertQueue("failed");
    await channel.bindQueue("failed", "dead", "new");
    await publish("amqp.plain.new", origin);
    const message = await until(() => channel.get("work"));
    expect(message).toMatchObject({ fields: { exchange: "plain", routingKey: "new" } });
    channel.nackAll(false);
    expect(await until(() => channel.get("failed", { noAck: true }))).toMatchObject({ fields: { routingKey: "new" } });
  },
);
