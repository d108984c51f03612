import { fake, real } from "@amqp/harness/fake.ts";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { JetStream } from "../src/ports/jetstream.ts";
import { countByConsumers } from "../src/storage/stream-count.ts";

const FILTERS = [[], ["a"], ["a", "b"]];

/** The message at each index has that sequence. */
function streamOf(subjects: readonly string[]) {
  const calls = { counts: 0, listed: 0, listedByFilters: 0 };
  const stream = {
    count: async (filters: readonly string[], above: number | Date) => {
      calls.counts++;
      return subjects.filter((subject, sequence) => sequence > Number(above) && filters.includes(subject)).length;
    },
    list: async (filters: readonly string[], above: number, count: number) => {
      const isAll = filters.includes(">");
      const listed = subjects
        .map((subject, sequence) => ({ subject, sequence }))
        .filter(({ subject, sequence }) => sequence > above && (isAll || filters.includes(subject)))
        .slice(0, count);
      calls.listed += listed.length;
      if (!isAll) calls.listedByFilters += listed.length;
      return listed;
    },
    lastSequence: async () => subjects.length - 1,
    nextAbove: async (filter: string, above: number) => {
      const sequence = filter === ">" ? above + 1 : subjects.indexOf(filter, above + 1);
      return subjects[sequence] === undefined ? undefined : sequence;
    },
  };
  return { calls, stream: fake<JetStream>(real(stream)) };
}

const segmentsOf = (filters: readonly string[][]) =>
  filters.map((each, above) => ({ filters: each, above, until: above === filters.length - 1 ? undefined : above + 1 }));

it("counts every arrangement of four messages and their bindings exactly", async () => {
  for (let variant = 0; variant < 3 ** 8; variant++) {
    const digits = [...variant.toString(3).padStart(8, "0")].map(Number);
    const subjects = digits.slice(0, 4).map((digit) => "abc".charAt(digit));
    const filters = digits.slice(4).map((digit) => FILTERS[digit] ?? []);
    const held = subjects.filter((subject, index) => filters[index]?.includes(subject));
    const { stream } = streamOf(["", ...subjects]);
    expect(await countByConsumers(stream, ["a", "b"], segmentsOf(filters))).toBe(held.length);
  }
});

it("needs one temporary consumer, however many messages were repaired", async () => {
  const { stream, calls } = streamOf(Array(202).fill("a"));
  const filters = Array.from({ length: 201 }, (_, index) => (index % 2 === 0 ? ["a"] : []));
  expect(await countByConsumers(stream, ["a"], segmentsOf(filters))).toBe(101);
  expect(calls.counts).toBe(1);
});

/** Counts the `held` messages of a removed binding. `later` ones have its key, and `rate` more follow each count. */
function countBesidePublisher(held: number, later: number, rate: number, isQuick = false) {
  const subjects = ["", ...Array(held + later).fill("b")];
  const { stream } = streamOf(subjects);
  const { count } = stream;
  stream.count = (filters, above) => count(filters, above).finally(() => subjects.push(...Array(rate).fill("b")));
  const segments = [
    { filters: ["a", "b"], above: 0, until: held },
    { filters: ["a"], above: held, until: undefined },
  ];
  return countByConsumers(stream, ["a", "b"], segments, { isQuick });
}

it.for([1, 5, 300, 2_000])("counts %i messages of a removed binding while its key is published", async (held) => {
  for (const later of [0, 1_000])
    for (const rate of [0, 1, 5, 300])
      expect(await countBesidePublisher(held, later, rate), `${later} ${rate}`).toBe(held);
});

it.for([1, 5, 200])("counts %i messages of a removed binding exactly for a get too", async (held) => {
  for (const rate of [1, 300]) expect(await countBesidePublisher(held, 1_000, rate, /* isQuick */ true)).toBe(held);
});

it.for([2_001, 20_000])("may count too many of %i messages of a removed binding, but never too few", async (held) => {
  expect(await countBesidePublisher(held, 1_000, 0)).toBe(held);
  const count = await countBesidePublisher(held, 1_000, 5);
  expect(count).toBeGreaterThanOrEqual(held);
  expect(count).toBeLessThanOrEqual(held + 5);
});

/**
 * Counts a backlog beside a publisher. A binding changes after each length, and the queue has one in `spacing`
 * messages.
 */
async function countBacklog(lengths: readonly number[], { spacing = 1, isQuick = false } = {}) {
  const subjects = [""];
  const segments = [...lengths, 3_000].map((length, place) => {
    const above = subjects.length - 1;
    for (let index = 0; index < length * spacing; index++) subjects.push(index % spacing === 0 ? "a" : "c");
    const until = place < lengths.length ? subjects.length - 1 : undefined;
    return { filters: place % 2 === 0 ? ["a"] : ["a", "b"], above, until };
  });
  const held = (subjects.length - 1) / spacing;
  const { stream, calls } = streamOf(subjects);
  const { count } = stream;
  stream.count = (filters, above) => count(filters, above).finally(() => subjects.push("a"));
  const counted = await countByConsumers(stream, ["a", "b"], segments, { isQuick });
  expect(counted).toBeGreaterThanOrEqual(held);
  // A new message counts in the last segment, and may count in one that was not listed.
  expect(counted).toBeLessThanOrEqual(held + 2 * calls.counts);
  return calls;
}

it.for([1, 2, 50])("does not list the backlog behind a short segment, at a spacing of %i", async (spacing) => {
  expect((await countBacklog([20], { spacing })).listed).toBeLessThan(100);
});

it.for([[150], [900], Array(40).fill(50)])("lists dense segments without filters: %#", async (lengths) => {
  const { listed, listedByFilters } = await countBacklog(lengths, { spacing: 2 });
  expect(listed).toBeGreaterThan(0);
  expect(listedByFilters).toBe(0);
});

it.for([300, 1_500, 3_000])("lists a bounded part of many segments of %i messages", async (length) => {
  expect((await countBacklog(Array(20).fill(length))).listed).toBeLessThanOrEqual(2_000);
});

it.for([201, 3_000])("does not list a segment of %i messages for the count of a get", async (length) => {
  expect((await countBacklog([length], { isQuick: true })).listed).toBe(0);
});

it("counts long histories of short and long segments exactly", async () => {
  const segment = fc.record({ filters: fc.constantFrom(...FILTERS), length: fc.constantFrom(1, 1, 2, 7, 1_200) });
  await fc.assert(
    fc.property(fc.array(segment, { minLength: 1, maxLength: 60, size: "max" }), async (history) => {
      const subjects = [""];
      let held = 0;
      const segments = history.map(({ filters, length }, place) => {
        const above = subjects.length - 1;
        const added = Array.from({ length }, (_, index) => "abc".charAt((place + index) % 3));
        subjects.push(...added);
        held += added.filter((subject) => filters.includes(subject)).length;
        return { filters, above, until: place === history.length - 1 ? undefined : above + length };
      });
      expect(await countByConsumers(streamOf(subjects).stream, ["a", "b"], segments)).toBe(held);
    }),
  );
});
