// How a queue with a length limit serves its worker during a flood, and how far it grows while it has no owner.
import { setTimeout as sleep } from "node:timers/promises";
import { BODY, FLOOD_MESSAGES, FLOODS, MARGIN, runFlood, TO_DEAD } from "../../e2e/dead-letters/costs/flood.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import type { Site } from "../../e2e/harness/sites/distant.ts";
import { type Figure, onSite, type Row } from "./row.ts";

/** On average, the worker gets a job in every second round. */
const MAX_MEAN_GAP = 2_000;
/** The takeover lets a round pass every five seconds. */
const MAX_KEPT_IN_TAKEOVER = 12_000;

async function measureGaps(site: Site, protocol: string): Promise<Figure[]> {
  const { gaps } = await runFlood(site, "overflow", protocol);
  return [
    { name: "most confirms between two jobs", value: Math.max(...gaps), bound: MARGIN },
    { name: "mean confirms between two jobs", value: FLOOD_MESSAGES / (gaps.length - 1), bound: MAX_MEAN_GAP },
  ];
}

async function measureTakeover(site: Site): Promise<Figure[]> {
  const [worker, publisher, observer] = [await site.channel(site.leader), await site.channel(), await site.channel()];
  await observer.assertQueue("dead");
  await worker.assertQueue("work", { ...TO_DEAD, maxLength: 1_000 });
  await worker.consume("work", () => undefined);
  await site.leader.crash();
  let [confirmed, mostKept] = [0, 0];
  for (let sent = 0; sent < FLOOD_MESSAGES / 2; sent++) publisher.sendToQueue("work", BODY, {}, () => confirmed++);
  while (confirmed < FLOOD_MESSAGES / 2) {
    await sleep(100);
    const before = confirmed;
    mostKept = Math.max(mostKept, before - (await observer.checkQueue("dead")).messageCount);
  }
  return [{ name: "most messages in the queue", value: mostKept, bound: MAX_KEPT_IN_TAKEOVER }];
}

export const FULL_QUEUES: readonly Row[] = [
  ...FLOODS.filter(([cause]) => cause === "overflow").map(([, profile, protocol, gateways]) => ({
    name: `a worker of a full queue, flooded over AMQP ${protocol}`,
    measure: () => onSite({ profile, distanceMs: 0, gateways }, (site) => measureGaps(site, protocol)),
  })),
  {
    name: "a full queue that gets a new owner",
    async measure() {
      const env = { NATS_URL: (await startNats()).url };
      return await onSite({ profile: "rabbitmq", distanceMs: 0, gateways: 2, env }, measureTakeover);
    },
  },
];
