// Declarations and routes that only the RabbitMQ profile has.
import type { ConsumeMessage } from "amqplib";
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { exchangeName, openConfirmChannel, publish, queueName, until } from "../harness/amqplib/session.ts";
import { ownTarget } from "../harness/gateways/target.ts";

ownTarget({ AMQP_PROFILE: "rabbitmq" });

const DELAYED = "x-delayed-message";
const FEDERATION = "x-federation-upstream";

async function declare(name: string, type: string, args: object): Promise<unknown> {
  const declaring = (await openConfirmChannel()).assertExchange(name, type, { arguments: args });
  return await declaring.then(
    () => "ok",
    ({ code }) => code,
  );
}

describe("declaring again", () => {
  it.each<[string, object, object, unknown]>([
    [DELAYED, { "x-delayed-type": "direct" }, { "x-delayed-type": DELAYED }, "ok"],
    [DELAYED, { "x-delayed-type": "direct" }, { "x-delayed-type": "topic" }, "ok"],
    [DELAYED, { "x-delayed-type": "direct" }, {}, "ok"],
    [DELAYED, { "x-delayed-type": "direct" }, { "alternate-exchange": "other" }, 406],
    ["x-consistent-hash", { "hash-header": "user" }, {}, "ok"],
    ["x-consistent-hash", { "hash-header": "user" }, { "hash-property": "unknown" }, "ok"],
    [FEDERATION, { "x-max-hops": 1, "x-downstream-name": "a" }, { "x-max-hops": 1, "x-downstream-name": "b" }, "ok"],
    [FEDERATION, { "x-max-hops": 1 }, { "x-max-hops": 2 }, 406],
    ["topic", { "alternate-exchange": "one" }, {}, 406],
  ])("an exchange %s with %j, and then %j, gives %s", async (type, first, second, answer) => {
    const name = exchangeName();
    expect([await declare(name, type, first), await declare(name, type, second)]).toEqual(["ok", answer]);
  });

  it("changes no route, and still compares the type", async () => {
    const [channel, name, queue] = [await openConfirmChannel(), exchangeName(), queueName()];
    await declare(name, DELAYED, { "x-delayed-type": "direct" });
    await declare(name, DELAYED, { "x-delayed-type": "fanout" });
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, name, "bound");
    for (const key of ["bound", "other"]) await publish(channel, name, key, key);
    expect(await drain(channel, queue)).toEqual(["bound"]);
    expect(await declare(name, "direct", {})).toBe(406);
  });

  it.each([DELAYED, FEDERATION])("a new exchange %s needs its argument", async (type) => {
    expect(await declare(exchangeName(), type, {})).toBe(406);
  });

  it.each<[string, object, unknown]>([
    ["classic", { "x-consumer-timeout": 60_000 }, "ok"],
    ["classic", { "x-queue-version": 2 }, 406],
    ["quorum", { "x-consumer-timeout": 60_000 }, 406],
    ["quorum", { "x-queue-mode": "lazy" }, "ok"],
    ["stream", { "x-max-age": "1D" }, 406],
  ])("a %s queue that had %j, without it, gives %s", async (type, args, answer) => {
    const [channel, queue] = [await openConfirmChannel(), queueName()];
    await channel.assertQueue(queue, { arguments: { "x-queue-type": type, ...args } });
    const again = channel.assertQueue(queue, { arguments: { "x-queue-type": type } });
    expect(
      await again.then(
        () => "ok",
        ({ code }) => code,
      ),
    ).toBe(answer);
  });
});

it("a federation's exchange drops messages at their hop limit, and those that have been downstream", async () => {
  const [channel, name, queue] = [await openConfirmChannel(), exchangeName(), queueName()];
  await declare(name, FEDERATION, { "x-max-hops": 2, "x-downstream-name": "down", "x-downstream-vhost": "/" });
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, name, "");
  const hop = (cluster: string, vhost = "/"): object => ({ "cluster-name": cluster, vhost });
  const histories = {
    fresh: undefined,
    one: [hop("a")],
    two: [hop("a"), hop("b")],
    cycle: [hop("down")],
    beside: [hop("down", "shop")],
  };
  for (const [text, hops] of Object.entries(histories))
    channel.publish(name, "any", Buffer.from(text), { headers: hops && { "x-received-from": hops } });
  await channel.waitForConfirms();
  expect(await drain(channel, queue)).toEqual(["fresh", "one", "beside"]);
});

it.each<[string, (reply: string, audit: string) => [string, object]]>([
  ["with CC", (reply, audit) => [reply, { CC: [audit] }]],
  ["with BCC", (reply, audit) => [reply, { BCC: [audit, reply] }]],
  ["in CC", (reply, audit) => [audit, { CC: [reply] }]],
])("a direct reply %s reaches the caller and the queue once", async (_, address) => {
  const [caller, server, requests, audit] = [
    await openConfirmChannel(),
    await openConfirmChannel(),
    queueName(),
    queueName(),
  ];
  for (const queue of [requests, audit]) await server.assertQueue(queue);
  const replies: ConsumeMessage[] = [];
  await caller.consume("amq.rabbitmq.reply-to", (message) => message && replies.push(message), { noAck: true });
  caller.sendToQueue(requests, Buffer.from("?"), { replyTo: "amq.rabbitmq.reply-to" });
  const { replyTo } = (await until(() => server.get(requests, { noAck: true }))).properties;
  const [key, options] = address(replyTo, audit);
  server.sendToQueue(key, Buffer.from("reply"), options);
  await publish(server, "", replyTo, "last");
  await expect.poll(() => replies.map(({ content }) => `${content}`)).toEqual(["reply", "last"]);
  expect(await drain(server, audit)).toEqual(["reply"]);
});
