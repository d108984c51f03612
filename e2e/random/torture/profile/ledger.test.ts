// Each law of the profile torture reports its breach, and accepts the outcomes that a fault permits.
import { expect, it } from "vitest";
import { Ledger, type Limit, MAIN, type Message } from "./ledger.ts";

/** `deliveries`: words such as `main:0`, or `main:0:again` with the redelivered flag. */
function ledgerOf(messages: readonly Partial<Message>[], deliveries: string, overflow?: Limit["overflow"]): Ledger {
  const ledger = new Ledger();
  ledger.limit = overflow && { messages: 1, overflow };
  for (const each of messages) ledger.publishing({ queues: [MAIN], ...each }).outcome = each.outcome ?? "confirmed";
  for (const [, queue = "", id, again] of deliveries.matchAll(/(\w+):(\d)(:again)?/g))
    ledger.deliveries.push({ queue, id: Number(id), redelivered: again !== undefined });
  return ledger;
}

/** Each read starts at offset 0, and has the ids of these offsets. */
function withReads(...reads: readonly Readonly<Record<number, number>>[]): Ledger {
  const ledger = new Ledger();
  for (const read of reads)
    ledger.reads.push({
      from: 0,
      entries: Object.entries(read).map(([offset, id]) => ({ offset: Number(offset), id })),
    });
  return ledger;
}

const NACKED = { outcome: "nacked" } as const;
const HASHED = { queues: ["a", "b"], hashKey: "k" };

it.for<[string, Ledger]>([
  ["0 is lost", ledgerOf([{ queues: ["a", "b"] }], "a:0")],
  ["0 is lost", ledgerOf([HASHED], "")],
  ["0 is lost", ledgerOf([{}, {}], "main:1", "drop-head")],
  ["0 came early", ledgerOf([{ dueAt: 1 }], "main:0")],
  ["offset 2 came in place of 1", withReads({ 0: 0, 2: 1 })],
  ["offset 0 held two messages", withReads({ 0: 0 }, { 0: 1 })],
  ["0 was misrouted to a", ledgerOf([{}], "main:0 a:0")],
  ["key k reached two queues", ledgerOf([HASHED, HASHED], "a:0 b:1")],
  ["0 was delivered after its rollback", ledgerOf([{ outcome: "rolled back" }], "main:0")],
  ["0 came twice from main without the redelivered flag", ledgerOf([{}], "main:0 main:0")],
  ["more was confirmed than the limit allows", ledgerOf([{}, {}], "main:0 main:1", "reject-publish")],
  ["1 was dead-lettered without cause", ledgerOf([{}, {}], "dead:0 dead:1", "drop-head")],
  ["1 was dead-lettered without cause", ledgerOf([{}, NACKED], "main:0 dead:1", "reject-publish")],
  ["0 was dead-lettered without cause", ledgerOf([{}], "main:0 dead:0", "reject-publish-dlx")],
])("reports under faults too: %s", ([violation, ledger]) => {
  expect(ledger.violations("fault")).toEqual([violation]);
});

it.for<[string, Ledger]>([
  ["0 returned to main after its ack", ledgerOf([{}], "main:0 main:0:again")],
  ["0 returned to dead after its ack", ledgerOf([{}, {}], "dead:0 dead:0 main:1", "drop-head")],
  ["0 overtook 1", ledgerOf([{}, { priority: 1 }], "main:0 main:1")],
  ["1 overtook 0", ledgerOf([{}, {}], "main:1 main:0")],
  ["0 was wrongly nacked", ledgerOf([NACKED], "", "reject-publish")],
  ["0 was delivered although it was over the limit", ledgerOf([{}, {}], "dead:0 main:0 main:1", "drop-head")],
  ["1 overflowed and missed dead", ledgerOf([{}, NACKED], "main:0", "reject-publish-dlx")],
  ["1 overflowed and missed a", ledgerOf([{}, { ...NACKED, queues: [MAIN, "a"] }], "main:0", "reject-publish")],
])("reports only without faults: %s", ([violation, ledger]) => {
  expect(ledger.violations("none")).toEqual([violation]);
  expect(ledger.violations("fault")).toEqual([]);
});

it("accepts a drop for an unconfirmed message that was stored late", () => {
  expect(ledgerOf([NACKED, {}], "dead:1 main:0", "drop-head").violations("fault")).toEqual([]);
});

it.for<[string, string[]]>([
  ["out:1 out:2", []],
  ["out:1 main:0:again", []],
  ["out:1", ["0 is lost"]],
])("judges an unanswered commit that is followed by %s", ([deliveries, violations]) => {
  const output = { queues: ["out"], outcome: "unknown" } as const;
  const ledger = ledgerOf([{}, output, output], deliveries);
  ledger.deliveries.unshift({ id: 0, queue: MAIN, redelivered: false, outputs: ledger.messages.slice(1) });
  expect(ledger.violations("fault")).toEqual(violations);
});
