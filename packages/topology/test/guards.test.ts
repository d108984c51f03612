// The guards of leases and syncs, each alone and without a server.

import { fake } from "@amqp/harness/fake.ts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { BucketSilent, type Written } from "../src/bucket.ts";
import { Lease } from "../src/lease.ts";
import { Waiters } from "../src/nats/waiters.ts";
import { encodeRecord } from "../src/records.ts";
import { latestRevision } from "../src/sync.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

const after = (ms: number, answer: Written) => () => new Promise<Written>((resolve) => setTimeout(resolve, ms, answer));

/** Takes a lease at revision 5, which takes 100 ms. Later writes get no answer. */
async function take(options: object = {}, holder = "own") {
  const bucket = {
    refresh: vi.fn(after(1e6, 0)).mockImplementationOnce(after(100, 5)),
    read: async () => ({ value: encodeRecord({ holder }), revision: 7 }),
    remove: vi.fn().mockResolvedValue("conflict"),
  };
  const lapsed = vi.fn();
  const taking = Lease.take(fake(bucket), "k", { holder: "own" }, { lapsed, ...options });
  await vi.advanceTimersByTimeAsync(100);
  return { bucket, lapsed, lease: (await taking) as Lease };
}

// The first refresh leaves at 1,100 ms.
it.for<[string, number, () => Promise<Written>, object?]>([
  ["is slow", 3_800, after(500, 6)],
  ["fails", 2_700, () => Promise.reject(new Error("away"))],
  ["is late", 2_700, after(1_700, 6)],
  ["conflicts late", 2_700, after(1_700, "conflict")],
  ["shortens it", 3_800, after(1e6, 6), { maxTtl: 9_000, neededTtl: vi.fn().mockReturnValueOnce(9_000) }],
])("a lease whose refresh %s ends for good at %i ms", async ([, end, refresh, options]) => {
  const { bucket, lease, lapsed } = await take(options);
  bucket.refresh.mockImplementationOnce(refresh);
  await vi.advanceTimersByTimeAsync(end - 101);
  expect(lease.held()).toBe(true);
  await vi.advanceTimersByTimeAsync(1);
  expect(lapsed).toHaveBeenCalledOnce();
  bucket.refresh.mockClear();
  await vi.advanceTimersByTimeAsync(500);
  await lease.release();
  expect([lease.held(), bucket.refresh.mock.calls, bucket.remove.mock.calls]).toEqual([false, [], []]);
});

it.for<[string, boolean, (lease: Lease) => void, object?]>([
  ["was missing before its refresh", true, (lease) => lease.missingAt(5)],
  ["is missing after it", false, (lease) => lease.missingAt(6)],
  ["is abandoned", false, (lease) => lease.abandon()],
  ["lacks what it requires", false, vi.fn(), { requires: () => false }],
])("a lease that %s is held: %s", async ([, isHeld, act, options]) => {
  const { lease } = await take(options);
  act(lease);
  expect(lease.held()).toBe(isHeld);
});

it.for<[string, number[]]>([
  ["own", [5, 7]],
  ["foreign", [5]],
])("a release that finds a later, %s write deletes at %j", async ([holder, revisions]) => {
  const { lease, bucket } = await take({}, holder);
  await lease.release();
  expect(bucket.remove.mock.calls).toEqual(revisions.map((revision) => ["k", revision]));
});

const silent = new BucketSilent("silent");
const denied = new Error("denied");

// Each answer lasts three seconds.
it.for<[(number | Error)[], number | Error]>([
  [[5, 6], 5],
  [[2, 3, 4, 5], 5],
  [[4, 4, 5], 4],
  [[silent, 5], 5],
  [[silent, silent, 5], silent],
  [[denied, 5], denied],
])("after revision 5, the answers %s give %s", async ([answers, expected]) => {
  const began = performance.now();
  const read = async () => {
    const answer = answers[Math.floor((performance.now() - began) / 3_000)];
    if (typeof answer !== "number") throw answer;
    return answer;
  };
  const latest = latestRevision(read, 5, 4_000).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await latest).toBe(expected);
});

it("only the waiters of reached revisions succeed", async () => {
  const waiters = new Waiters();
  const waiting = Promise.allSettled([waiters.wait(2), waiters.wait(3)]);
  waiters.reach(2);
  waiters.reach(1);
  waiters.fail(denied);
  expect([waiters.reached, ...(await waiting)]).toMatchObject([2, { status: "fulfilled" }, { reason: denied }]);
});
