// One scenario for each feature of the RabbitMQ profile: it declares a round's topology and fills its queues.
// A failed declaration ends the round, because a repeated one could be overtaken by the first.
import type { Channel } from "amqplib";
import type { Random } from "../../../harness/random.ts";
import { BODY_BYTES, bodyOf, type Client } from "./client.ts";
import { delayedExchange, delayedRetry, deliveryDelay, expiry } from "./delays.ts";
import { DEAD, type Limit, MAIN } from "./ledger.ts";
import { autoDelete, singleActive } from "./subscribers.ts";

export type Scenario = (client: Client, random: Random) => Promise<void>;

const OTHER = "other";
const OVERFLOWS = ["drop-head", "reject-publish", "reject-publish-dlx"] as const;

/** Records a limit by count or bytes, and returns it as a policy definition. */
function drawLimit({ ledger }: Client, random: Random, overflow: Limit["overflow"]): object {
  const messages = random.integer(2, 20);
  ledger.limit = { messages, overflow };
  return { overflow, ...random.pick([{ "max-length": messages }, { "max-length-bytes": messages * BODY_BYTES }]) };
}

/** The main queue beside an unlimited one, which gets the same messages. */
async function declareLimited(client: Client, definition: object = {}): Promise<void> {
  const all = { ...definition, "dead-letter-exchange": "", "dead-letter-routing-key": client.fullName(DEAD) };
  await client.declareExchange("fanout");
  await client.declareQueue(MAIN, Object.fromEntries(Object.entries(all).map(([key, value]) => [`x-${key}`, value])));
  for (const queue of [OTHER, DEAD]) await client.declareQueue(queue);
  for (const queue of [MAIN, OTHER]) await client.bind(queue);
}

function lengthLimit(overflow: Limit["overflow"]): Scenario {
  return async (client, random) => {
    await declareLimited(client, drawLimit(client, random, overflow));
    await client.fill(() => ({ queues: [MAIN, OTHER] }));
  };
}

const contestedLimit: Scenario = async (client, random) => {
  await declareLimited(client, drawLimit(client, random, "reject-publish"));
  await client.rush(() => ({ queues: [MAIN, OTHER] }));
};

const requeues: Scenario = async (client) => {
  await client.declareExchange("fanout");
  await client.declareQueue(MAIN);
  await client.bind(MAIN);
  await client.fill(() => ({ queues: [MAIN] }));
  await client.shuffle(MAIN);
};

/** A policy precedes its queue, and is then kept, changed or deleted. */
const policies: Scenario = async (client, random) => {
  const route = random.pick(["policies", "operator-policies"]);
  const setLimit = () => client.setPolicy(route, MAIN, drawLimit(client, random, random.pick(OVERFLOWS)));
  await setLimit();
  await declareLimited(client);
  if (random.chance(0.6)) await setLimit();
  else if (random.chance(0.5)) {
    await client.deletePolicy(route);
    client.ledger.limit = { messages: Number.POSITIVE_INFINITY, overflow: "drop-head" };
  }
  await client.fill(() => ({ queues: [MAIN, OTHER] }));
};

const priorities: Scenario = async (client, random) => {
  const { args, standard, highest } = random.pick([
    { args: { "x-max-priority": 5 }, standard: 0, highest: 5 },
    { args: { "x-queue-type": "quorum" }, standard: 4, highest: 31 },
  ]);
  await client.declareExchange("fanout");
  await client.declareQueue(MAIN, args);
  await client.bind(MAIN);
  await client.fill(() => {
    const priority = random.pick([undefined, 1, 5, 40]);
    return {
      queues: [MAIN],
      priority: Math.min(priority ?? standard, highest),
      options: priority === undefined ? {} : { priority },
    };
  });
};

const headers: Scenario = async (client, random) => {
  await client.declareExchange("headers");
  for (const queue of [MAIN, OTHER]) await client.declareQueue(queue);
  await client.bind(MAIN, "", { "x-match": "any", a: true, b: true });
  await client.bind(MAIN, "", { a: true }); // a second path to the same queue
  await client.bind(OTHER, "", { "x-match": "all", a: true, b: true });
  await client.fill(() => {
    const [a, b] = [random.chance(0.6), random.chance(0.6)];
    return { queues: [...(a || b ? [MAIN] : []), ...(a && b ? [OTHER] : [])], options: { headers: { a, b } } };
  });
};

const consistentHash: Scenario = async (client, random) => {
  const byHeader = random.chance(0.5);
  const queues = [MAIN, OTHER];
  await client.declareExchange("x-consistent-hash", byHeader ? { "hash-header": "hashKey" } : {});
  for (const queue of queues) {
    await client.declareQueue(queue);
    await client.bind(queue, `${random.integer(1, 3)}`);
  }
  await client.fill(() => {
    const hashKey = `${random.integer(0, 7)}`;
    return {
      queues,
      hashKey,
      key: byHeader ? `${random.integer(0, 999)}` : hashKey,
      options: { headers: { hashKey } },
    };
  });
};

/** Acknowledges a message of the main queue and publishes to the other one. */
async function transact(client: Client, random: Random, channel: Channel): Promise<void> {
  const taken = await channel.get(client.fullName(MAIN));
  if (taken === false) return;
  const outputs = Array.from({ length: random.integer(1, 4) }, () => client.ledger.publishing({ queues: [OTHER] }));
  for (const output of outputs) output.outcome = "rolled back";
  client.acknowledge(channel, MAIN, taken, outputs);
  for (const output of outputs) channel.sendToQueue(client.fullName(OTHER), bodyOf(output), { persistent: true });
  if (random.chance(0.3)) return await tx(channel, "rollback");
  for (const output of outputs) output.outcome = "unknown";
  await tx(channel, "commit");
  for (const output of outputs) output.outcome = "confirmed";
}

/** amqplib encodes the methods of class 90, but has no functions for them. */
async function tx(channel: Channel, method: "select" | "commit" | "rollback"): Promise<void> {
  const id = (90 << 16) + { select: 10, commit: 20, rollback: 30 }[method];
  await (channel as Channel & { rpc(id: number, fields: object, reply: number): Promise<unknown> }).rpc(id, {}, id + 1);
}

const transactions: Scenario = async (client, random) => {
  await client.declareExchange("fanout");
  for (const queue of [MAIN, OTHER]) await client.declareQueue(queue);
  await client.bind(MAIN);
  await client.fill(() => ({ queues: [MAIN] }));
  for (let channels = 0; channels < 6; channels++) {
    await client.attempt(async ({ connection }) => {
      const channel = (await connection.createChannel()).on("error", () => undefined);
      const closed = new Promise((resolve) => channel.once("close", resolve));
      await tx(channel, "select");
      for (let left = random.integer(1, 8); left > 0; left--) await transact(client, random, channel);
      await Promise.race([channel.close(), closed]);
    });
  }
};

/** A stream queue beside a classic one. It is the main queue, so its order is checked. */
const stream: Scenario = async (client) => {
  await client.declareExchange("fanout");
  await client.declareStream(MAIN);
  await client.declareQueue(OTHER);
  for (const queue of [MAIN, OTHER]) await client.bind(queue);
  await client.fill(() => ({ queues: [MAIN, OTHER] }));
};

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...Object.fromEntries(OVERFLOWS.map((overflow) => [overflow, lengthLimit(overflow)])),
  "contested-limit": contestedLimit,
  requeues,
  policies,
  priorities,
  headers,
  "consistent-hash": consistentHash,
  transactions,
  stream,
  "delayed-exchange": delayedExchange,
  "delivery-delay": deliveryDelay,
  "delayed-retry": delayedRetry,
  expiry,
  "single-active": singleActive,
  "auto-delete": autoDelete,
};
