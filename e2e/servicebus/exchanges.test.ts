// A topic takes what AMQP 0-9-1 publishes to the exchange of its name, on any gateway, and gives it to subscriptions by
// their rules.
import { DEATH_RESERVE_BYTES } from "@amqp/core/ports";
import type { ServiceBusReceivedMessage, ServiceBusReceiverOptions } from "@azure/service-bus";
import { type ConfirmChannel, connect as dial, type Options } from "amqplib";
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type NatsServer, startNats } from "../harness/nats/server.ts";
import { PATIENCE } from "../harness/patience.ts";
import { type BusGateway, openBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

let nats: NatsServer;
let one: BusGateway;
let other: BusGateway;

beforeAll(async () => {
  nats = await startNats();
});
beforeEach(async () => {
  [one, other] = [await openBusGateway(nats.url), await openBusGateway(nats.url)];
});

async function open({ port }: Pick<BusGateway, "port">): Promise<ConfirmChannel> {
  const connection = await dial(`amqp://127.0.0.1:${port}`);
  connection.on("error", () => undefined);
  onTestFinished(() => connection.close().catch(() => undefined));
  return await connection.createConfirmChannel();
}

async function received(
  { connection }: BusGateway,
  topic: string,
  subscription: string,
  count: number,
  options: ServiceBusReceiverOptions = {},
): Promise<readonly ServiceBusReceivedMessage[]> {
  const mode = { receiveMode: "receiveAndDelete", ...options } as const;
  const receiver = connect(connection).createReceiver(topic, subscription, mode);
  const messages: ServiceBusReceivedMessage[] = [];
  while (messages.length < count) messages.push(...(await receiver.receiveMessages(count - messages.length)));
  return messages;
}

it("goes through the rules of the topic, with the routing key as its label", async () => {
  const { administration } = one;
  await administration.create("topic", "orders", {});
  const filter = "sys.Label LIKE 'eu.%' AND amount > 100";
  await administration.create("subscription", "orders/Subscriptions/large", {}, { name: "r", filter, createdAt: 0 });
  const channel = await open(other);
  await channel.assertExchange("orders", "topic");
  // The exchange has just been made: no message is lost.
  for (const [key, amount] of [
    ["us.paid", 500],
    ["eu.paid", 5],
    ["eu.paid", 500],
  ] as const) {
    channel.publish("orders", key, Buffer.from(`${key} ${amount}`), { headers: { amount }, messageId: `${amount}` });
  }
  await channel.waitForConfirms();
  const [message] = await received(one, "orders", "large", 1);
  expect(message).toMatchObject({ subject: "eu.paid", messageId: "500", applicationProperties: { amount: 500 } });
  expect(Buffer.from(message?.body as Uint8Array).toString()).toBe("eu.paid 500");
  expect(await administration.counts("orders/Subscriptions/large")).toMatchObject({ active: 0 });
});

it("arrives once, even if its gateway ends, and otherwise in order", async () => {
  const channel = await open(other);
  await channel.assertExchange("events", "fanout");
  const { administration } = other;
  await administration.create("topic", "events", {});
  await administration.create("subscription", "events/Subscriptions/all", {});
  const numbers = Array.from({ length: 300 }, (_, index) => index);
  const publish = async (some: readonly number[]): Promise<void> => {
    for (const number of some) channel.publish("events", "", Buffer.from(String(number)));
    await channel.waitForConfirms();
  };
  const active = async (): Promise<number> => (await administration.counts("events/Subscriptions/all")).active;
  const bodies = async (): Promise<readonly number[]> => {
    const receiver = connect(other.connection).createReceiver("events", "all");
    return (await receiver.peekMessages(1_000)).map(({ body }) => body as number);
  };
  await publish(numbers);
  await expect.poll(active, { timeout: PATIENCE }).toBe(numbers.length);
  expect(await bodies()).toEqual(numbers);

  const more = numbers.map((number) => number + numbers.length);
  await publish(more);
  await one.close();
  await expect.poll(active, { timeout: PATIENCE }).toBe(2 * numbers.length);
  expect((await bodies()).toSorted((first, second) => first - second)).toEqual([...numbers, ...more]);
});

describe("a confirmed message", () => {
  const action = { name: "r", filter: "1=1", action: "SET sys.TimeToLive = ttl", createdAt: 0 };

  it("reaches each subscription, or is dead-lettered there", async () => {
    const { administration } = one;
    await administration.create("topic", "kept", {});
    await administration.create("subscription", "kept/Subscriptions/all", {});
    await administration.create("subscription", "kept/Subscriptions/changed", {}, action);
    const dropped = { DeadLetteringOnFilterEvaluationExceptions: "false" };
    await administration.create("subscription", "kept/Subscriptions/dropped", dropped, action);
    await administration.create("subscription", "kept/Subscriptions/grouped", { RequiresSession: "true" });
    const channel = await open(one);
    await channel.assertExchange("kept", "topic");
    const publish = (text: string, options: Options.Publish): unknown =>
      channel.publish("kept", "k", Buffer.from(text), options);
    publish("group", { appId: "g".repeat(129), headers: { ttl: "1:0:0" } });
    publish("ttl", { appId: "g", headers: { ttl: -1 } });
    await channel.waitForConfirms();
    const client = await Transactor.connect(one.port);
    // Its application properties are none.
    const malformed = Buffer.from("005374c10302ff01005375a00178", "hex");
    expect(await client.sendOctets(await client.sender("/exchanges/kept/k"), malformed)).toEqual({ type: "accepted" });
    client.destroy();
    const bodies = (await received(one, "kept", "all", 3)).map(({ body }) => String(body));
    expect(bodies).toEqual(["group", "ttl", expect.stringMatching(/x$/)]);
    const letter = async (subscription: string): Promise<unknown> =>
      (await received(one, "kept", subscription, 1, { subQueueType: "deadLetter" }))[0];
    expect(await letter("changed")).toMatchObject({ deadLetterReason: "RuleActionException" });
    expect(await letter("grouped")).toMatchObject({ deadLetterReason: "Session ID is too long" });
    expect(await administration.counts("kept/Subscriptions/dropped")).toMatchObject({ active: 2, deadLetter: 0 });
  });

  it("arrives at the largest size that an exchange accepts", async () => {
    const [exchange, key] = ["x".repeat(128), "k".repeat(250)];
    await one.administration.create("topic", exchange, {});
    await one.administration.create("subscription", `${exchange}/Subscriptions/all`, {});
    const channel = await open(one);
    await channel.assertExchange(exchange, "topic");
    channel.publish(exchange, key, Buffer.alloc(1024 * 1024 - 1_200 - DEATH_RESERVE_BYTES));
    await channel.waitForConfirms();
    expect((await received(one, exchange, "all", 1))[0]).toMatchObject({ subject: key });
  });

  it("arrives even if its copies exceed one batch", async () => {
    const Action = { SqlExpression: "SET mark = 1" };
    const Rules = Array.from({ length: 1_000 }, (_, index) => ({
      Name: `r${index}`,
      Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "1=1" }, Action },
    }));
    const topics = [{ Name: "many", Subscriptions: [{ Name: "all", Rules }] }];
    const { administration, connection, port } = await openBusGateway(nats.url, [], topics);
    const channel = await open({ port });
    await channel.assertExchange("many", "fanout");
    channel.publish("many", "", Buffer.from("x"));
    await channel.waitForConfirms();
    await connect(connection).createSender("many").scheduleMessages({ body: "y" }, new Date());
    const active = async (): Promise<number> => (await administration.counts("many/Subscriptions/all")).active;
    await expect.poll(active, { timeout: PATIENCE }).toBe(2_000);
  });
});

it("is reported in the log if the exchange is a direct one", async () => {
  const channel = await open(one);
  await channel.assertExchange("commands", "direct");
  await one.administration.create("topic", "commands", {});
  expect(one.lines.join("\n")).toContain("declare it as topic or fanout");
});
