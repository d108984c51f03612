// A publisher is slowed by the dead letters that it causes, and no other publisher is. These bounds hold at any
// speed, and bench/progress has those that do not.
import { once } from "node:events";
import type { ConfirmChannel } from "amqplib";
import { expect, it } from "vitest";
import { pause } from "../../harness/amqplib/session.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { fill, openSite, type Site } from "../../harness/sites/distant.ts";
import { server } from "../../harness/sites/site.ts";
import { BODY, FLOODS, MARGIN, runFlood, TO_DEAD } from "./flood.ts";

/** A flood goes on until its worker has had so many jobs, so it never ends beside a worker that it starves. */
const MIN_JOBS = 40;

it.for(FLOODS)(
  "beside a flood, a limit holds and the worker receives (%s, %s, AMQP %s, %i gateways)",
  async ([cause, profile, protocol, gateways]) => {
    const site = await openSite({ profile, distanceMs: 0, gateways });
    // The other floods' messages expire before a busy machine delivers them. The table of endless traffic has longer
    // lifetimes.
    const { mostKept } = await runFlood(site, cause, protocol, cause === "overflow" ? MIN_JOBS : 0);
    expect(mostKept).toBeLessThan(MARGIN);
  },
);

/** Publishes without confirms, as fast as the gateway reads. Resolves early if it reads nothing for a while. */
async function publishUnconfirmed(site: Site, most: number, progress: { sent: number }): Promise<void> {
  const channel = await (await site.connect()).createChannel();
  const body = Buffer.alloc(16_384);
  for (; progress.sent < most; progress.sent++) {
    if (channel.sendToQueue("work", body)) continue;
    const stalled = AbortSignal.timeout(2_000);
    await once(channel, "drain", { signal: stalled }).catch(() => undefined);
    if (stalled.aborted) return;
  }
}

async function declareFull(site: Site, overflow: string): Promise<ConfirmChannel> {
  const channel = await site.channel();
  for (const queue of ["dead", "quiet"]) await channel.assertQueue(queue);
  await channel.assertQueue("work", { ...TO_DEAD, maxLength: 10, overflow });
  await fill(channel, "work", 10, BODY);
  return channel;
}

it("only the publisher of a full queue pauses while its dead letters are not stored", async () => {
  const tap = await NatsTap.start((await server("")).port);
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1, env: { NATS_URL: tap.url } });
  const channel = await declareFull(site, "drop-head");
  tap.hold(/^amqp\._\.dead$/);
  const progress = { sent: 0 };
  await publishUnconfirmed(site, 12_000, progress);
  expect(progress.sent).toBeLessThan(6_000);
  await fill(channel, "quiet", 2_000, BODY);
});

it("the gateway holds few of the messages that reject-publish-dlx has rejected", async () => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 25, gateways: 1 });
  const channel = await declareFull(site, "reject-publish-dlx");
  const progress = { sent: 0 };
  const publishing = publishUnconfirmed(site, 16_000, progress).then(() => true);
  let mostHeld = 0;
  for (let isOver = false; !isOver;) {
    isOver = await Promise.race([publishing, pause(200).then(() => false)]);
    const { sent } = progress;
    mostHeld = Math.max(mostHeld, sent - (await channel.checkQueue("dead")).messageCount);
  }
  expect(mostHeld).toBeLessThan(5_000);
});

it("a delay queue's flood reaches a full target whose worker keeps making room", async () => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1 });
  const [worker, publisher] = [await site.channel(), await site.channel()];
  await worker.assertQueue("dead", { maxLength: 500, overflow: "reject-publish" });
  await worker.assertQueue("wait", { ...TO_DEAD, messageTtl: 0 });
  let received = 0;
  await worker.consume("dead", () => received++, { noAck: true });
  await fill(publisher, "wait", 8_000, BODY);
  await expect.poll(() => received).toBe(8_000);
});
