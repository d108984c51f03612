// Each sign of use keeps an entity by itself.

import { fake } from "@amqp/harness/fake.ts";
import type { MessageQuery } from "@amqp/jetstream/internal";
import { expect, it, vi } from "vitest";
import { IdleEntities } from "../../src/entities/idle.ts";

const START = 1_000;
const LIMIT = 100;
const USUAL = {
  elapsed: LIMIT,
  scheduled: 0,
  newest: START,
  storedUse: START,
  writtenAt: START,
  usedAt: START,
  lateUse: START,
  idleElsewhere: LIMIT,
  changedAt: 0,
  subscriptionChangedAt: 0,
  lateChange: 0,
  clockStep: 0,
  isTemporary: false,
  isFull: false,
};

it.for<[object, boolean]>([
  [{}, true],
  [{ elapsed: LIMIT - 1 }, false],
  [{ scheduled: 1 }, false],
  [{ scheduled: 1, isTemporary: true }, true],
  [{ newest: START + 1 }, false],
  [{ storedUse: START + 1 }, false],
  [{ writtenAt: START + 1 }, false],
  [{ usedAt: START + 1 }, false],
  [{ lateUse: START + 1 }, false],
  [{ idleElsewhere: LIMIT - 1 }, false],
  [{ idleElsewhere: undefined }, false],
  [{ changedAt: 1 }, false],
  [{ subscriptionChangedAt: 1 }, false],
  [{ lateChange: 1 }, false],
  [{ clockStep: 5_000 }, true],
  [{ clockStep: 5_001 }, false],
  [{ isFull: true }, true],
])("an otherwise idle entity with %j is deleted: %s", async ([change, isDeleted]) => {
  const later = { ...USUAL, ...change };
  let scene = { ...USUAL, elapsed: 0 };
  let offset = 0;
  const now = () => START + scene.elapsed;
  const record = { kind: "topic" as const, path: "t", isTemporary: later.isTemporary };
  const write = vi.fn().mockResolvedValue(true);
  const records = {
    write,
    follow: vi.fn(),
    remove: vi.fn(),
    get: () => ({ ...record, updatedAt: scene.changedAt }),
    subscriptions: () => (write.mock.calls.length > 0 ? [] : [{ updatedAt: scene.subscriptionChangedAt }]),
    inTurn: async (_: string, work: () => unknown) => work(),
    async read() {
      scene.usedAt = scene.lateUse;
      return { isEnding: undefined, ...record, updatedAt: scene.lateChange };
    },
  };
  const stored: Record<string, object> = {
    due: { time: later.newest },
    "sb.t.used": { time: later.writtenAt, payload: later.storedUse },
  };
  const store = {
    root: "sb",
    maxBatchMessages: 10,
    discarded: vi.fn(),
    catchUp: vi.fn(),
    consumers: { deleteAll: vi.fn() },
    clock: { at: (time: number) => time + offset },
    append: async () => (later.isFull ? Promise.reject(new Error("full")) : 1),
    log: { info: vi.fn() },
    announcements: { idle: async () => scene.idleElsewhere },
    subjects: async (filter: string) => ({ size: filter === "scheduled.*" ? scene.scheduled : 0 }),
    get: async (query: MessageQuery) => ("last_by_subj" in query ? stored[query.last_by_subj] : undefined),
    async state() {
      offset = scene.clockStep;
      return { lastSequence: 1 };
    },
  };
  const entities = {
    idleLimits: () => new Map([["t", LIMIT]]),
    usedAt: () => scene.usedAt,
    find: () => ({ target: { scheduled: "scheduled", due: "due" }, queue: undefined }),
  };
  const verdicts = {
    idleMs: (since: number) => now() - since,
    idle: (since: number, limit: number) => (now() - since >= limit ? { holds: () => true } : undefined),
  };
  const idle = new IdleEntities(fake({ entities, records, store, verdicts, now }));
  for (scene of [{ ...USUAL, elapsed: 0 }, later])
    expect(await idle.sweep().catch((error: Error) => error.message)).toBe(later.isFull ? "full" : undefined);
  expect(write).toHaveBeenCalledTimes(isDeleted ? 1 : 0);
});
