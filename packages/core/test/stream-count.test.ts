import fc from "fast-check";
import { expect, it } from "vitest";
import type { JetStream } from "../src/ports/jetstream.ts";
import { countByConsumers } from "../src/storage/stream-count.ts";

const FILTERS = [[], ["a"], ["a", "b"]];

/** The message at each index has that sequence. */
function streamOf(subjects: readonly string[]) {
  const calls = { counts: 0 };
  const stream = {
    count: async (filters: string[], above: number) => {
      calls.counts++;
      return subjects.filter((subject, sequence) => sequence > above && filters.includes(subject)).length;
    },
    list: async (filters: string[], above: number, count: number) =>
      subjects
        .flatMap((subject, sequence) => (sequence > above && filters.includes(subject) ? { subject, sequence } : []))
        .slice(0, count),
    lastSequence: async () => subjects.length - 1,
    nextAbove: async (filter: string, above: number) => {
      const sequence = subjects.indexOf(filter, above + 1);
      return sequence < 0 ? undefined : sequence;
    },
  };
  return { calls, stream: stream as unknown as JetStream };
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
function countBesidePublisher(held: number, later: number, rate: number) {
  const subjects = ["", ...Array(held + later).fill("b")];
  const { stream } = streamOf(subjects);
  const { count } = stream;
  stream.count = (filters, above) => count(filters, above).finally(() => subjects.push(...Array(rate).fill("b")));
  const segments = [
    { filters: ["a", "b"], above: 0, until: held },
    { filters: ["a"], above: held, until: undefined },
  ];
  return countByConsumers(stream, ["a", "b"], segments);
}

it.for([1, 5, 300, 5_000])("counts %i messages of a removed binding while its key is published", async (held) => {
  for (const later of [0, 1_000])
    for (const rate of [0, 1, 5, 300])
      expect(await countBesidePublisher(held, later, rate), `${later} ${rate}`).toBe(held);
});

it("may count too many messages of a long removed binding, but never too few", async () => {
  expect(await countBesidePublisher(20_000, 1_000, 0)).toBe(20_000);
  const count = await countBesidePublisher(20_000, 1_000, 5);
  expect(count).toBeGreaterThanOrEqual(20_000);
  expect(count).toBeLessThanOrEqual(20_005);
});

it("counts long histories of short and long segments exactly", async () => {
  const segment = fc.record({ filters: fc.constantFrom(...FILTERS), length: fc.constantFrom(1, 1, 2, 7, 1_200) });
  await fc.assert(
    fc.asyncProperty(fc.array(segment, { minLength: 1, maxLength: 60, size: "max" }), async (history) => {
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
