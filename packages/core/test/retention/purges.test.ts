import { intersects } from "@amqp/translator";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  CONSUMER_COST_US,
  cheapestPurges,
  EVERYTHING,
  isCheaperSingly,
  readingCost,
} from "../../src/retention/purges.ts";
import { visitedPrefixes } from "../../src/storage/header-scan.ts";

const word = fc.constantFrom("a", "b", "c");
const subjects = fc.uniqueArray(
  fc.array(word, { minLength: 1, maxLength: 4 }).map((words) => words.join(".")),
  { minLength: 1, maxLength: 20 },
);
const filter = fc
  .tuple(fc.array(fc.oneof(word, fc.constant("*")), { minLength: 1, maxLength: 4 }), fc.boolean())
  .map(([words, isOpen]) => (isOpen ? [...words.slice(1), ">"] : words).join("."));

const idle = Array.from({ length: 1_000 }, (_, at) => `amqp._.idle-${at}`);

test("law: whatever the queues are, the purges remove every subject, none of them twice, and cost no more than one of all", async () => {
  await fc.assert(
    fc.property(subjects, fc.array(filter, { maxLength: 30 }), fc.nat(10_000), (present, consumers, reading) => {
      const purges = cheapestPurges(present, consumers, reading);
      for (const subject of present) expect(purges.filter((purge) => intersects(purge, subject))).toHaveLength(1);
      if (purges.includes(EVERYTHING)) return;
      const met = purges.flatMap((purge) => consumers.filter((each) => intersects(each, purge)));
      expect(met.length * CONSUMER_COST_US + purges.length * reading).toBeLessThan(consumers.length * CONSUMER_COST_US);
    }),
  );
});

test("idle queues are spared, also where one exchange has many subjects", () => {
  const keys = Array.from({ length: 5_000 }, (_, at) => `amqp.events.key-${at}.x`);
  const consumers = [...idle, "amqp._.busy", "amqp.events.>"];
  expect(cheapestPurges(["amqp._.busy"], consumers, 10_000)).toEqual(["amqp._.busy"]);
  expect(cheapestPurges(["amqp._.busy", ...keys], consumers, 10_000)).toEqual(["amqp._.busy", "amqp.events.>"]);
});

test("everything goes at once where a purge of a part costs more to read, or meets as many", () => {
  expect(cheapestPurges(["amqp._.busy"], [...idle, "amqp._.busy"], 1_000 * CONSUMER_COST_US)).toEqual([EVERYTHING]);
  const fanout = idle.map(() => "amqp.all.>");
  expect(cheapestPurges(["amqp.all.x"], fanout, 0)).toEqual([EVERYTHING]);
});

test("only the head is read, and large messages take longer", () => {
  const stream = { messages: 100, bytes: 100 * 1024, firstSequence: 11 };
  const cost = readingCost(stream, 20);
  expect(cost).toBeCloseTo(readingCost(stream, 1_000) / 10);
  expect(readingCost({ ...stream, bytes: 1e8 }, 20)).toBeGreaterThan(100 * cost);
});

test.for([
  ["amqp.events.order.*.created", ["amqp.events.order."]],
  ["amqp.events.>", ["amqp.events."]],
  ["amqp.events.*.a.>", ["amqp.events."]],
  ["amqp._.work", []],
  ["amqp.events.a*.*b", []],
  [">", []],
] as const)("the filter %s visits the subjects that begin with %j", ([each, prefixes]) => {
  expect(visitedPrefixes([{ filters: [each] }])).toEqual(prefixes);
});

test.for([
  { backlogs: 0, messages: 10, visits: 0, isSingly: false },
  { backlogs: 99, messages: 10, visits: 299_999, isSingly: false },
  { backlogs: 100, messages: 3_000, visits: 0, isSingly: true },
  { backlogs: 100, messages: 4_000, visits: 0, isSingly: false },
  { backlogs: 1, messages: 200_000, visits: 200 * 40_000, isSingly: true },
  { backlogs: 1, messages: 5_000_000, visits: 200 * 2_000, isSingly: false },
])("$messages messages beside $backlogs backlogs and $visits visits are deleted singly: $isSingly", (row) => {
  const consumers = Array.from({ length: 200 }, (_, index) => ({ pending: index < row.backlogs ? 1 : 0 }));
  expect(isCheaperSingly(consumers, row.messages, row.visits)).toBe(row.isSingly);
});
