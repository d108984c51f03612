import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished } from "vitest";
import type { Store } from "../../src/nats/store.ts";
import { Deferrals } from "../../src/queue/deferrals.ts";
import { Records } from "../../src/queue/records.ts";
import { SessionReader } from "../../src/queue/session-reader.ts";

const MESSAGES = [1, 2, 3, 4].map((sequence) => ({ subject: "s", sequence, time: 0, payload: new Uint8Array(1) }));
const store = fake<Store>({
  log: console,
  restarts: 0,
  arrivals: { listen: () => () => undefined, follow: () => undefined },
  get: async (query) => ("seq" in query ? MESSAGES[query.seq - 1] : undefined),
  browseInTurn: async (_: string, from: number, count: number) => MESSAGES.slice(from - 1, from - 1 + count),
  isClustered: false,
  replication: {},
});

/** Resolves to the sequences of up to `count` messages. */
function receive(reader: SessionReader, count: number): Promise<number[]> {
  const sequences: number[] = [];
  return new Promise((resolve) => {
    const pull = reader.pull({
      message: ({ sequence }) => {
        if (sequences.push(sequence) === count) resolve(sequences);
      },
      ended: () => resolve(sequences),
    });
    pull.request(count, false);
  });
}

it.for([
  { requeued: [], next: [4] },
  { requeued: [1, 2], next: [1, 2, 4] },
  { requeued: [3, 2, 1], next: [1, 2, 3, 4] },
  { requeued: [1, 3, 2], next: [1, 2, 3, 4] },
  { requeued: [2, 3, 2], next: [2, 3, 4] },
])("a session delivers $next after $requeued were requeued", async ({ requeued, next }) => {
  const reader = new SessionReader(store, ["s"], new Deferrals(store, new Records(store, "r")));
  onTestFinished(() => reader.close());
  expect(await receive(reader, 3)).toEqual([1, 2, 3]);
  for (const sequence of requeued) reader.requeue(sequence);
  expect(await receive(reader, 10)).toEqual(next);
});
