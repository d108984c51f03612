// Draws a shovel of any kind, with any options, and with a destination that may be down, missing or unbound.
//
// `$FAR` is this broker through a URI with a host, so that the ledger sees the queues of the "other broker" too.
// `$DOWN` has a port on which nobody listens.
import type { Random } from "../../harness/random.ts";
import { KEYS, LATE_QUEUES, MIDDLE_EXCHANGES } from "./topology.ts";

export type Shovel = Readonly<Record<string, unknown>>;

const HERE = "amqp:///$V";
const EVENTS = { "nats-mode": "events" };

export function drawShovel(random: Random): Shovel {
  const kind = random.pick([ordinary, ordinary, ordinary, ordinary, fromNats, fromNats, toNats]);
  return { ...kind(random), "reconnect-delay": random.chance(0.1) ? 0 : 1 };
}

function ordinary(random: Random): Shovel {
  const source = random.pick<Shovel>([
    { "src-uri": HERE, "src-queue": "q0" },
    { "src-uri": HERE, "src-queue": "q1" },
    { "src-uri": "$FAR", "src-queue": "q0" },
    { "src-uri": HERE, "src-exchange": "in", "src-exchange-key": "#" },
    { "src-uri": HERE, "src-exchange": "in", "src-exchange-key": "#" },
    { "src-uri": HERE, "src-exchange": "in2", "src-exchange-key": "#" },
    { "src-uri": "$FAR", "src-exchange": "far", "src-exchange-key": "#" },
  ]);
  // The virtual host / has none of the exchanges and queues that the messages name.
  const destination = random.chance(0.1)
    ? { "dest-uri": "amqp://" }
    : { "dest-uri": random.pick([HERE, HERE, HERE, "$FAR", "$DOWN"]), ...place(random, source["src-queue"] !== "q1") };
  return {
    ...source,
    ...destination,
    ...some(random, {
      "src-delete-after": random.pick(["queue-length", 0, 2, "never"]),
      "src-prefetch-count": random.pick([1, 2]),
      "src-predeclared": true,
      "src-queue-args": { "x-queue-type": "quorum" },
      "src-consumer-args": { "x-priority": 1 },
      "src-consumer-name": "named",
      "ack-mode": random.pick(["on-publish", "no-ack"]),
      "dest-add-forward-headers": true,
      "dest-add-timestamp-header": true,
      "dest-publish-properties": { app_id: "moved" },
    }),
  };
}

function fromNats(random: Random): Shovel {
  const source = random.chance(0.7)
    ? { "src-subject": "$V.stored.>", "src-stream": "$V", "src-consumer": "c" }
    : { "src-subject": "$V.live.>" };
  return {
    ...{ ...EVENTS, "src-protocol": "nats", ...source, "dest-uri": HERE, ...place(random, true) },
    ...some(random, { "dest-publish-properties": { type: "Event" } }),
  };
}

function toNats(random: Random): Shovel {
  const source = random.pick<Shovel>([
    { ...EVENTS, "src-queue": "q0" },
    { ...EVENTS, "src-exchange": "in" },
    { ...EVENTS, "src-exchange": "in2", "src-queue": "q1" },
    // The ledger answers these calls.
    { "src-queue": "q1" },
  ]);
  const subject = random.pick(["$V.out", "$V.out.>"]);
  return { "src-uri": HERE, ...source, "dest-protocol": "nats", "dest-subject": subject };
}

function place(random: Random, mayBeEarly: boolean): Shovel {
  if (random.chance(0.4)) {
    const queue = random.pick([...LATE_QUEUES, ...(mayBeEarly ? ["q1"] : [])]);
    const options = {
      "dest-predeclared": true,
      "dest-queue-args": { "x-max-length": 2, "x-overflow": "reject-publish" },
    };
    return { "dest-queue": queue, ...some(random, options) };
  }
  const exchange = random.pick([...MIDDLE_EXCHANGES, "e0", "missing"]);
  return { "dest-exchange": exchange, ...(random.chance(0.5) && { "dest-exchange-key": random.pick(KEYS) }) };
}

function some(random: Random, options: Shovel): Shovel {
  const chance = (key: string) => (key === "src-delete-after" ? 0.35 : 0.15);
  return Object.fromEntries(Object.entries(options).filter(([key]) => random.chance(chance(key))));
}
