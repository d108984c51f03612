// An instant that a gateway remembers keeps its meaning when the wall clock steps.
import { ok } from "node:assert";
import { sleep } from "../time.ts";
import { Client } from "./client.ts";
import { JOB } from "./prepare.ts";
import { type BusGateway, BusSite } from "./site.ts";

const HOUR_MS = 3_600_000;

/**
 * Runs a scenario on a gateway that shares its machine's clock with NATS. `step` resolves when the gateway knows the
 * new time.
 */
async function withStep(stepMs: number, scenario: (gateway: BusGateway, step: () => Promise<void>) => Promise<void>) {
  const site = new BusSite({ Queues: [{ Name: "jobs", Properties: { LockDuration: "PT1M" } }], Topics: [] });
  await site.start();
  const { now } = Date;
  const step = async () => {
    Date.now = () => now() + stepMs;
    await sleep(10_000);
  };
  try {
    await scenario(site.running[0] as BusGateway, step);
  } finally {
    Date.now = now;
  }
}

const rulesFor = (direction: string, stepMs: number): Record<string, () => Promise<void>> => ({
  [`clock: a lock outlasts a step ${direction}, and AccessedAt follows the new time`]: () =>
    withStep(stepMs, async (gateway, step) => {
      const client = await Client.connect(gateway);
      await client.send("jobs", JOB);
      const delivery = await client.receive(await client.receiver("jobs"));
      await step();
      const { accessedAt } = await gateway.core.run(() => gateway.serviceBus.administration.counts("jobs"));
      await client.settle(delivery, { type: "accepted" });
      const agoMs = Date.now() - accessedAt;
      ok(agoMs >= 0 && agoMs < 11_000, `accessed ${agoMs} ms ago`);
    }),

  [`clock: a new subscription counts as use of its topic after a step ${direction}`]: () =>
    withStep(stepMs, async ({ core, serviceBus: { administration } }, step) => {
      await core.run(() => administration.create("topic", "news", { AutoDeleteOnIdle: "PT5M" }));
      await sleep(200_000);
      await step();
      await core.run(() => administration.create("subscription", "news/subscriptions/late", {}));
      await sleep(250_000);
      ok(await core.run(() => administration.get("news")), "the topic is deleted");
    }),
});

export const CLOCK_RULES: Readonly<Record<string, () => Promise<void>>> = {
  ...rulesFor("back", -HOUR_MS),
  ...rulesFor("forward", HOUR_MS),
};
