// Which consumers of entities are replaced or deleted. The stream ends at 9.

import { fake } from "@amqp/harness/fake.ts";
import type { ConsumerInfo } from "@amqp/jetstream/internal";
import { expect, it, onTestFinished, vi } from "vitest";
import { EntityConsumers } from "../src/nats/consumers.ts";

const at = (ms: number) => new Date(ms).toJSON();

function stage(change: object) {
  const scene = {
    position: 5,
    end: 9,
    first: 5,
    ageMs: 250,
    pending: 1,
    isLeaderless: false,
    ...change,
  };
  const info = fake<ConsumerInfo>({
    created: at(0),
    ts: at(scene.ageMs),
    num_ack_pending: scene.pending,
    delivered: { stream_seq: scene.position, consumer_seq: 1, last_active: undefined },
    ack_floor: { stream_seq: 2 },
  });
  const listed = scene.isLeaderless ? ("leaderless" as const) : info;
  const deleted = vi.fn();
  const stream = {
    state: async () => ({ lastSequence: 9 }),
    isBeyondEnd: async (sequence: number) => sequence > scene.end,
    nextAbove: async () => scene.first,
    consumers: {
      delete: deleted,
      pullSubject: String,
      durable: async () => new Map([["q", listed]]),
      require: async () => info,
      infoOrLeaderless: async () => listed,
      create: async (_: object, terms: { isMisplaced(info: object): Promise<boolean> }) => {
        if (await terms.isMisplaced(info)) deleted();
        return info;
      },
    },
    name: "",
  };
  const connection = {
    wire: { subscribe: () => ({ unsubscribe: vi.fn() }) },
    follow: () => vi.fn(),
    maxPayload: 1e6,
    client: { info: undefined, options: undefined },
  };
  const consumers = new EntityConsumers(fake({ stream, connection, log: { error: vi.fn() }, storeDir: undefined }));
  onTestFinished(() => consumers.close());
  return { consumers, deleted };
}

it.for([
  ["repair", { position: 9 }, 0],
  ["repair", { position: 10 }, 1],
  ["repair", { position: 10, end: 10 }, 0],
  ["repair", { isLeaderless: true }, 0],
  ["open", {}, 0],
  ["open", { position: 10 }, 1],
  ["open", { ageMs: 249 }, 1],
  ["open", { ageMs: 249, first: 6 }, 0],
] as const)("%s with %j deletes %i", async ([method, change, deletions]) => {
  const { consumers, deleted } = stage(change);
  await consumers[method]("q", "subject", 1);
  expect(deleted).toHaveBeenCalledTimes(deletions);
});

it.for([
  [{}, [5], 5],
  [{ pending: 0 }, [], 0],
  [{ isLeaderless: true }, [5, 6], 5],
] as const)("with %j, the messages %j may be pending", async ([change, pending, last]) => {
  const { consumers } = stage(change);
  expect(await consumers.mayBePending("q", [5, 6])).toEqual(pending);
  expect(await consumers.pendingRange("q")).toMatchObject({ first: 3, last });
});
