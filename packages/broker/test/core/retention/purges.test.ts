import { intersects } from "@amqp/translator";
import fc from "fast-check";
import { expect, test } from "vitest";
import { CONSUMER_COST_US, cheapestPurges, EVERYTHING, readingCost } from "../../../src/core/retention/purges.ts";

const word = fc.constantFrom("a", "b", "c");
const subjects = fc.uniqueArray(
  fc.array(word, { minLength: 1, maxLength: 4 }).map((words) => words.join(".")),
  { minLength: 1, maxLength: 20 },
);
const filter = fc
  .tuple(fc.array(fc.oneof(word, fc.constant("*")), { minLength: 1, maxLength: 4 }), fc.boolean())
  .map(([words, isOpen]) => (isOpen ? [...words.slice(1), ">"] : words).join("."));

const idle = Array.from({ length: 1_000 }, (_, at) => `amqp._.idle-${at}`);

test("law: whatever the queues are, the purges remove every subject, none of them twice, and cost no more than one of all", () => {
  fc.assert(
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
