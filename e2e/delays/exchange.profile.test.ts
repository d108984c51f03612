import type { Message } from "amqplib";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { readStream } from "../harness/amqplib/read-stream.ts";
import { declareDelayed, publishDelayed, retryAt, transactor } from "../harness/delays.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const DELAY_MS = 1_000;

async function collect(queue: string) {
  const received: (Message & { readonly at: number })[] = [];
  await (await open()).consume(queue, (message) => message && received.push({ ...message, at: Date.now() }), {
    noAck: true,
  });
  return { received, bodies: () => received.map(({ content }) => `${content}`) };
}

it("holds each message back for its own delay, and routes it by the bindings of that moment", async () => {
  const channel = await open(1);
  const returned: unknown[] = [];
  channel.on("return", (message) => returned.push(message));
  await declareDelayed(channel, "later", "topic");
  await channel.assertQueue("due");
  await channel.assertQueue("due-log", { arguments: { "x-queue-type": "stream" } });
  const [{ received, bodies }, log] = [await collect("due"), await readStream(await open(), "due-log")];
  const start = Date.now();
  await publishDelayed(channel, "later", "last", 3 * DELAY_MS);
  for (const queue of ["due", "due-log"]) await channel.bindQueue(queue, "later", "*");
  for (const body of ["a", "b", "c"]) await publishDelayed(channel, "later", body, `${DELAY_MS}`);
  for (const delay of [0, -5, "soon"]) await publishDelayed(channel, "later", "now", delay);
  await publishDelayed(channel, "later", "never", 2 ** 40);
  await until(() => received.length >= 7 && log.messages.length >= 7);
  expect(bodies().filter((body) => body !== "now")).toEqual(["a", "b", "c", "last"]);
  for (const { at, properties, fields: address } of received.filter(({ content }) => `${content}` !== "now")) {
    expect(properties.headers?.["x-delay"]).toBeLessThanOrEqual(-DELAY_MS);
    expect(at - start).toBeGreaterThanOrEqual(-properties.headers?.["x-delay"]);
    expect(address).toMatchObject({ exchange: "later", routingKey: "k" });
  }
  expect(returned).toEqual([]);
});

it("delays a message that arrives through an exchange binding, or as a dead letter", async () => {
  const channel = await open();
  await declareDelayed(channel, "inner", "fanout");
  await channel.assertExchange("outer", "fanout");
  await channel.bindExchange("inner", "outer", "");
  await channel.assertQueue("behind");
  await channel.assertQueue("beside", { deadLetterExchange: "inner" });
  await channel.bindQueue("behind", "inner", "");
  await channel.bindQueue("beside", "outer", "");
  const { received } = await collect("behind");
  const start = Date.now();
  await publishDelayed(channel, "outer", "m", DELAY_MS);
  channel.reject(await until(() => channel.get("beside")), false);
  await until(() => received.length >= 2);
  expect(received.map(({ fields: { exchange } }) => exchange)).toEqual(["outer", "inner"]);
  expect(received[0]?.at).toBeGreaterThanOrEqual(start + DELAY_MS);
  expect(await drain(channel, "beside")).toEqual([]);
});

it("keeps a due message until a full queue has room, without holding up the others", async () => {
  const channel = await open();
  await declareDelayed(channel, "crowded", "fanout");
  await channel.assertQueue("narrow", { maxLength: 1, arguments: { "x-overflow": "reject-publish" } });
  await channel.assertQueue("wide");
  for (const queue of ["narrow", "wide"]) await channel.bindQueue(queue, "crowded", "");
  const { bodies } = await collect("wide");
  for (const [n, body] of ["a", "b"].entries()) await publishDelayed(channel, "crowded", body, 1 + n * DELAY_MS);
  await expect.poll(bodies).toEqual(["a", "b"]);
  for (const body of ["a", "b"])
    expect(`${(await until(() => channel.get("narrow", { noAck: true }))).content}`).toBe(body);
  await publishDelayed(channel, "crowded", "c", 1);
  await expect.poll(bodies).toEqual(["a", "b", "c"]);
});

it("delays a dead letter once, however often a full queue beside the delayed exchange rejects it", async () => {
  const channel = await open();
  await channel.assertExchange("fork", "fanout");
  await declareDelayed(channel, "fork-later", "fanout");
  await channel.bindExchange("fork-later", "fork", "");
  const rejecting = { "x-overflow": "reject-publish" };
  await channel.assertQueue("fork-full", { maxLength: 1, arguments: rejecting });
  await channel.assertQueue("fork-behind");
  await channel.assertQueue("fork-source", {
    deadLetterExchange: "fork",
    arguments: { ...rejecting, "x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once" },
  });
  await channel.bindQueue("fork-full", "fork", "");
  await channel.bindQueue("fork-behind", "fork-later", "");
  const { bodies } = await collect("fork-behind");
  channel.sendToQueue("fork-full", Buffer.from("filler"));
  channel.sendToQueue("fork-source", Buffer.from("m"), { headers: { "x-delay": 1 } });
  await channel.waitForConfirms();
  channel.reject(await until(() => channel.get("fork-source")), false);
  await until(() => bodies().length > 0);
  for (const body of ["filler", "m"])
    expect(`${(await until(() => channel.get("fork-full", { noAck: true }))).content}`).toBe(body);
  await publishDelayed(channel, "fork-later", "end", DELAY_MS);
  await until(() => bodies().includes("end"));
  expect(bodies()).toEqual(["m", "end"]);
});

it("validates, compares, exports and imports a delayed exchange", async () => {
  await http().ask("PUT", "vhosts/copy", {});
  await expect((await open()).assertExchange("x", "x-delayed-message")).rejects.toThrow(/406.*x-delayed-type/);
  await expect(declareDelayed(await open(), "x", "x-delayed-message")).rejects.toThrow(/406.*x-delayed-type/);
  const channel = await open();
  await declareDelayed(channel, "declared");
  await declareDelayed(channel, "declared");
  await channel.bindQueue((await channel.assertQueue("exported")).queue, "declared", "k");
  await expect((await open()).assertExchange("declared", "direct")).rejects.toThrow(/406.*'x-delayed-message'/);
  const exported = (await http().get("definitions/%2F")) as { readonly exchanges: readonly object[] };
  expect(exported.exchanges).toContainEqual(
    expect.objectContaining({ name: "declared", type: "x-delayed-message", arguments: { "x-delayed-type": "direct" } }),
  );
  for (let round = 0; round < 2; round++)
    expect((await http().ask("POST", "definitions/copy", exported)).status).toBeLessThan(300);
  const copy = await open(0, "copy");
  const start = Date.now();
  await publishDelayed(copy, "declared", "m", DELAY_MS);
  await until(() => copy.get("exported"));
  expect(Date.now() - start).toBeGreaterThanOrEqual(DELAY_MS);
  expect(await drain(channel, "exported")).toEqual([]);
});

it("serves the delivery delay of JMS, outside transactions", async () => {
  await (await open()).assertQueue("jms");
  const connection = await connectTo(gateway(1).port);
  const sender = await openSender(connection, "jms");
  expect(connection.offered_capabilities).toContain("DELAYED_DELIVERY");
  expect(sender.offered_capabilities).toContain("DELAYED_DELIVERY");
  const { texts } = await openReceiver(connection, "jms");
  const time = Date.now() + DELAY_MS;
  for (const [body, message_annotations] of [
    ["time", { "x-opt-delivery-time": time }],
    ["timestamp", { "x-opt-delivery-time": new Date(time) }],
    ["delay", { "x-opt-delivery-delay": 2 * DELAY_MS }],
    ["past", { "x-opt-delivery-time": 0 }],
  ] as const)
    expect(await send(sender, { body, message_annotations })).toBe("accepted");
  expect(await send(sender, { body: "bad", message_annotations: { "x-opt-delivery-time": "noon" } })).toBe("rejected");
  await until(() => texts.some((text) => text !== "past"));
  expect(Date.now()).toBeGreaterThanOrEqual(time);
  await expect.poll(() => texts.toSorted()).toEqual(["delay", "past", "time", "timestamp"]);
  const client = await transactor(gateway(0).port);
  const txnId = await client.declare();
  await client.request("jms", { body: Buffer.from("tx"), messageAnnotations: retryAt(Date.now() + 60_000) }, txnId);
  expect(await client.discharge(txnId)).toMatchObject({
    type: "rejected",
    error: { description: expect.stringContaining("delayed") },
  });
});

it("retries after the delay of a modified outcome, and counts failures up to the delivery limit", async () => {
  const channel = await open();
  await channel.assertQueue("given-up");
  await channel.assertQueue("retried", {
    deadLetterExchange: "",
    deadLetterRoutingKey: "given-up",
    arguments: { "x-queue-type": "quorum", "x-delivery-limit": 1 },
  });
  await channel.assertQueue("sibling");
  for (const queue of ["retried", "sibling"]) await channel.bindQueue(queue, "amq.direct", "job");
  channel.publish("amq.direct", "job", Buffer.from("job"), { priority: 9 });
  const client = await transactor(gateway(1).port);
  const link = await client.receiver("/queues/retried", 10);
  let time = 0;
  for (const [deliveryFailed, count] of [
    [false, 0],
    [true, 0],
    [true, 1],
  ] as const) {
    const { delivery, deliveryCount, message } = await client.take(link);
    expect(Date.now()).toBeGreaterThanOrEqual(time);
    expect([deliveryCount, message.header?.firstAcquirer === true]).toEqual([count, time === 0]);
    time = Date.now() + DELAY_MS;
    delivery.settle({ type: "modified", deliveryFailed, messageAnnotations: retryAt(time) });
  }
  const letter = await until(() => channel.get("given-up"));
  expect(letter.properties.headers?.["x-death"]).toMatchObject([{ reason: "delivery_limit", exchange: "amq.direct" }]);
  expect(await drain(channel, "sibling")).toEqual(["job"]);
});

it("keeps a BCC key for the dead letter through a delay, a delayed retry and a full queue", async () => {
  const channel = await open(1);
  await declareDelayed(channel, "bcc-later", "direct");
  const retry = { "x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": 50 };
  const full = { "x-max-length": 0, "x-overflow": "reject-publish-dlx" };
  for (const [queue, source, options] of [
    ["bcc-retried", "bcc-later", { deadLetterExchange: "amq.direct", arguments: retry }],
    ["bcc-full", "amq.direct", { deadLetterExchange: "amq.topic", arguments: full }],
    ["bcc-dead", "amq.topic", {}],
  ] as const) {
    await channel.assertQueue(queue, options);
    await channel.bindQueue(queue, source, "hidden");
  }
  channel.publish("bcc-later", "open", Buffer.from("x"), { headers: { "x-delay": 50, BCC: ["hidden"] } });
  for (const [index, requeue] of [true, false].entries()) {
    const reader = await open(index);
    reader.reject(await until(() => reader.get("bcc-retried")), requeue);
  }
  expect((await until(() => channel.get("bcc-dead"))).fields.routingKey).toBe("open");
});
