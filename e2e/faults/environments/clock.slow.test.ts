// The gateway's wall clock is set forwards or back while it runs.
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, it, vi } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openChannel } from "../answers/stage.ts";

const HALF_HOUR_MS = 1_800_000;

function shiftClock(offsetMs: number): void {
  const { now } = Date;
  vi.spyOn(Date, "now").mockImplementation(() => now() + offsetMs);
}

afterEach(async () => {
  vi.restoreAllMocks();
  await releaseAll();
});

it("a jump of the clock does not count as a queue's idle time", async () => {
  const gateway = await bootGateway();
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work", { expires: 600_000 });
  await publish(channel, "", "work", "kept");
  shiftClock(HALF_HOUR_MS);
  await sleep(500);
  vi.restoreAllMocks();
  expect(await drain(channel, "work")).toEqual(["kept"]);
  await gateway.stop();
});

it("a message expires soon after a slow clock was corrected", async () => {
  const gateway = await bootGateway();
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("dead");
  await channel.assertQueue("work", { messageTtl: 1_000, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  shiftClock(-HALF_HOUR_MS);
  await publish(channel, "", "work", "expired");
  await sleep(1_500);
  vi.restoreAllMocks();
  await expect.poll(() => drain(channel, "dead")).toEqual(["expired"]);
  await gateway.stop();
});
