// What happens to messages whose connection, gateway or lock was lost.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { renewLock, updateDisposition } from "../../src/operations/locks.ts";
import { renewSessionLock, setSessionState } from "../../src/operations/sessions.ts";
import { requeueLostDeliveries } from "../../src/queue/lost-deliveries.ts";
import { OrphanedLocks } from "../../src/queue/orphaned-locks.ts";

it.for<[object, number[]]>([
  [{}, [2, 3, 4]],
  [{ here: 3 }, [2, 4]],
  [{ arrived: 3 }, [2, 4]],
  [{ leased: [3] }, [2, 4]],
  [{ elsewhere: new Set([3]) }, [2, 4]],
  [{ elsewhere: undefined }, []],
  [{ restarts: 1 }, []],
])("of the pending deliveries 2 to 4, with %j, a reconnect requeues %j", async ([change, requeued]) => {
  const scene = { here: 0, arrived: 0, leased: [], elsewhere: new Set<number>(), restarts: 0, ...change };
  const store = {
    restarts: 0,
    consumers: { pendingRange: async () => ({ first: 2, last: 4, ackSubjectOf: String }), nak: vi.fn() },
    browse: async (_: string, first: number) => [{ sequence: first }, { sequence: first + 1 }],
    holders: {
      async heldByOthers() {
        scene.here = scene.arrived;
        store.restarts = scene.restarts;
        return scene.elsewhere;
      },
    },
  };
  const queue = {
    hasHere: (sequence: number) => sequence === scene.here,
    lockLeases: { lockedAmong: async () => scene.leased },
    removals: { requeue: (_: number, nak: () => void) => nak() },
    consumer: "",
    active: "",
    subject: "",
    ackWaitMs: 60_000,
  };
  await requeueLostDeliveries(fake(store), fake(queue));
  expect(store.consumers.nak.mock.calls.flat()).toEqual(requeued.map(String));
});

it.for<[object, boolean]>([
  [{}, true],
  [{ attempts: 1 }, false],
  [{ time: 1 }, false],
  [{ record: { time: 1 } }, false],
  [{ record: { attempts: 1 } }, false],
  [{ record: { attempts: 1 }, attempts: 3 }, true],
  [{ returns: 1 }, false],
  [{ returns: 1_000, attempts: 3 }, true],
  [{ returns: 1_001, attempts: 3 }, false],
  [{ hasLostGateway: false }, false],
  [{ isHeld: true }, false],
])("a redelivery with %j counts as a failure: %s", async ([change, isOrphaned]) => {
  const scene = {
    sequence: 1,
    attempts: 2,
    time: 0,
    record: undefined,
    returns: 0,
    hasLostGateway: true,
    isHeld: false,
    ...change,
  };
  const store = {
    clock: { now: () => 100 },
    announcements: { hasLostGateway: () => scene.hasLostGateway },
    holders: { isHeldElsewhere: async () => scene.isHeld },
  };
  const locks = new OrphanedLocks(fake(store), "q");
  for (let sequence = 1; sequence <= scene.returns; sequence++) locks.returned(sequence, 1);
  expect(await locks.isOrphaned(fake(scene), scene.record, 100)).toBe(isOrphaned);
});

it.for([
  ["completed", { type: "accepted" }],
  ["abandoned", { undeliverableHere: false }],
  ["defered", { undeliverableHere: true }],
  ["suspended", { type: "rejected" }],
] as const)("a request to make messages %s succeeds only with all their locks", async ([text, outcome]) => {
  for (const [last, status] of [
    ["held", 200],
    ["lost", 410],
  ] as const) {
    const body = { text: () => text, map: () => [], tokens: () => ["held", last].map((token) => Buffer.from(token)) };
    const settle = vi.fn(async (token: Uint8Array) => `${token}` === "held");
    const entity = {
      settle,
      queue: { deadLetters: {} },
      hasLostSession: vi.fn(),
      renew: async (token: Uint8Array) => (`${token}` === "held" ? 1 : undefined),
    };
    for (const operation of [renewLock, updateDisposition])
      expect(await operation.run(fake(body), fake(entity))).toMatchObject({ status });
    expect(settle.mock.calls).toMatchObject([
      [Buffer.from("held"), outcome],
      [Buffer.from(last), outcome],
    ]);
  }
});

it.for([
  ["held", 200],
  ["lost", 410],
  ["unknown", 410],
] as const)("a request about a session that is %s gets %i", async ([state, status]) => {
  const session = { renew: async () => (state === "held" ? 1 : undefined) };
  const entity = {
    session: () => (state === "unknown" ? undefined : session),
    sessions: { setState: async () => state !== "lost" },
    enlist: undefined,
    signal: undefined,
  };
  for (const operation of [renewSessionLock, setSessionState])
    expect(await operation.run(fake({ text: () => "id", has: vi.fn() }), fake(entity))).toMatchObject({ status });
});
