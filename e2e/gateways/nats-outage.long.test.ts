// NATS goes away under two gateways and comes back: both go on, nothing confirmed is missing, and where it stays away
// the clients are told and the ports closed. HIP §7.
import { connect as connectTcp } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel } from "amqplib";
import { afterEach, describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { ownTime } from "../harness/own-time.ts";
import { releaseAll } from "../harness/owned.ts";
import { Fleet, publish, Taker } from "../harness/sites/fleet.ts";

afterEach(releaseAll);

/** Publishes until told to end, a hundred unconfirmed at most; resolves to what was confirmed, when all is answered. */
async function publishUntil(channel: ConfirmChannel, name: string, stop: AbortSignal): Promise<string[]> {
  const confirmed: string[] = [];
  let [sent, answered] = [0, 0];
  while (!stop.aborted) {
    while (sent - answered < 100) {
      const text = `${name}-${sent++}`;
      channel.sendToQueue("q", Buffer.from(text), {}, (error: unknown) => {
        answered++;
        if (!error) confirmed.push(text);
      });
    }
    await sleep(5);
  }
  await expect.poll(() => answered).toBe(sent);
  return confirmed;
}

/** What a readiness check asks. */
function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTcp(port, "127.0.0.1");
    const answer = (open: boolean) => () => {
      socket.destroy();
      resolve(open);
    };
    socket.once("connect", answer(true));
    socket.once("error", answer(false));
  });
}

describe("a nats-server killed and restarted under two gateways", () => {
  it("costs nothing that was confirmed; publishers are told to wait, consumers and the topology go on", async () => {
    const fleet = await Fleet.start(2);
    const told: string[] = [];
    const stop = new AbortController();
    const got = new Set<string>();
    await (await fleet.channel(0)).assertQueue("q");
    const publishing: Promise<string[]>[] = [];
    for (const number of [0, 1]) {
      const connection = await fleet.connect(number);
      for (const word of ["blocked", "unblocked"] as const) connection.on(word, () => told.push(`${word} ${number}`));
      publishing.push(publishUntil(await connection.createConfirmChannel(), `p${number}`, stop.signal));
      const consumer = await fleet.channel(number);
      await consumer.prefetch(50);
      await Taker.on(consumer, "q", {
        each: (message) => {
          got.add(message.content.toString());
          consumer.ack(message);
        },
      });
    }
    await sleep(1000);
    await fleet.nats.kill();
    await sleep(2000);
    await fleet.nats.restart();
    await sleep(2000);
    // The watches are there again: what one declares the other one has.
    const [a, b] = [await fleet.channel(0), await fleet.channel(1)];
    await a.assertQueue("after-a");
    expect(await b.checkQueue("after-a")).toMatchObject({ queue: "after-a" });
    await b.assertQueue("after-b");
    expect(await a.checkQueue("after-b")).toMatchObject({ queue: "after-b" });
    stop.abort();
    const confirmed = (await Promise.all(publishing)).flat();
    expect(confirmed.length).toBeGreaterThan(400);
    await expect.poll(() => confirmed.filter((text) => !got.has(text))).toEqual([]);
    expect(told.toSorted()).toEqual(["blocked 0", "blocked 1", "unblocked 0", "unblocked 1"]);
    await expect.poll(async () => (await a.checkQueue("q")).messageCount).toBe(0);
    await fleet.disconnect();
  });
});

describe("a nats-server killed again while the gateways take new leases", () => {
  it("is followed by a leader within seconds, and by an answer to what was asked meanwhile", async () => {
    const fleet = await Fleet.start(3);
    const times: number[] = [];
    // Away for longer than a lease, back for about as long as it takes to have a leader, away until the new leases
    // lapse.
    for (const back of [900, 1_100, 1_300]) {
      await fleet.nats.kill();
      await sleep(3_400);
      await fleet.nats.restart();
      await sleep(back);
      await fleet.nats.kill();
      await sleep(2_500);
      const asked = [0, 1, 2].map(async (number) =>
        (await fleet.channel(number)).assertQueue(`q${number}-${back}`, { exclusive: true }),
      );
      await fleet.nats.restart();
      const since = ownTime();
      await Promise.all(asked);
      times.push(ownTime() - since);
    }
    // About one, also on a busy machine; a question or a leader that is waited for in vain costs 10 or 18.
    expect(Math.max(...times)).toBeLessThan(9_000);
    await fleet.disconnect();
  });
});

describe("a channel and a connection that are closed while NATS is away", () => {
  it.each(["when it is back", "though it stays away"])(
    "are answered %s, and what they held is ready then",
    async (when) => {
      const fleet = await Fleet.start(2);
      const publisher = await fleet.confirms(0);
      await publisher.assertQueue("q");
      const closes: (() => Promise<unknown>)[] = [];
      for (const what of ["channel", "connection"]) {
        const connection = await fleet.connect(1);
        const channel = await connection.createChannel();
        await channel.prefetch(1);
        const taker = await Taker.on(channel, "q");
        await publish(publisher, "", "q", what);
        await expect.poll(() => taker.texts).toEqual([what]);
        closes.push(() => (what === "channel" ? channel : connection).close());
      }
      await fleet.nats.kill();
      let answered = 0;
      const closed = closes.map(async (close) => {
        await close();
        answered++;
      });
      if (when === "though it stays away") await expect.poll(() => answered).toBe(closes.length);
      await fleet.nats.restart();
      await Promise.all(closed);
      expect((await drain(await fleet.channel(0), "q")).toSorted()).toEqual(["channel", "connection"]);
      await fleet.disconnect();
    },
  );
});

describe("a nats-server that stands still for longer than the gateways' leases", () => {
  it("leaves messages to the clients that hold them, and takes what they acknowledge meanwhile", async () => {
    const fleet = await Fleet.start(2);
    const publisher = await fleet.confirms(0);
    await publisher.assertQueue("q");
    const [a, b] = [await fleet.channel(0), await fleet.channel(1)];
    const takers: Taker[] = [];
    for (const channel of [a, b]) {
      await channel.prefetch(20);
      takers.push(await Taker.on(channel, "q"));
    }
    const texts = Array.from({ length: 40 }, (_, n) => `${n}`);
    for (const text of texts) await publish(publisher, "", "q", text);
    const given = (): string[] => takers.flatMap((taker) => taker.texts).sort();
    await expect.poll(() => given().length).toBe(40);

    process.kill(fleet.nats.pid, "SIGSTOP");
    await sleep(5_000);
    // Without a lease: it is passed on when there is one again.
    for (const [taker, channel] of [
      [takers[0], a],
      [takers[1], b],
    ] as const)
      for (const message of taker?.messages.slice(0, 10) ?? []) channel.ack(message);
    await sleep(1_000);
    process.kill(fleet.nats.pid, "SIGCONT");

    // Changes wait until the gateways have found a leader and recovered the queues.
    await publisher.assertQueue("after");
    await expect.poll(async () => (await publisher.checkQueue("q")).messageCount).toBe(0);
    await sleep(4_000);
    expect(given()).toEqual(texts.toSorted());
    for (const [taker, channel] of [
      [takers[0], a],
      [takers[1], b],
    ] as const) {
      for (const message of taker?.messages.slice(10) ?? []) channel.ack(message);
      await channel.checkQueue("q");
    }
    await fleet.disconnect();
    expect(await drain(await fleet.channel(0), "q")).toEqual([]);
    await fleet.disconnect();
  });
});

describe("a NATS server that stays away for longer than AMQP_NATS_TIMEOUT", () => {
  it("has the connections closed with 320 and the ports closed, until it is back", async () => {
    const fleet = await Fleet.start(2, { AMQP_NATS_TIMEOUT: "2" });
    const ports = fleet.gateways.map(({ port }) => port);
    const publisher = await fleet.confirms(0);
    await publisher.assertQueue("q");
    await publish(publisher, "", "q", "kept");
    const reasons: string[] = [];
    // For amqplib 320 is an operator's close, not an error.
    for (const number of [0, 1]) {
      const connection = await fleet.connect(number);
      connection.on("close", (reason?: Error) => reasons.push(reason?.message ?? "no reason"));
    }
    const since = performance.now();
    const own = ownTime();
    await fleet.nats.kill();
    await expect.poll(() => reasons).toHaveLength(2);
    expect(performance.now() - since).toBeGreaterThan(1900);
    expect(ownTime() - own).toBeLessThan(30_000); // the time that a NATS server has where nobody sets another
    for (const reason of reasons) expect(reason).toMatch(/320.*JetStream is unavailable for too long/);
    expect(await Promise.all(ports.map(accepts))).toEqual([false, false]);
    await fleet.nats.restart();
    await expect.poll(() => Promise.all(ports.map(accepts))).toEqual([true, true]);
    expect(await drain(await fleet.channel(1), "q")).toEqual(["kept"]);
    await fleet.disconnect();
  });
});
