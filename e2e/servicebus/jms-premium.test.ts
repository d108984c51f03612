// Selectors on queues, and commits into deleted entities, with the frames of Microsoft's JMS library on two gateways.
import { once } from "node:events";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import type { Connection, TargetTerminusOptions } from "rhea";
import { beforeAll, expect, it } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { until } from "../harness/patience.ts";
import { consumerOf } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { type BusGateway, openBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect, putToken } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

let url: string;
beforeAll(async () => {
  ({ url } = await startNats());
});

function connectJms({ port }: BusGateway): Promise<Connection> {
  const properties = { "com.microsoft:is-client-provider": true };
  return connectTo(port, { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE", properties });
}

it("competing selectors get each of their messages once, and leave the others uncounted", async () => {
  const gateways = [await openBusGateway(url), await openBusGateway(url)] as const;
  const [one, other] = [await connectJms(gateways[0]), await connectJms(gateways[1])];
  const select = (connection: Connection, selector?: string) =>
    openReceiver(connection, { ...consumerOf("mixed", "queue", selector), credit_window: 10 });
  await expect(select(one, "kind =")).rejects.toMatchObject({ condition: "amqp:invalid-field" });
  const links = [await select(one, "kind = 0"), await select(other, "kind = 0"), await select(other, "kind = 1")];
  const numbers = Array.from({ length: 120 }, (_, n) => n);
  await connect(gateways[0].connection)
    .createSender("mixed")
    .sendMessages(numbers.map((n) => ({ body: `${n}`, bodyType: "value", applicationProperties: { kind: n % 3 } })));
  await until(async () => (await gateways[0].administration.counts("mixed")).active === 40);
  const rest = await select(one);
  await until(() => rest.texts.length === 40);
  for (const [kind, group] of [links.slice(0, 2), links.slice(2), [rest]].entries()) {
    const received = group.flatMap(({ texts }) => texts.map(Number)).sort((a, b) => a - b);
    expect(received).toEqual(numbers.filter((n) => n % 3 === kind));
  }
  expect(rest.messages.filter(({ delivery_count: count }) => count)).toEqual([]);
});

it("a commit stores nothing for an entity that was deleted since the send", async () => {
  const gateway = await openBusGateway(url);
  const { administration, port } = gateway;
  const keeper = (await connectJms(gateway)).open_sender({
    target: { dynamic: true, capabilities: ["temporary-queue"] } as TargetTerminusOptions,
  });
  await once(keeper, "sender_open");
  await administration.create("queue", "gone", {});
  await administration.create("topic", "news", {});
  for (const name of ["kept", "gone"]) await administration.create("subscription", `news/Subscriptions/${name}`, {});
  const client = await Transactor.connect(port, putToken(port));
  const [reply, order] = [await client.declare(), await client.declare()];
  for (const address of [keeper.target.address, "news"]) await client.send(await client.sender(address), "a", reply);
  for (const address of ["gone", "news"]) await client.send(await client.sender(address), "b", order);
  keeper.close();
  await once(keeper, "sender_close");
  for (const path of ["gone", "news/Subscriptions/gone"]) await administration.delete(path);
  expect(await client.discharge(reply)).toEqual({ type: "accepted" });
  expect(await client.discharge(order)).toMatchObject({
    error: { description: expect.stringContaining("'gone' could not be found") },
  });
  client.destroy();
  const nats = await connectNats({ servers: url });
  const { state } = await (await jetstreamManager(nats)).streams.info("AMQP_SB", { subjects_filter: "amqp-sb.*.m.>" });
  await nats.close();
  expect(Object.entries(state.subjects ?? {}).filter(([subject]) => !subject.includes("mixed"))).toEqual([
    ["amqp-sb.news$kept.m.active", 1],
  ]);
});
