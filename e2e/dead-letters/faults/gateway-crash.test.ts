// Dead letters, and single active and exclusive consumers, while gateways stop and die: two of them on one nats-server.
import type { ConfirmChannel } from "amqplib";
import { afterAll, afterEach, beforeEach, expect, it } from "vitest";
import { isLongRun } from "../../harness/long-run.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { Fleet, quiet, Taker } from "../../harness/sites/fleet.ts";

let fleet: Fleet;
beforeEach(async () => {
  fleet = await Fleet.start(2);
});
afterEach(async () => {
  await fleet.disconnect();
});
afterAll(releaseAll);

/** Puts messages into the queue `waiting`, which expire after a while and then go to the queue `due`. */
async function sendExpiring(channel: ConfirmChannel, count: number): Promise<void> {
  await channel.assertQueue("due");
  const arguments_ = { "x-message-ttl": 3_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "due" };
  await channel.assertQueue("waiting", { arguments: arguments_ });
  for (let n = 0; n < count; n++) channel.sendToQueue("waiting", Buffer.from(`${n}`));
  await channel.waitForConfirms();
}

it("every expired message arrives, though the gateway that expires them is killed", async () => {
  const channel = await fleet.confirms(1);
  const count = 20_000;
  await sendExpiring(channel, count);
  await until(async () => (await channel.checkQueue("due")).messageCount > 1_000);
  await fleet.gateway(0).crash();
  const seen = new Set<string>();
  await channel.consume("due", (message) => message && seen.add(message.content.toString()), { noAck: true });
  await until(() => seen.size === count);
  expect(await channel.checkQueue("waiting")).toMatchObject({ messageCount: 0 });
});

it("every expired message arrives once, though the gateway that expires them is stopped", async () => {
  const channel = await fleet.confirms(1);
  const count = 10_000;
  await sendExpiring(channel, count);
  const taker = await Taker.on(channel, "due");
  await until(() => taker.messages.length > 0);
  await fleet.gateway(0).stop();
  await until(() => new Set(taker.texts).size === count);
  expect(taker.texts.length).toBe(count);
});

if (isLongRun)
  it("a queue that expires at once does not keep another one's messages", async () => {
    const channel = await fleet.confirms(0);
    await channel.assertQueue("due");
    const policy = { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "due" };
    await channel.assertQueue("many", { arguments: { "x-message-ttl": 5_000 } });
    await channel.assertQueue("few", { arguments: policy });
    for (let n = 0; n < 50_000; n++) channel.sendToQueue("many", Buffer.from("x"));
    await channel.waitForConfirms();
    await until(async () => (await channel.checkQueue("many")).messageCount < 50_000);
    channel.sendToQueue("few", Buffer.from("y"), { expiration: "100" });
    await until(async () => (await channel.checkQueue("due")).messageCount === 1);
    await until(async () => (await channel.checkQueue("many")).messageCount === 0);
  });

it.each([
  ["a single active consumer", "leads", { "x-single-active-consumer": true }, false, 0],
  ["a single active consumer", "follows", { "x-single-active-consumer": true }, false, 1],
  ["an exclusive consumer", "follows", {}, true, 1],
])("the next one after %s gets first what that held when its gateway, which %s, is killed", async (...row) => {
  const [, , arguments_, exclusive, victim] = row;
  const [first, other] = [await fleet.channel(victim), await fleet.connect(1 - victim)];
  const publisher = await fleet.confirms(1 - victim);
  await publisher.assertQueue("q", { arguments: arguments_ });
  await first.prefetch(2);
  const holder = await Taker.on(first, "q", { exclusive });
  const texts = Array.from({ length: 200 }, (_, n) => `${n}`);
  for (const text of texts) publisher.sendToQueue("q", Buffer.from(text));
  await expect.poll(() => holder.texts).toEqual(["0", "1"]);
  const consume = async () => Taker.on(quiet(await other.createChannel()), "q", { exclusive });
  const succeeding = until(() => consume().catch((): false => false));
  // An exclusive one is refused until the other has ended.
  if (!exclusive) await succeeding;
  await fleet.gateway(victim).crash();
  const { messages } = await succeeding;
  await expect.poll(() => messages.length).toBe(texts.length);
  expect(messages.map(({ content }) => content.toString())).toEqual(texts);
});
