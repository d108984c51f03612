// Each record that a release has written names one kind of storage.
import { expect, it } from "vitest";
import { countsAsReplicated, storageOf } from "../../src/ports/records/queue-storage.ts";

it.for([
  [{}, "replicated", true],
  [{ durable: false }, "memory", false],
  [{ exclusive: true }, "memory", false],
  [{ epoch: "e" }, "memory", false],
  [{ epoch: "e", isConverting: true }, "memory", true],
  [{ epoch: "e", reader: "e" }, "reader", false],
  [{ epoch: "e", reader: "e", isConverting: true }, "reader", true],
  [{ exclusive: true, reader: "" }, "reader", false],
  // A release without the reader has converted these queues, and kept the field that it does not know.
  [{ reader: "e" }, "replicated", true],
  [{ epoch: "later", reader: "e" }, "memory", false],
] as const)("a classic queue with %j has the storage %s, and counts as replicated: %s", ([fields, kind, isCounted]) => {
  const queue = { type: "classic", durable: true, exclusive: null, ...fields } as const;
  expect([storageOf(queue).kind, countsAsReplicated(queue)]).toEqual([kind, isCounted]);
});
