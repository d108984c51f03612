import { expect, it } from "vitest";
import type { JetStream } from "../../src/core/ports/jetstream.ts";
import { countByConsumers } from "../../src/core/storage/stream-count.ts";

const FILTERS = [[], ["a"], ["a", "b"]];

/** The message at each index has that sequence. */
function streamOf(subjects: readonly string[]) {
  const calls = { counts: 0 };
  const stream = {
    count: async (filters: string[], above: number) => {
      calls.counts++;
      return subjects.filter((subject, sequence) => sequence > above && filters.includes(subject)).length;
    },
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
