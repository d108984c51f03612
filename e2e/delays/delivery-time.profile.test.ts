// The header `x-opt-delivery-time` of RabbitMQ 4.4. A delay is shown by an hour's wait, or by a lower bound.
import type { ConfirmChannel, Options } from "amqplib";
import { describe, expect, it } from "vitest";
import { consume } from "../harness/amqplib/consumer.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { refusalOf } from "../harness/amqplib/refusal.ts";
import { until } from "../harness/amqplib/session.ts";
import { declareDelayed } from "../harness/delays.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";

const HEADER = "x-opt-delivery-time";
const HOUR = 3_600_000;
const SOON_MS = 700;
const QUORUM = { "x-queue-type": "quorum" };

const { gateway, connect, open, http } = twoGateways(bootGateway);
let count = 0;

async function declare(channel: ConfirmChannel, args: object = QUORUM): Promise<string> {
  return (await channel.assertQueue(`q${count++}`, { arguments: args })).queue;
}

const inAnHour = (): Options.Publish => ({ headers: { [HEADER]: Date.now() + HOUR } });

async function publish(channel: ConfirmChannel, exchange: string, key: string, options: Options.Publish) {
  channel.publish(exchange, key, Buffer.from("m"), options);
  await channel.waitForConfirms();
}

/** The numbers of a queue's ready messages, and of those that wait for their time. */
async function state(queue: string): Promise<{ ready: number; waiting: number }> {
  const { messageCount: ready } = await (await open()).checkQueue(queue);
  return { ready, waiting: (await http().get(`queues/%2F/${queue}/delayed`)).messages };
}
const WAITS = { ready: 0, waiting: 1 };
const IS_READY = { ready: 1, waiting: 0 };

it("routes at once, and only the copies for quorum queues wait", async () => {
  const channel = await open(1);
  const [quorum, late] = [await declare(channel), await declare(channel)];
  const [classic, stream] = [await declare(channel, {}), await declare(channel, { "x-queue-type": "stream" })];
  await channel.assertExchange("orders", "direct");
  for (const queue of [quorum, classic, stream]) await channel.bindQueue(queue, "orders", "cancel");
  await publish(channel, "orders", "cancel", inAnHour());
  expect(await Promise.all([quorum, classic, stream].map(state))).toEqual([WAITS, IS_READY, IS_READY]);
  expect((await http().get(`queues/%2F/${quorum}/delayed`)).next).toMatchObject([{ retry: false }]);

  const time = Date.now() + SOON_MS;
  const { messages, received } = await consume(await open(0), quorum);
  await publish(channel, "orders", "cancel", { headers: { [HEADER]: time }, priority: 7 });
  await channel.unbindQueue(quorum, "orders", "cancel");
  await channel.bindQueue(late, "orders", "cancel");
  await received(1);
  expect(Date.now()).toBeGreaterThanOrEqual(time);
  expect(messages).toMatchObject([
    {
      fields: { exchange: "orders", routingKey: "cancel", redelivered: false },
      properties: { priority: 7, headers: { [HEADER]: time } },
    },
  ]);
  expect([await drain(channel, late), await drain(channel, classic)]).toEqual([[], ["m", "m"]]);
});

it.for<[string, () => unknown, object]>([
  ["a long", () => ({ "!": "long", value: Date.now() + HOUR }), WAITS],
  ["a timestamp, in seconds", () => ({ "!": "timestamp", value: Math.round((Date.now() + HOUR) / 1000) }), WAITS],
  ["the largest long", () => ({ "!": "long", value: 2n ** 63n - 1n }), WAITS],
  ["a past time", () => Date.now() - HOUR, IS_READY],
  ["a negative number", () => -1, IS_READY],
  ["a double", () => ({ "!": "double", value: Date.now() + HOUR }), IS_READY],
  ["a string", () => `${Date.now() + HOUR}`, IS_READY],
])("reads %s as RabbitMQ does", async ([, value, expected]) => {
  const channel = await open();
  const queue = await declare(channel);
  await publish(channel, "", queue, { headers: { [HEADER]: value() } });
  expect(await state(queue)).toEqual(expected);
});

const WAYS: Readonly<Record<string, (channel: ConfirmChannel, queue: string) => Promise<unknown>>> = {
  "a key in BCC": (channel, queue) => publish(channel, "", "nowhere", { ...inAnHour(), BCC: [queue] }),
  "a transaction": async (_, queue) => {
    const channel = await (await connect(1)).createChannel();
    // Cast: amqplib has no methods for the class tx.
    const raw = channel as unknown as { rpc(method: number, fields: object, reply: number): Promise<unknown> };
    const tx = (method: number) => raw.rpc((90 << 16) + method, {}, (90 << 16) + method + 1);
    await tx(10);
    channel.sendToQueue(queue, Buffer.from("m"), inAnHour());
    await tx(20);
  },
  "the HTTP API": (_, queue) =>
    http().ask("POST", "exchanges/%2F/amq.default/publish", {
      routing_key: queue,
      payload: "m",
      properties: inAnHour(),
    }),
  "the command publish": (_, queue) =>
    runCommand(["publish", "", queue, "--body", "m", "--header", `${HEADER}=${Date.now() + HOUR}`], {
      NATS_URL: gateway(0).natsUrl,
    }),
  "a shovel": async (channel, queue) => {
    const source = await declare(channel, {});
    await publish(channel, "", source, inAnHour());
    const value = { "src-uri": "amqp://", "src-queue": source, "dest-uri": "amqp://", "dest-queue": queue };
    await http().ask("PUT", `parameters/shovel/%2F/${source}`, { value });
  },
  "a delayed exchange": async (channel, queue) => {
    await declareDelayed(channel, "later");
    await channel.bindQueue(queue, "later", queue);
    await publish(channel, "later", queue, { headers: { ...inAnHour().headers, "x-delay": 1 } });
  },
};

it.for(Object.entries(WAYS))("delays a message that comes through %s", async ([, send]) => {
  const channel = await open(1);
  const queue = await declare(channel);
  await send(channel, queue);
  await until(async () => Object.values(await state(queue)).includes(1));
  expect(await state(queue)).toEqual(WAITS);
});

it.for(["a move", "a dead letter"])("does not delay %s", async (way) => {
  const channel = await open();
  const queue = await declare(channel);
  const source = await declare(channel, { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue });
  await publish(channel, "", source, inAnHour());
  if (way === "a move") await http().ask("POST", `queues/%2F/${source}/move`, { to_queue: queue });
  else channel.reject(await until(() => channel.get(source)), false);
  await expect.poll(() => state(queue)).toEqual(IS_READY);
});

it("returns a mandatory message that reaches no queue now, and is refused by a full queue", async () => {
  const channel = await open(1);
  const returned: unknown[] = [];
  channel.on("return", ({ fields }) => returned.push(fields.routingKey));
  const queue = await declare(channel, { ...QUORUM, "x-max-length": 1, "x-overflow": "reject-publish" });
  for (const key of [queue, "nowhere"]) await publish(channel, "", key, { ...inAnHour(), mandatory: true });
  expect(returned).toEqual(["nowhere"]);
  await until(() => publish(channel, "", queue, {}).then(() => false, Boolean));
  await expect(publish(channel, "", queue, inAnHour())).rejects.toThrow("nacked");
  expect((await state(queue)).waiting).toBe(1);
});

it("a queue that is declared again does not get its predecessor's message", async () => {
  const channel = await open();
  const [queue, witness] = [await declare(channel), await declare(channel)];
  const time = Date.now() + SOON_MS;
  await publish(channel, "", queue, { headers: { [HEADER]: time } });
  await publish(channel, "", witness, { headers: { [HEADER]: time + 1 } });
  await channel.deleteQueue(queue);
  await channel.assertQueue(queue, { arguments: QUORUM });
  await until(() => channel.get(witness));
  await expect.poll(() => state(queue)).toEqual({ ready: 0, waiting: 0 });
});

it("an outlet gets a delayed message at once, and only once", async () => {
  const channel = await open(1);
  const queue = await declare(channel);
  await channel.bindQueue(queue, "amq.fanout", "");
  await http().ask("PUT", "outlets/%2F/audit", { exchange: "amq.fanout" });
  await publish(channel, "amq.fanout", "", inAnHour());
  await publish(channel, "amq.fanout", "", { headers: { [HEADER]: Date.now() + SOON_MS } });
  await until(() => channel.get(queue));
  expect(await http().get("outlets/%2F")).toMatchObject([{ messages_ready: 2 }]);
});

describe("the default profile", () => {
  it("refuses a future time only if the message reaches a quorum queue", async () => {
    const first = await bootGateway();
    const second = await bootGateway({ env: { NATS_URL: first.natsUrl } });
    const openOn = async ({ port }: typeof first) => channelOf(await login(port, { user: "guest", password: "guest" }));
    const [declaring, channel] = [await openOn(first), await openOn(second)];
    const [classic, quorum] = [await declare(declaring, {}), await declare(declaring)];
    await publish(channel, "", classic, inAnHour());
    await publish(channel, "", quorum, { headers: { [HEADER]: Date.now() - HOUR } });
    for (const [key, CC] of [
      [quorum, []],
      [classic, [quorum]],
    ] as const) {
      const refusal = await refusalOf(await openOn(second), (each) =>
        each.sendToQueue(key, Buffer.from("m"), { ...inAnHour(), CC: [...CC] }),
      );
      expect(refusal).toMatchObject({ code: 540, text: expect.stringMatching(/x-opt-delivery-time.*AMQP_PROFILE/) });
    }
    expect([await drain(channel, classic), await drain(channel, quorum)]).toEqual([["m"], ["m"]]);
  });
});
