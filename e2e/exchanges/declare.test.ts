// exchange.*: kinds, flags, passive, equivalence, deletion, the default exchange; in RabbitMQ's words.
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelRefusal, refusalOf } from "../harness/amqplib/refusal.ts";
import {
  exchangeName,
  get,
  newExchange,
  newQueue,
  openChannel,
  openConfirmChannel,
  publish,
  queueName,
} from "../harness/amqplib/session.ts";
import { differs } from "../harness/differences.ts";

describe("exchange.declare", () => {
  it.each(["direct", "fanout", "topic"])("declares a %s exchange, again with the same flags", async (kind) => {
    const channel = await openChannel();
    const exchange = exchangeName();
    for (const flags of [{ durable: true }, { durable: false }, { autoDelete: true }, { internal: true }]) {
      await channel.assertExchange(exchange, kind, flags);
      await channel.assertExchange(exchange, kind, flags);
      await channel.deleteExchange(exchange);
    }
  });

  const IN = "in vhost '/': received";
  it.each([
    ["type", "fanout", { durable: true }, `${IN} 'fanout' but current is 'direct'`],
    ["durable", "direct", { durable: false }, `${IN} 'false' but current is 'true'`],
    ["auto_delete", "direct", { autoDelete: true }, `${IN} 'true' but current is 'false'`],
    ["internal", "direct", { internal: true }, `${IN} 'true' but current is 'false'`],
  ])("refuses another %s than declared with 406", async (arg, kind, flags, rest) => {
    const channel = await openChannel();
    const exchange = await newExchange(channel, "direct");
    expect(await refusalOf(channel, () => channel.assertExchange(exchange, kind, flags))).toEqual(
      channelRefusal(
        406,
        `PRECONDITION_FAILED - inequivalent arg '${arg}' for exchange '${exchange}' ${rest}`,
        "exchange.declare",
      ),
    );
  });

  it("names the type first if several things differ", async () => {
    const channel = await openChannel();
    const exchange = await newExchange(channel, "direct");
    const flags = { durable: false, autoDelete: true, internal: true };
    const refusal = await refusalOf(channel, () => channel.assertExchange(exchange, "topic", flags));
    expect(refusal.text).toContain("inequivalent arg 'type'");
  });

  it("refuses an unknown type with 406 on the channel", async () => {
    const channel = await openChannel();
    const refusal = await refusalOf(channel, () => channel.assertExchange(exchangeName(), "nonsense"));
    expect(refusal).toMatchObject({ scope: "channel", code: 406, method: "exchange.declare" });
    const words = "PRECONDITION_FAILED - unknown exchange type 'nonsense'";
    if (differs("refusal-remedies")) expect(refusal.text.startsWith(words), refusal.text).toBe(true);
    else expect(refusal.text).toBe(words);
  });

  it("answers a passive declare of an existing exchange, whatever its flags", async () => {
    const channel = await openChannel();
    await channel.checkExchange(await newExchange(channel, "topic"));
  });

  it("refuses a passive declare of a missing exchange with 404", async () => {
    const channel = await openChannel();
    const exchange = exchangeName();
    expect(await refusalOf(channel, () => channel.checkExchange(exchange))).toEqual(
      channelRefusal(404, `NOT_FOUND - no exchange '${exchange}' in vhost '/'`, "exchange.declare"),
    );
  });

  it("compares alternate-exchange, and refuses one that is no name", async () => {
    const channel = await openChannel();
    const exchange = exchangeName();
    await channel.assertExchange(exchange, "direct", { alternateExchange: "amq.fanout" });
    await channel.assertExchange(exchange, "direct", { alternateExchange: "amq.fanout" });
    const other = () => channel.assertExchange(exchange, "direct", { alternateExchange: "amq.topic" });
    expect((await refusalOf(channel, other)).code).toBe(406);
    const again = await openChannel();
    const number = () => again.assertExchange(exchangeName(), "direct", { arguments: { "alternate-exchange": 1 } });
    expect((await refusalOf(again, number)).code).toBe(406);
  });
});

describe("a predeclared exchange", () => {
  it.each([
    ["amq.direct", "direct", ""],
    ["amq.fanout", "fanout", ""],
    ["amq.topic", "topic", ".#"],
  ] as const)("%s exists, and can be declared again, bound and published to", async (exchange, kind, rest) => {
    const channel = await openConfirmChannel();
    await channel.checkExchange(exchange);
    await channel.assertExchange(exchange, kind);
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, exchange, queue + rest);
    await publish(channel, exchange, queue, "hello");
    const message = await get(channel, queue);
    expect(message.fields).toMatchObject({ exchange, routingKey: queue });
    await channel.unbindQueue(queue, exchange, queue + rest);
    await publish(channel, exchange, queue, "for nobody here");
    expect(await drain(channel, queue)).toEqual([]);
  });

  it("cannot be declared otherwise, nor deleted", async () => {
    const channel = await openChannel();
    const refusal = await refusalOf(channel, () => channel.assertExchange("amq.direct", "topic"));
    const text =
      "inequivalent arg 'type' for exchange 'amq.direct' in vhost '/': received 'topic' but current is 'direct'";
    expect(refusal).toEqual(channelRefusal(406, `PRECONDITION_FAILED - ${text}`, "exchange.declare"));
    const again = await openChannel();
    const deletion = await refusalOf(again, () => again.deleteExchange("amq.direct"));
    const why = "ACCESS_REFUSED - deletion of system exchange 'amq.direct' in vhost '/' not allowed";
    expect(deletion).toEqual(channelRefusal(403, why, "exchange.delete"));
  });

  it.each(["amq.headers", "amq.match"])("%s is of the headers kind", async (exchange) => {
    const channel = await openChannel();
    const check = () => channel.checkExchange(exchange);
    if (!differs("predeclared-exchanges")) {
      await check();
      return;
    }
    const refusal = await refusalOf(channel, check);
    expect(refusal).toMatchObject({ scope: "channel", code: 540, method: "exchange.declare" });
    expect(refusal.text).toMatch(/use topic/);
  });
});

describe("an alternate exchange", () => {
  it("gets unroutable messages, with their original exchange and key", async () => {
    const channel = await openConfirmChannel();
    const alternate = await newExchange(channel, "fanout");
    const exchange = exchangeName();
    await channel.assertExchange(exchange, "direct", { alternateExchange: alternate });
    const [queue, left] = [await newQueue(channel), await newQueue(channel)];
    await channel.bindQueue(queue, exchange, "taken");
    await channel.bindQueue(left, alternate, "");
    const returned: unknown[] = [];
    channel.on("return", (message) => returned.push(message));
    for (const key of ["taken", "left"]) channel.publish(exchange, key, Buffer.from(key), { mandatory: true });
    await channel.waitForConfirms();
    expect(await drain(channel, queue)).toEqual(["taken"]);
    const message = await get(channel, left);
    expect(message.fields).toMatchObject({ exchange, routingKey: "left", redelivered: false });
    expect(message.content.toString()).toBe("left");
    expect(await drain(channel, left)).toEqual([]);
    expect(returned).toEqual([]);
  });

  it("may have one of its own, in a circle, and need not exist", async () => {
    const channel = await openConfirmChannel();
    const [first, second, third] = [exchangeName(), exchangeName(), exchangeName()];
    await channel.assertExchange(first, "direct", { alternateExchange: second });
    await publish(channel, first, "k", "for nobody");
    await channel.assertExchange(second, "direct", { alternateExchange: third });
    await channel.assertExchange(third, "direct", { alternateExchange: first });
    await publish(channel, first, "k", "for nobody either");
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, third, "k");
    await publish(channel, first, "k", "at last");
    expect(await drain(channel, queue)).toEqual(["at last"]);
  });
});

describe("exchange.delete", () => {
  it("succeeds for a missing exchange", async () => {
    const channel = await openChannel();
    await channel.deleteExchange(exchangeName());
    await channel.deleteExchange(exchangeName(), { ifUnused: true });
  });

  it("refuses if-unused with 406 while a binding exists, and deletes it afterwards", async () => {
    const channel = await openChannel();
    const exchange = await newExchange(channel, "direct");
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, exchange, "k");
    expect(await refusalOf(channel, () => channel.deleteExchange(exchange, { ifUnused: true }))).toEqual(
      channelRefusal(406, `PRECONDITION_FAILED - exchange '${exchange}' in vhost '/' in use`, "exchange.delete"),
    );
    const again = await openChannel();
    await again.unbindQueue(queue, exchange, "k");
    await again.deleteExchange(exchange, { ifUnused: true });
    expect((await refusalOf(again, () => again.checkExchange(exchange))).code).toBe(404);
  });

  it("removes its bindings for good, and keeps the queued messages", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "direct");
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, exchange, "k");
    await publish(channel, exchange, "k", "before");
    await channel.deleteExchange(exchange);
    await channel.assertExchange(exchange, "direct");
    await publish(channel, exchange, "k", "after");
    expect(await drain(channel, queue)).toEqual(["before"]);
  });

  it("touches no queue of the same name", async () => {
    const channel = await openConfirmChannel();
    const name = queueName();
    await channel.assertQueue(name);
    await channel.assertExchange(name, "fanout");
    await publish(channel, "", name, "kept");
    await channel.deleteExchange(name);
    expect((await get(channel, name)).content.toString()).toBe("kept");
  });
});

describe("an auto-delete exchange", () => {
  it("is deleted with its last binding, and not before its first", async () => {
    const channel = await openChannel();
    const exchange = exchangeName();
    await channel.assertExchange(exchange, "direct", { autoDelete: true });
    const [first, second] = [await newQueue(channel), await newQueue(channel)];
    await channel.checkExchange(exchange);
    await channel.bindQueue(first, exchange, "k");
    await channel.bindQueue(second, exchange, "k");
    await channel.unbindQueue(first, exchange, "k");
    await channel.checkExchange(exchange);
    await channel.deleteQueue(second); // a binding goes with its queue
    expect((await refusalOf(channel, () => channel.checkExchange(exchange))).code).toBe(404);
  });
});

describe("an internal exchange", () => {
  it("refuses a publish with 403", async () => {
    const channel = await openChannel();
    const exchange = exchangeName();
    await channel.assertExchange(exchange, "direct", { internal: true });
    const refusal = await refusalOf(channel, () => channel.publish(exchange, "k", Buffer.from("x")));
    const text = `ACCESS_REFUSED - cannot publish to internal exchange '${exchange}' in vhost '/'`;
    expect(refusal).toEqual(channelRefusal(403, text, "basic.publish"));
  });
});

describe("the default exchange", () => {
  const text = "ACCESS_REFUSED - operation not permitted on the default exchange";

  it("cannot be declared", async () => {
    const channel = await openChannel();
    const refusal = await refusalOf(channel, () => channel.assertExchange("", "direct"));
    expect(refusal).toEqual(channelRefusal(403, text, "exchange.declare"));
  });

  it("cannot be declared passively", async () => {
    const channel = await openChannel();
    const refusal = await refusalOf(channel, () => channel.checkExchange(""));
    expect(refusal).toEqual(channelRefusal(403, text, "exchange.declare"));
  });

  it("cannot be deleted", async () => {
    const channel = await openChannel();
    const refusal = await refusalOf(channel, () => channel.deleteExchange(""));
    expect(refusal).toEqual(channelRefusal(403, text, "exchange.delete"));
  });

  it("cannot be bound", async () => {
    const channel = await openChannel();
    const queue = await newQueue(channel);
    const refusal = await refusalOf(channel, () => channel.bindQueue(queue, "", "k"));
    expect(refusal).toEqual(channelRefusal(403, text, "queue.bind"));
  });

  it("cannot be unbound", async () => {
    const channel = await openChannel();
    const queue = await newQueue(channel);
    const refusal = await refusalOf(channel, () => channel.unbindQueue(queue, "", queue));
    expect(refusal).toEqual(channelRefusal(403, text, "queue.unbind"));
  });

  it("routes to every queue by its name", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    await publish(channel, "", queue, "hello");
    const message = await get(channel, queue);
    expect(message.fields).toMatchObject({ exchange: "", routingKey: queue, redelivered: false });
    expect(message.content.toString()).toBe("hello");
  });
});
