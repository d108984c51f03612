// Length limits with drop-head, while requests to NATS are held back.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import * as site from "../../harness/sites/site.ts";

/** A gateway behind a tap, with the queue `q` of ten messages. */
async function tapped(AMQP_CLASSIC_QUEUES = "checkpoints") {
  const tap = await NatsTap.start((await site.server("")).port);
  const own = await site.gateway({ NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq", AMQP_CLASSIC_QUEUES });
  const channel = await site.channelOn(own);
  await channel.assertQueue("q", { maxLength: 10 });
  return { tap, channel, own };
}

it("drops nothing that is published while the check for new credit is under way", async () => {
  const { tap, channel } = await tapped();
  let received = 0;
  await channel.prefetch(1, true);
  await channel.consume("q", () => received++);
  await site.burst(channel, "q", 1, 1);
  await until(() => received === 1);
  // Past the interval in which a check is not repeated.
  await sleep(20);
  tap.hold(/STREAM\.INFO\.AMQP$/);
  await channel.prefetch(1_000, true);
  await sleep(2);
  await site.burst(channel, "q", 100, 1);
  tap.release();
  await expect.poll(() => received).toBe(101);
});

it("drops nothing that is published after new credit while a count's check is under way", async () => {
  const { tap, channel, own } = await tapped();
  const counter = await site.channelOn(own);
  let received = 0;
  await channel.prefetch(1, true);
  await channel.consume("q", () => received++);
  await site.burst(channel, "q", 1, 1);
  await until(() => received === 1);
  await sleep(20);
  tap.hold(/STREAM\.INFO\.AMQP$/);
  const counted = counter.checkQueue("q");
  await until(() => tap.heldCount > 0);
  await channel.prefetch(1_000, true);
  await site.burst(channel, "q", 100, 1);
  tap.release();
  await counted;
  await expect.poll(() => received).toBe(101);
});

it("drops nothing that is published after new credit while the queue's pull is paused", async () => {
  const { tap, channel, own } = await tapped("consumers");
  let received = 0;
  await channel.prefetch(1, true);
  await channel.consume("q", () => received++);
  await site.burst(channel, "q", 1, 1);
  await until(() => received === 1);
  tap.hold(/CONSUMER\.MSG\.NEXT/);
  const purged = (await site.channelOn(own)).purgeQueue("q");
  await until(() => tap.heldCount > 0);
  await channel.prefetch(1_000, true);
  await sleep(2);
  await site.burst(channel, "q", 100, 1);
  tap.release();
  await purged;
  await expect.poll(() => received).toBe(101);
});

it("drops nothing when one read from NATS uses up the window of a consumer's socket", async () => {
  const { tap, channel } = await tapped();
  let received = 0;
  await channel.consume("q", () => received++, { noAck: true });
  for (let round = 1; round <= 3; round++) {
    tap.deafen();
    const confirmed = site.burst(channel, "q", 3_000, 1);
    await sleep(300);
    tap.release();
    await confirmed;
    await expect.poll(() => received).toBe(round * 3_000);
  }
});
