// What becomes of the parts of a transaction, in whichever way it ends.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { OutcomeEvent } from "@amqp/engine10";
import { fake } from "@amqp/harness/fake.ts";
import { afterEach, expect, it, vi } from "vitest";
import type { CommitOutcome } from "../../../core/src/ports/virtual-host.ts";
import { IN_DOUBT, type TransactionalState, Transactions } from "../../src/amqp10/transactions/transactions.ts";

/** A delivery that notes how it ended, and its transfer. */
class Sent {
  readonly ends: unknown[] = [];
  readonly context: { settle(outcome: string): void } = { settle: (outcome) => this.ends.push(outcome) };
  settle = (state: unknown): void => void this.ends.push(state);
}

afterEach(() => vi.useRealTimers());

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

function heapUsed(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

/** Milliseconds. */
const TIMEOUT = 60_000;

it("a commit that throws returns the settled deliveries", async () => {
  const sent = new Sent();
  const transactions = new Transactions<never, Sent["context"]>(
    () => Promise.reject(new Error("no sync")),
    0,
    () => undefined,
  );
  const txnId = transactions.declare({}) as Uint8Array;
  transactions.end(sent.context, { type: "transactional-state", txnId, outcome: undefined }, "complete", undefined);
  await expect(transactions.discharge(txnId, { fail: false })).rejects.toThrow("no sync");
  expect(sent.ends).toEqual(["requeue"]);
});

function open(outcome: CommitOutcome = "stored", timeout = TIMEOUT) {
  const commits: unknown[] = [];
  const commit = async (messages: readonly string[], settlements: readonly { readonly outcome: string }[]) => {
    commits.push([...messages, ...settlements.map((each) => each.outcome)]);
    return outcome;
  };
  const timedOut = vi.fn<() => void>();
  const transactions = new Transactions<string, Sent["context"]>(commit, timeout, timedOut);
  const coordinator = {};
  const txnId = transactions.declare(coordinator) as Uint8Array;
  const state: TransactionalState = { type: "transactional-state", txnId, outcome: { type: "accepted" } };
  const settle = (settled: boolean): Sent => {
    const sent = new Sent();
    transactions.settle(fake<OutcomeEvent>({ deliveries: [sent], settled }), state, "complete");
    return sent;
  };
  return { transactions, coordinator, txnId, state, settle, commits, timedOut };
}

it("a commit has all parts, and tells the client the outcomes that it waits for", async () => {
  const { transactions, txnId, state, settle, commits } = open();
  expect(transactions.publish(state, "a", 1)).toBeUndefined();
  const [settled, unsettled] = [settle(true), settle(false)];
  expect(await transactions.discharge(txnId, { fail: false })).toBeUndefined();
  expect(commits).toEqual([["a", "complete", "complete"]]);
  expect([settled.ends, unsettled.ends]).toEqual([[], [{ type: "accepted" }]]);
  expect(await transactions.discharge(txnId, { fail: false })).toMatchObject({
    condition: "amqp:transaction:unknown-id",
  });
});

it.each([
  ["asked for", "stored", true],
  ["of a commit that is refused", "full", false],
] as const)(
  "a rollback %s requeues the settled messages, and leaves the others with the client",
  async (_, outcome, fail) => {
    const { transactions, txnId, settle } = open(outcome);
    const [settled, unsettled] = [settle(true), settle(false)];
    const error = await transactions.discharge(txnId, { fail });
    if (fail) expect(error).toBeUndefined();
    else expect(error).toMatchObject({ condition: "amqp:transaction:rollback" });
    expect([settled.ends, unsettled.ends]).toEqual([["requeue"], []]);
  },
);

it("a coordinator that ends rolls back its own", () => {
  const { transactions, coordinator, state, settle } = open();
  const settled = settle(true);
  transactions.abandon({});
  expect(settled.ends).toEqual([]);
  transactions.abandon(coordinator);
  expect(settled.ends).toEqual(["requeue"]);
  expect(transactions.publish(state, "a", 1)).toMatchObject({ condition: "amqp:transaction:unknown-id" });
});

it("a commit that is not answered is neither", async () => {
  const { transactions, txnId, state } = open("unknown");
  transactions.publish(state, "a", 1);
  expect(await transactions.discharge(txnId, { fail: false })).toBe(IN_DOUBT);
});

it("one in which nothing is done for too long is rolled back, and holds nothing", async () => {
  vi.useFakeTimers();
  const { transactions, txnId, state, settle, commits, timedOut } = open();
  vi.advanceTimersByTime(10 * TIMEOUT); // nothing was done in it yet
  expect(transactions.publish(state, "a", 20_000_000)).toBeUndefined();
  vi.advanceTimersByTime(TIMEOUT - 1);
  const [settled, unsettled] = [settle(true), settle(false)];
  vi.advanceTimersByTime(TIMEOUT - 1);
  expect([settled.ends, unsettled.ends]).toEqual([[], []]);
  vi.advanceTimersByTime(1);
  expect([settled.ends, unsettled.ends]).toEqual([
    ["requeue"],
    ["requeue", { type: "modified", deliveryFailed: true }],
  ]);
  expect(timedOut).toHaveBeenCalledOnce();
  const other = { ...state, txnId: transactions.declare({}) as Uint8Array };
  expect(transactions.publish(other, "b", 20_000_000)).toBeUndefined(); // there is room again
  expect(transactions.publish(state, "c", 1)).toMatchObject({ condition: "amqp:transaction:timeout" });
  const late = settle(true);
  vi.advanceTimersByTime(TIMEOUT);
  expect(late.ends).toEqual(["requeue"]);
  expect(await transactions.discharge(txnId, { fail: false })).toMatchObject({ condition: "amqp:transaction:timeout" });
  expect(commits).toEqual([]);
});

it("without a timeout one may be idle for ever", () => {
  vi.useFakeTimers();
  const { settle } = open("stored", 0);
  const settled = settle(true);
  vi.advanceTimersByTime(1_000 * TIMEOUT);
  expect(settled.ends).toEqual([]);
});

it("one that is too large is not committed", async () => {
  const { transactions, txnId, state, commits } = open();
  expect(transactions.publish(state, "a", 20_000_000)).toBeUndefined();
  expect(transactions.publish(state, "a", 20_000_000)).toMatchObject({ condition: "amqp:transaction:rollback" });
  expect(await transactions.discharge(txnId, { fail: false })).toMatchObject({
    condition: "amqp:transaction:rollback",
  });
  expect(commits).toEqual([]);
});

it("all that are open hold no more together than one may", async () => {
  const { transactions, txnId, state } = open();
  expect(transactions.publish(state, "a", 20_000_000)).toBeUndefined();
  const other = { ...state, txnId: transactions.declare({}) as Uint8Array };
  expect(transactions.publish(other, "b", 20_000_000)).toMatchObject({ condition: "amqp:transaction:rollback" });
  expect(await transactions.discharge(txnId, { fail: false })).toBeUndefined();
  const next = { ...state, txnId: transactions.declare({}) as Uint8Array };
  expect(transactions.publish(next, "c", 20_000_000)).toBeUndefined();
});

it("an outcome that a client states again and again is not kept each time", async () => {
  const { transactions, txnId, settle } = open();
  let answered = 0;
  const sent = settle(false);
  sent.settle = () => void answered++;
  const { state } = { state: { type: "transactional-state", txnId, outcome: { type: "accepted" } } } as const;
  const event = fake<OutcomeEvent>({ deliveries: [sent], settled: false });
  const before = heapUsed();
  for (let times = 0; times < 1_000_000; times++) transactions.settle(event, state, "complete");
  expect(heapUsed() - before).toBeLessThan(20 * 1024 * 1024);
  expect(await transactions.discharge(txnId, { fail: false })).toMatchObject({
    condition: "amqp:transaction:rollback",
  });
  expect(answered).toBe(0);
});
