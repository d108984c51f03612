// The judgement of a queue's consumers from its readings, one every ten seconds, with `AMQP_QUEUE_TROUBLE_AFTER=60`.
import { expect, it } from "vitest";
import { toPeriods } from "../src/health/applications/finding.ts";
import { Backlog } from "../src/health/applications/queues/backlog.ts";
import type { Reading } from "../src/health/applications/queues/reading.ts";

const IDLE = { ready: 0, unacked: 0, consumers: 0, delivered: 0, redelivered: 0, acknowledged: 0, settled: 0 };
const client = { name: "billing", user: "app", peer: "10.0.0.7:50412" };

const warningOf = ({ findings }: Backlog): string | undefined => findings.find(({ isHarm }) => isHarm)?.kind;

/** The kinds of trouble after each of so many steps. */
function follow(read: (step: number) => Partial<Reading>, steps: number = 12): readonly (string | undefined)[] {
  const reading = (step: number): Reading => {
    const given = { ...IDLE, role: "work" as const, ...read(step) };
    return { ...given, at: 10_000 * step, clients: given.consumers > 0 ? [client] : [] };
  };
  const backlog = new Backlog({ vhost: "/", queue: "orders" }, toPeriods(60_000), reading(0));
  return Array.from({ length: steps }, (_, step) => {
    backlog.record(reading(step));
    return warningOf(backlog);
  });
}

const working = (count: number): Partial<Reading> => ({ delivered: count, acknowledged: count, settled: count });
const holding = (count: number, step: number, oldest: number = 0): Partial<Reading> => ({
  holders: [{ key: "", sequence: oldest, client, count, heldMs: 10_000 * step }],
});
const requeuing = (count: number): Partial<Reading> => ({ delivered: count, redelivered: count, settled: count });

it.each<[string, string, (step: number) => Partial<Reading>]>([
  ["a backlog that grows without a consumer", "consumers-missing", (step) => ({ ready: step })],
  ["a backlog whose consumer has died", "consumers-missing", (step) => ({ ready: 5, consumers: step < 2 ? 1 : 0 })],
  ["a consumer that holds its prefetch", "consumers-stuck", () => ({ ready: 5, unacked: 10, consumers: 1 })],
  [
    "a consumer without a prefetch limit",
    "consumers-stuck",
    (step) => ({ unacked: step, delivered: step, consumers: 1 }),
  ],
  ["a consumer that gives no credit", "consumers-stuck", (step) => ({ ready: step, consumers: 1 })],
  [
    "a hung consumer beside a healthy one",
    "consumers-stuck",
    (step) => ({ unacked: 1, consumers: 2, ...working(50 * step), ...holding(1, step) }),
  ],
  ["a large batch that nobody reads", "consumers-missing", (step) => ({ ready: step === 0 ? 0 : 5_000 })],
  [
    "a slow consumer",
    "backlog-growing",
    (step) => ({ ready: 480 * step, unacked: 1, consumers: 1, ...working(20 * step) }),
  ],
  ["a client that polls too rarely", "backlog-growing", (step) => ({ ready: 10 * step, ...working(step) })],
  ["a consumer that requeues", "redelivery-loop", (step) => ({ unacked: 1, consumers: 1, ...requeuing(step) })],
  ["a consumer that crashes", "redelivery-loop", (step) => ({ ready: 1, consumers: step % 2, ...requeuing(2 * step) })],
])("reports %s after the period, and not before", (_, kind, read) => {
  const kinds = follow(read);
  expect(kinds.slice(0, 6)).toEqual(Array(6).fill(undefined));
  expect(kinds.at(-1)).toBe(kind);
});

it.each<[string, (step: number) => Partial<Reading>]>([
  ["an idle consumer", () => ({ consumers: 1 })],
  ["old messages that nobody has ever consumed", () => ({ ready: 100 })],
  ["one waiting message in a new queue", (step) => ({ ready: Math.min(step, 1) })],
  ["a backlog that shrinks slowly", (step) => ({ ready: 100 - step, unacked: 1, consumers: 1, ...working(step) })],
  [
    "a slow consumer with a large prefetch",
    (step) => ({ unacked: 500, consumers: 1, ...working(step), ...holding(500, step, step) }),
  ],
  ["a client that polls", (step) => ({ ready: 10, ...working(step) })],
  [
    "a long job behind which nothing waits",
    (step) => ({ unacked: 1, consumers: 1, delivered: 1, ...holding(1, step) }),
  ],
  ["a retry or dead-letter queue", (step) => ({ ready: step, role: "parking" })],
  ["dead letters that a tool has read", (step) => ({ ready: step, role: "parking", consumers: step === 1 ? 1 : 0 })],
  [
    "redeliveries that are acknowledged",
    (step) => ({ ready: 9, consumers: 1, ...working(9 * step), redelivered: 9 * step }),
  ],
  [
    "a few failures among many",
    (step) => ({ ready: 9, consumers: 1, ...working(100 * step), delivered: 105 * step, redelivered: 5 * step }),
  ],
  ["one burst of failures", (step) => ({ consumers: 1, ...requeuing(step > 1 ? 500 : 0) })],
])("does not report %s", (_, read) => {
  expect(new Set(follow(read, 60))).toEqual(new Set([undefined]));
});

it("reports a work queue with a time to live whose consumer has died", () => {
  expect(follow((step) => ({ ready: step < 8 ? 0 : 1, consumers: step < 8 ? 1 : 0, role: "parking" }), 20).at(-1)).toBe(
    "consumers-missing",
  );
});

it.each([
  [{ vhost: "/", queue: "orders" }, "requeues its messages"],
  [{ entity: "orders" }, "return when their locks expire"],
])("says what closing a stuck consumer of %j does", (labels, effect) => {
  const stuck: Reading = { ...IDLE, role: "work", ready: 5, unacked: 1, consumers: 1, at: 0, clients: [client] };
  const backlog = new Backlog(labels, toPeriods(60_000), stuck);
  for (const at of [0, 600_000]) backlog.record({ ...stuck, at });
  expect(backlog.findings).toMatchObject([{ kind: "consumers-stuck", remedy: expect.stringContaining(effect) }]);
});

it("ends the trouble when messages are settled again", () => {
  const kinds = follow((step) => ({ ready: 5, unacked: 1, consumers: 1, ...working(step < 10 ? 0 : 1) }));
  expect(kinds.slice(9)).toEqual(["consumers-stuck", undefined, undefined]);
});

it("gives a consumer the whole period after an outage, and reports one that does not come back", () => {
  const reading = (at: number, consumers: number): Reading => ({
    ...IDLE,
    at,
    ready: 5,
    consumers,
    clients: [],
    role: "work" as const,
  });
  const backlog = new Backlog({ vhost: "/", queue: "orders" }, toPeriods(60_000), reading(0, 1));
  backlog.record(reading(0, 1));
  backlog.interrupt();
  backlog.record(reading(600_000, 0));
  expect(warningOf(backlog)).toBeUndefined();
  backlog.record(reading(660_000, 0));
  expect(warningOf(backlog)).toBe("consumers-missing");
});
