// A session's next holder beside a follower that still has the messages which the previous holder has completed.
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished } from "vitest";
import type { Store } from "../../src/nats/store.ts";
import { Deferrals } from "../../src/queue/deferrals.ts";
import { Records } from "../../src/queue/records.ts";
import { SessionReader } from "../../src/queue/session-reader.ts";

/** Far more than the leader confirms at the start of any session. */
const MESSAGES = 3_000;

const onFollower = Array.from({ length: MESSAGES }, (_, index) => ({
  subject: "s",
  sequence: index + 1,
  time: 0,
  payload: new Uint8Array(1),
}));
const onLeader = onFollower.filter(({ sequence }) => sequence % 10 !== 5);

it("a session delivers no completed message for as long as a follower lags", async () => {
  const store = fake<Store>({
    log: console,
    restarts: 0,
    arrivals: { listen: () => () => undefined, follow: () => undefined },
    get: async (query) => ("seq" in query ? onLeader.find(({ sequence }) => sequence >= query.seq) : undefined),
    browseInTurn: async (_: string, from: number, count: number) => onFollower.slice(from - 1, from - 1 + count),
    isClustered: true,
    replication: { hasReachedAll: async () => false },
  });
  const reader = new SessionReader(store, ["s"], new Deferrals(store, new Records(store, "r")));
  onTestFinished(() => reader.close());
  const delivered: number[] = [];
  await new Promise((ended) =>
    reader.pull({ message: ({ sequence }) => delivered.push(sequence), ended }).request(MESSAGES + 1, false),
  );
  expect(delivered, "the delivered sequences").toEqual(onLeader.map(({ sequence }) => sequence));
});
