// Any gateway can finish an interrupted write, and stores each remaining copy once.

import { fake } from "@amqp/harness/fake.ts";
import type { MessageQuery } from "@amqp/jetstream/internal";
import { expect, it, vi } from "vitest";
import type { NewMessage } from "../src/nats/batches.ts";
import { Journal } from "../src/nats/journal.ts";
import { encodeJournal } from "../src/nats/journal-format.ts";

const payload = encodeJournal([..."abcde"].map((subject) => ({ subject, payload: new Uint8Array(1) })));

// A batch is shown as its copies and the version of the cursor that it expects.
it.for<[string, string[], number[], object]>([
  ["was interrupted", ["bc10", "de11"], [12], {}],
  ["has headers", ["bc10", "de11"], [12], { subject: "r.$journal.j.headers" }],
  ["is still moving", [], [], { time: Number.MAX_SAFE_INTEGER }],
  ["lacks a part", [], [], { part: undefined }],
  ["is finished", [], [10], { stored: null, part: undefined }],
  ["names a deleted entity", ["b10", "de11"], [12], { deleted: "c" }],
  ["another gateway advances", ["e20"], [21], { rival: { stored: 4, sequence: 20 } }],
  [
    "a deposed leader misses",
    [],
    [],
    { rival: { subject: "missed", sequence: 20 }, failure: expect.stringContaining("does not know") },
  ],
])("the recovery of a journal that %s stores %j", async ([, expected, removed, change]) => {
  const scene = {
    subject: "r.$journal.j",
    stored: 1,
    sequence: 10,
    time: 0,
    part: { payload },
    deleted: "",
    rival: {},
    failure: undefined,
    ...change,
  };
  const part = `${scene.subject}.0`;
  const store = {
    root: "r",
    timeout: 0,
    maxBatchMessages: 3,
    subjects: async () => new Map([part, scene.subject].map((subject) => [subject, 1])),
    async get(query: MessageQuery) {
      const subject = "last_by_subj" in query && query.last_by_subj;
      if (subject !== scene.subject) return subject === part ? scene.part : undefined;
      return { ...scene, payload: Buffer.from(JSON.stringify({ parts: 1, stored: scene.stored })) };
    },
    catchUp: vi.fn(),
    purge: vi.fn(),
    remove: vi.fn(),
  };
  const batches: string[] = [];
  const append = async (batch: readonly NewMessage[]) => {
    Object.assign(scene, scene.rival);
    const shown = batch.map(({ subject, headers }) => headers?.["Nats-Expected-Last-Subject-Sequence"] ?? subject);
    if (shown.at(-1) !== `${scene.sequence}`) return undefined;
    batches.push(shown.join(""));
    return ++scene.sequence;
  };
  const journal = new Journal(fake(store), append, (subject) => subject !== scene.deleted);
  expect(await journal.recover(1_000).catch(({ message }) => message)).toEqual(scene.failure);
  expect([batches, store.remove.mock.calls.flat()]).toEqual([expected, removed]);
  expect(store.purge.mock.calls).toEqual(removed.map((version) => [part, version]));
});
