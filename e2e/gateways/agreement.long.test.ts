// What one gateway has answered is so on every other: three gateway processes on one NATS server, real clients.
// HIP §6 as decided.
import type { Channel, ChannelModel, ConsumeMessage } from "amqplib";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { failToStart } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { codeOf, Fleet, publish, Taker } from "../harness/sites/fleet.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await Fleet.start(3);
});
afterEach(async () => {
  await fleet.disconnect();
  const channel = await fleet.channel(0);
  for (const queue of ["q", "r"]) await channel.deleteQueue(queue);
  await channel.deleteExchange("x");
  await fleet.disconnect();
});
afterAll(releaseAll);

const GATEWAYS = [0, 1, 2] as const;

it("a direct reply reaches a client of another gateway, and none that has gone", async () => {
  const [client, server] = [await fleet.channel(1), await fleet.confirms(2)];
  await server.assertQueue("q");
  const replies: string[] = [];
  const consumed = await client.consume(
    "amq.rabbitmq.reply-to",
    (reply) => reply !== null && replies.push(`${reply.properties.correlationId} ${reply.content}`),
    { noAck: true },
  );
  client.sendToQueue("q", Buffer.from("?"), { replyTo: "amq.rabbitmq.reply-to", correlationId: "1" });
  const requests = await Taker.on(server, "q");
  await expect.poll(() => requests.texts).toEqual(["?"]);
  const [request] = requests.messages as [ConsumeMessage];
  const { replyTo, correlationId } = request.properties as { replyTo: string; correlationId: string };
  server.sendToQueue(replyTo, Buffer.from("first"), { correlationId });
  expect(await publish(server, "", replyTo, "second")).toBe(true);
  await expect.poll(() => replies).toEqual(["1 first", "undefined second"]);
  expect(await server.checkQueue(replyTo)).toMatchObject({ consumerCount: 1 });
  await client.cancel(consumed.consumerTag);
  await expect.poll(() => publish(server, "", replyTo, "too late")).toBe(false);
});

it("a gateway whose clients may use other names does not start", async () => {
  const env = { NATS_URL: fleet.nats.url, AMQP_NAMES: "escaped" };
  const { code, lines } = await failToStart({ env });
  expect(code).toBe(1);
  expect(lines.at(-1)?.msg).toMatch(/AMQP_NAMES is escaped here and strict on the running gateways/);
});

describe("what one gateway declares", () => {
  it("is at once there on the others: passive, bind, consume, mandatory publish; and at once gone", async () => {
    const channels = await Promise.all(GATEWAYS.map((number) => fleet.confirms(number)));
    for (let round = 0; round < 12; round++) {
      const [a, b, c] = [0, 1, 2].map((n) => channels[(round + n) % 3]);
      if (a === undefined || b === undefined || c === undefined) throw new Error("three channels");
      await a.assertExchange("x", "topic");
      await b.checkExchange("x");
      await a.assertQueue("q");
      expect(await b.checkQueue("q")).toMatchObject({ queue: "q", consumerCount: 0 });
      expect(await publish(c, "", "q", `direct ${round}`)).toBe(true);
      await c.bindQueue("q", "x", "k.#");
      expect(await publish(a, "x", "k.1", `first ${round}`)).toBe(true);
      expect(await publish(b, "x", "k.2", `second ${round}`)).toBe(true);
      const taker = await Taker.on(b, "q", { each: (message) => b.ack(message) });
      await expect.poll(() => taker.texts).toEqual([`direct ${round}`, `first ${round}`, `second ${round}`]);
      await b.cancel(taker.tag);
      await c.deleteQueue("q");
      for (const channel of [a, b, c]) {
        expect(await publish(channel, "x", "k", `unroutable ${round}`)).toBe(false);
        expect(await publish(channel, "", "q", `absent ${round}`)).toBe(false);
      }
      await b.deleteExchange("x");
      for (const number of GATEWAYS) expect(await codeOf((await fleet.channel(number)).checkExchange("x"))).toBe(404);
    }
  });

  it("in a race with other properties is declared by exactly one", async () => {
    for (let round = 0; round < 5; round++) {
      const channels = await Promise.all(GATEWAYS.map((number) => fleet.channel(number)));
      const codes = await Promise.all(
        channels.map((channel, n) => codeOf(channel.assertQueue("q", { durable: n > 0, autoDelete: n > 1 }))),
      );
      expect(codes.sort()).toEqual([200, 406, 406]);
      await (await fleet.channel(round % 3)).deleteQueue("q");
    }
  });

  it("binds and unbinds of one queue from three gateways at once all take", async () => {
    const channels = await Promise.all(GATEWAYS.map((number) => fleet.confirms(number)));
    const [first] = channels;
    if (first === undefined) throw new Error("three channels");
    await first.assertExchange("x", "topic");
    await first.assertQueue("q");
    const all = Array.from({ length: 60 }, (_, n) => n);
    const odd = all.filter((n) => n % 2 === 1);
    await Promise.all(all.map((n) => channels[n % 3]?.bindQueue("q", "x", `k${n}`)));
    await Promise.all(odd.map((n) => channels[(n + 1) % 3]?.unbindQueue("q", "x", `k${n}`)));
    for (const n of all) {
      const channel = channels[n % 3];
      if (channel !== undefined) expect(await publish(channel, "x", `k${n}`, `${n}`)).toBe(n % 2 === 0);
    }
    expect(await drain(first, "q")).toEqual(all.filter((n) => n % 2 === 0).map(String));
  });

  it("nothing published after a bind-ok misses the queue, nothing after an unbind-ok enters it", async () => {
    const channels = await Promise.all(GATEWAYS.map((number) => fleet.confirms(number)));
    const [first] = channels;
    if (first === undefined) throw new Error("three channels");
    await first.assertExchange("x", "direct");
    await first.assertQueue("q");
    const got: string[] = [];
    for (const channel of channels)
      await Taker.on(channel, "q", {
        each: (message) => {
          got.push(message.content.toString());
          channel.ack(message);
        },
      });
    const expected: string[] = [];
    for (let round = 0; round < 30; round++) {
      await channels[round % 3]?.bindQueue("q", "x", "k");
      const routed = await Promise.all(channels.map((channel, n) => publish(channel, "x", "k", `in ${round} ${n}`)));
      expect(routed).toEqual([true, true, true]);
      for (const n of GATEWAYS) expected.push(`in ${round} ${n}`);
      await channels[(round + 1) % 3]?.unbindQueue("q", "x", "k");
      const after = await Promise.all(channels.map((channel, n) => publish(channel, "x", "k", `out ${round} ${n}`)));
      expect(after).toEqual([false, false, false]);
    }
    await expect.poll(() => got.toSorted()).toEqual(expected.toSorted());
    // Nothing is under way any more: nobody holds a message, and none is ready.
    expect(await first.checkQueue("q")).toMatchObject({ messageCount: 0, consumerCount: 3 });
    expect(got.toSorted()).toEqual(expected.toSorted());
  });
});

describe("a queue of the fleet", () => {
  it("that is deleted on one gateway has its consumers on the others cancelled", async () => {
    const channels = await Promise.all(GATEWAYS.map((number) => fleet.channel(number)));
    await channels[0]?.assertQueue("q");
    const takers = await Promise.all(channels.map((channel) => Taker.on(channel, "q")));
    await channels[1]?.deleteQueue("q");
    await expect.poll(() => takers.map(({ cancelled }) => cancelled)).toEqual([1, 1, 1]);
  });

  it("counts consumers and ready messages of all gateways", async () => {
    const [a, b, c] = await Promise.all([fleet.confirms(0), fleet.channel(1), fleet.channel(2)]);
    await a.assertQueue("q");
    for (const channel of [a, b]) await channel.prefetch(1);
    const takers = [await Taker.on(a, "q"), await Taker.on(b, "q"), await Taker.on(b, "q")];
    for (let n = 0; n < 10; n++) await publish(a, "", "q", `${n}`);
    await expect.poll(() => takers.reduce((sum, { messages }) => sum + messages.length, 0)).toBe(3);
    for (const channel of [a, b, c])
      expect(await channel.checkQueue("q")).toEqual({ queue: "q", messageCount: 7, consumerCount: 3 });
    expect(await c.purgeQueue("q")).toEqual({ messageCount: 7 });
    expect(await codeOf((await fleet.channel(2)).deleteQueue("q", { ifUnused: true }))).toBe(406);
    expect(await c.deleteQueue("q")).toEqual({ messageCount: 0 });
  });

  it("auto-delete goes with the last consumer of the fleet, by cancel or by a dropped socket", async () => {
    const [a, b, c] = await Promise.all([fleet.channel(0), fleet.connect(1), fleet.channel(2)]);
    await c.assertQueue("q", { autoDelete: true });
    const one = await Taker.on(a, "q");
    await Taker.on(await b.createChannel(), "q");
    await a.cancel(one.tag);
    expect(await c.checkQueue("q")).toMatchObject({ consumerCount: 1 });
    fleet.drop(b);
    await expect.poll(async () => codeOf((await fleet.channel(2)).checkQueue("q"))).toBe(404);
  });
});

describe("what a client held", () => {
  const ways: readonly [string, (connection: ChannelModel, channel: Channel) => Promise<unknown>][] = [
    ["connection", (connection) => connection.close()],
    ["channel", (_, channel) => channel.close()],
  ];

  it.each(ways)("is ready on the other gateways when its %s is closed, before what came later", async (_, close) => {
    const [publisher, other] = [await fleet.confirms(0), await fleet.channel(2)];
    await publisher.assertQueue("q");
    const firsts: string[] = [];
    for (let round = 0; round < 10; round++) {
      await publish(publisher, "", "q", "held");
      const connection = await fleet.connect(1);
      const channel = await connection.createChannel();
      // By get and by consume in turn.
      if (round % 2 === 0) await channel.get("q");
      else {
        const taker = await Taker.on(channel, "q");
        await expect.poll(() => taker.texts).toEqual(["held"]);
      }
      await publish(publisher, "", "q", "later");
      await close(connection, channel);
      const first = await other.get("q", { noAck: true });
      firsts.push(first === false ? "nothing" : first.content.toString());
      await drain(other, "q");
    }
    expect(firsts).toEqual(firsts.map(() => "held"));
  });

  it("does not reach it any more once cancelled, and is ready on the other gateways", async () => {
    const [publisher, other] = [await fleet.confirms(0), await fleet.channel(2)];
    await publisher.assertQueue("q");
    const counts: number[] = [];
    for (let round = 0; round < 10; round++) {
      const channel = await fleet.channel(1);
      const taker = await Taker.on(channel, "q", { each: (message) => channel.ack(message) });
      // Some are delivered, and some are on their way.
      for (let n = 0; n < 50; n++) publisher.sendToQueue("q", Buffer.from(`${n}`));
      await publisher.waitForConfirms();
      await channel.cancel(taker.tag);
      const left = await drain(other, "q");
      counts.push(taker.texts.length + left.length);
    }
    expect(counts).toEqual(counts.map(() => 50));
  });
});

describe("exclusiveness", () => {
  /**
   * Has a later client of the gateway declare, consume and delete a queue. That is more work than the cleanup after a
   * client that has just been dropped, so the cleanup ends first unless it waits for a timer.
   */
  async function followClient(number: number): Promise<void> {
    const channel = await fleet.channel(number);
    const { queue } = await channel.assertQueue("", { exclusive: true });
    const { tag } = await Taker.on(channel, queue, { exclusive: true });
    await channel.cancel(tag);
    await channel.deleteQueue(queue);
  }

  it("holds across gateways, and ends with its owner's socket", async () => {
    const owner = await fleet.connect(1);
    await (await owner.createChannel()).assertQueue("r", { exclusive: true });
    for (const number of [0, 2]) {
      expect(await codeOf((await fleet.channel(number)).checkQueue("r"))).toBe(405);
      expect(await codeOf((await fleet.channel(number)).assertQueue("r", { exclusive: true }))).toBe(405);
      expect(await codeOf((await fleet.channel(number)).deleteQueue("r"))).toBe(405);
    }
    fleet.drop(owner);
    await followClient(1);
    expect(await codeOf((await fleet.channel(2)).checkQueue("r"))).toBe(404);
    await (await fleet.channel(2)).assertQueue("r", { exclusive: true });
  });

  it("of a consumer likewise", async () => {
    const owner = await fleet.connect(1);
    const channel = await owner.createChannel();
    await channel.assertQueue("q");
    await Taker.on(channel, "q", { exclusive: true });
    const consume = async (number: number, exclusive: boolean) =>
      Taker.on(await fleet.channel(number), "q", { exclusive });
    for (const number of [0, 2]) expect(await codeOf(consume(number, false))).toBe(403);
    fleet.drop(owner);
    await followClient(1);
    expect(await codeOf(consume(2, false))).toBe(200);
    expect(await codeOf(consume(0, true))).toBe(403);
    expect(await codeOf(consume(0, false))).toBe(200);
  });
});
