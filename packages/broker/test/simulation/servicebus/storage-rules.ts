// Storage that the gateways have filled stays within its limit, and refuses no settlement. A name begins with its fault
// in planted.ts.
import { ok } from "node:assert";
import { fields, type Outcome, typed } from "../../../../codec10/src/index.ts";
import { PREPAID_DETAIL_BYTES } from "../../../../servicebus/src/nats/prepaid.ts";
import { sleep } from "../time.ts";
import { MAX_DETAIL_CHARS, OUTCOMES, withDetail } from "./actors.ts";
import { Client } from "./client.ts";
import { failureOf, JOB, lockAt, prepare } from "./prepare.ts";
import { BusSite, STORAGE_LIMIT_BYTES } from "./site.ts";

const SUBSCRIPTIONS = ["a", "b", "c", "d", "e"];
const SCHEDULED_MESSAGES = 15;
const SCHEDULE_DELAY_MS = 5_000;

function expectWithinLimit({ nats: { peakBytes } }: BusSite) {
  ok(peakBytes <= STORAGE_LIMIT_BYTES, `storage stays within its limit: it has held ${peakBytes} bytes`);
}

/** Receives so many messages of `jobs`, and then settles each with this outcome. */
async function settleAll(client: Client, count: number, outcome: Outcome) {
  const locks = [];
  while (locks.length < count) locks.push(await lockAt(client));
  for (const { delivery } of locks) {
    const failure = await failureOf(client.settle(delivery, outcome));
    ok(failure === undefined, `storage that gateways have filled refuses no settlement: ${failure}`);
  }
}

export const STORAGE_RULES: Readonly<Record<string, () => Promise<void>>> = {
  // Each schedule fits with its copies when it is sent. All become due together, and their copies do not fit before a
  // receiver has made room.
  "due-unlimited: due messages wait for room": async () => {
    const Subscriptions = SUBSCRIPTIONS.map((Name) => ({ Name }));
    const site = new BusSite({ Queues: [{ Name: "ballast" }], Topics: [{ Name: "events", Subscriptions }] });
    const client = await Client.connect(await site.start());
    await client.send("ballast", { body: Buffer.alloc(950_000) });
    const dueAt = typed("timestamp", BigInt(Date.now() + SCHEDULE_DELAY_MS));
    const scheduled = {
      messageAnnotations: fields({ "x-opt-scheduled-enqueue-time": dueAt }),
      body: Buffer.alloc(4_000),
    };
    for (let count = 0; count < SCHEDULED_MESSAGES; count++) await client.send("events", scheduled);
    await sleep(2 * SCHEDULE_DELAY_MS);
    expectWithinLimit(site);
    await client.settle(await client.receive(await client.receiver("ballast")), OUTCOMES.completed);
    for (const name of SUBSCRIPTIONS) {
      const link = await client.receiver(`events/subscriptions/${name}`);
      for (let count = 0; count < SCHEDULED_MESSAGES; count++) await client.receive(link);
    }
  },

  // The descriptions of these dead letters are larger than the whole reserve.
  "growth-unmeasured: long descriptions stay within the storage's limit": async () => {
    const { site, client } = await prepare(1);
    for (let count = 1; count < 12; count++) await client.send("jobs", JOB);
    await client.send("results", { body: Buffer.alloc(1_000_000) });
    await settleAll(client, 12, withDetail("suspended", "x".repeat(MAX_DETAIL_CHARS)));
    expectWithinLimit(site);
  },

  // Nearly empty queues may send into the reserve. After them, only the room that each message has prepaid is left.
  "room-unpaid: the last message of full storage is settled": async () => {
    const small = ["jobs", "orders", "ticks", "carts", "mails"];
    const site = new BusSite({ Queues: ["ballast", ...small].map((Name) => ({ Name })), Topics: [] });
    const client = await Client.connect(await site.start());
    await client.send("ballast", { body: Buffer.alloc(1_000_000) });
    const sent: string[] = [];
    for (const queue of small) while ((await failureOf(client.send(queue, JOB))) === undefined) sent.push(queue);
    // With its name, this property takes nearly all the room that a message prepays for details.
    const outcome = withDetail("abandoned", "x".repeat(PREPAID_DETAIL_BYTES - 50));
    await settleAll(client, sent.filter((queue) => queue === "jobs").length, outcome);
    expectWithinLimit(site);
  },
};
