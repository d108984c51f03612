// Keys that never repeat fill the caches of many channels, which share one budget.
import { cachedBytes, MAX_CACHE_BYTES, openCounts } from "@amqp/util";
import { connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";

const CHANNELS = 12;
const KEYS = 4_000;

it("full route caches evict, and every message still finds its queue", async () => {
  const connection = await connect((await bootGateway({ args: ["--profile=rabbitmq"] })).url);
  const first = await connection.createConfirmChannel();
  await first.assertQueue("last");
  await first.bindQueue("last", "amq.topic", "last.#");
  // Each route takes about 750 bytes, so together they need more than the budget.
  const padding = "x".repeat(230);
  let most = 0;
  for (let number = 0; number < CHANNELS; number++) {
    const channel = number === 0 ? first : await connection.createConfirmChannel();
    for (let key = 1; key <= KEYS; key++)
      channel.publish("amq.topic", `${key === KEYS ? "last" : "other"}.${number}.${key}.${padding}`, Buffer.alloc(0));
    await channel.waitForConfirms();
    most = Math.max(most, openCounts()["cached route bytes"] ?? 0);
    expect(cachedBytes()).toBeLessThanOrEqual(MAX_CACHE_BYTES);
  }
  expect(most).toBeGreaterThan(MAX_CACHE_BYTES / 2);
  first.publish("amq.topic", `last.0.${KEYS}.${padding}`, Buffer.alloc(0));
  await first.waitForConfirms();
  await expect.poll(async () => (await first.checkQueue("last")).messageCount).toBe(CHANNELS + 1);
  await connection.close();
  await expect.poll(() => openCounts()["cached route bytes"]).toBeUndefined();
});
