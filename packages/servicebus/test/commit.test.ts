// A transaction that is not stored settles nothing, and the messages that it completes keep their locks.

import { fake } from "@amqp/harness/fake.ts";
import { Code, JetStreamError } from "@amqp/jetstream";
import { expect, it, vi } from "vitest";
import { committer } from "../src/links/commit.ts";
import { BatchOverflowError } from "../src/nats/journal.ts";
import { QuotaError } from "../src/nats/quota.ts";

const failing = (error: Error): object => ({ append: () => Promise.reject(error) });

it.for<[string, object, object, unknown]>([
  ["nothing fails", {}, {}, "stored"],
  ["a record has changed", { append: async () => undefined }, {}, "lost"],
  ["the second lock has ended", {}, { suspend: () => false }, "lost"],
  ["the second message is gone", {}, { prepare: async () => undefined }, "lost"],
  ["the storage is full", failing(new QuotaError("full")), {}, expect.objectContaining({ description: "full" })],
  ["the batch is too large", failing(new BatchOverflowError()), {}, "too-many"],
  ["NATS refuses", failing(new JetStreamError("no", { code: 1, timeout: false })), {}, "refused"],
  [
    "NATS is away",
    failing(new JetStreamError("down", { code: Code.noResponders, timeout: false })),
    {},
    expect.objectContaining({ description: expect.stringContaining("repeat") }),
  ],
  ["NATS is silent", failing(new JetStreamError("late", { code: 0, timeout: true })), {}, "unknown"],
])("a commit of two settlements when %s", async ([, ofStore, ofSecond, outcome]) => {
  const first = {
    suspend: () => true,
    during: vi.fn(),
    prepare: async () => ({ messages: [{ subject: "record", session: undefined }] }),
    exclusiveUntil: () => 1,
    resume: vi.fn(),
    finish: vi.fn(),
  };
  const second = { ...first, resume: vi.fn(), ...ofSecond };
  const commit = committer(fake({ append: async () => 1, root: "sb", ...ofStore }), fake({}), fake({ warn: vi.fn() }));
  const settlements = [first, second].map((settlement) => ({
    delivery: { queue: { settlement, run: 0 }, run: 0 },
    state: { type: "accepted" as const },
    answer: undefined,
  }));
  expect(await commit([], fake(settlements))).toEqual(outcome);
  expect([first.finish.mock.calls.length, first.resume.mock.calls.length]).toEqual(
    outcome === "stored" ? [2, 0] : [0, 1],
  );
});

it("a commit can be repeated if the entities cannot be read", async () => {
  const store = { catchUp: () => Promise.reject(new Error("away")) };
  expect(await committer(fake(store), fake({}), fake({}))([fake({})], [])).toMatchObject({
    description: expect.stringContaining("NATS is unavailable"),
  });
});
