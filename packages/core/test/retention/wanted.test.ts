import type { Binding, Queue } from "@amqp/topology";
import { antichain, FilterIndex, isFault, toFilters } from "@amqp/translator";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ConsumerState } from "../../src/ports/jetstream.ts";
import { wantedBy } from "../../src/retention/removable.ts";
import type { QueueBindings } from "../../src/storage/stream-search.ts";

const END = 40;
const KEYS = ["a", "a.b", "b.b", ""] as const;
const sequence = fc.integer({ min: 0, max: END });
const bindings = fc.uniqueArray(
  fc.record({
    key: fc.constantFrom("a", "#", "a.#", "*.b"),
    intervals: fc.array(
      fc.record({ from: sequence, length: fc.option(sequence), isClosing: fc.boolean(), isOld: fc.boolean() }),
      { minLength: 1, maxLength: 3 },
    ),
  }),
  { selector: ({ key }) => key, maxLength: 4 },
);
const state = fc.record({ ackPending: fc.integer({ min: 0, max: 2 }), ackFloor: sequence, delivered: sequence });

const QUEUE: Queue = {
  ...{ name: "q", id: 1, revision: 1, state: "ready", from: 3, durable: true, autoDelete: false, exclusive: null },
  ...{ type: "classic", arguments: "", consumed: false },
};

interface Bound {
  readonly key: string;
  readonly intervals: readonly { from: number; length: number | null; isClosing: boolean; isOld: boolean }[];
}

/** The queue bound with these keys to a topic exchange, as the records say. */
function recorded(all: readonly Bound[]): QueueBindings {
  const bindings = all.map(({ key, intervals }): Binding => {
    const records = intervals.map(({ from, length, isClosing, isOld }) => ({
      ...{ from, queueId: isOld ? 99 : 1, exchangeId: 1, kind: "topic" as const },
      ...(length === null ? {} : { until: from + length, ...(isClosing ? { closing: true as const } : {}) }),
    }));
    return { queue: "q", exchange: "x", key, arguments: "", intervals: records, id: 2, revision: 2 };
  });
  const lived = all.filter(({ intervals }) => intervals.some(({ isOld }) => !isOld));
  const filters = antichain(["amqp._.q", ...lived.flatMap(({ key }) => filtersOf(key))]);
  return { root: "amqp", bindingsOf: () => bindings, filters: () => filters };
}

function filtersOf(key: string): readonly string[] {
  const filters = toFilters("topic", "x", key, "amqp");
  return isFault(filters) ? [] : filters;
}

test("law: what the queue holds, or may come to hold, and is not settled, lies in a stretch that is wanted; what it never held does not", async () => {
  await fc.assert(
    fc.property(bindings, state, (all, numbers) => {
      const topology = recorded(all);
      const ackFloor = Math.min(numbers.ackFloor, numbers.delivered);
      const consumer: ConsumerState = {
        ...{ queue: "q", queueId: 1, revision: 1, pending: 0, deliveredSequence: 0 },
        ...numbers,
        ackFloor,
        filters: topology.filters("q"),
      };
      const wanted = wantedBy(consumer, topology, QUEUE);
      const settled = numbers.ackPending > 0 ? ackFloor : numbers.delivered;
      for (const subject of ["amqp._.q", ...KEYS.map((key) => (key === "" ? "amqp.x" : `amqp.x.${key}`))])
        for (let at = 1; at <= END * 2; at++) {
          const isWanted = wanted.some(
            ({ filter, above, until = Number.POSITIVE_INFINITY }) =>
              at > above && at <= until && matches(filter, subject),
          );
          const mayHold =
            (subject === "amqp._.q" && at > QUEUE.from) ||
            all.some(
              ({ key, intervals }) =>
                filtersOf(key).some((filter) => matches(filter, subject)) &&
                intervals.some(
                  ({ from, length, isClosing, isOld }) =>
                    !isOld && at > from && (length === null || isClosing || at <= from + length),
                ),
            );
          expect(isWanted).toBe(at > settled && mayHold);
        }
    }),
  );
});

test("of a filter that no record has yet, or any more, all counts; so does everything to whoever has no filter", () => {
  const topology = recorded([]);
  const consumer: ConsumerState = {
    ...{ queue: "q", queueId: 1, revision: 1, pending: 0, ackPending: 0, ackFloor: 7, delivered: 7 },
    deliveredSequence: 0,
    filters: ["amqp._.q", "amqp.x.new"],
  };
  expect(wantedBy(consumer, topology, QUEUE)).toEqual([
    { filter: "amqp._.q", above: 7, until: undefined },
    { filter: "amqp.x.new", above: 7, until: undefined },
  ]);
  expect(wantedBy({ ...consumer, filters: [] }, topology, undefined)).toEqual([
    { filter: ">", above: 7, until: undefined },
  ]);
});

function matches(filter: string, subject: string): boolean {
  const index = new FilterIndex<true>();
  index.add(filter, true);
  return index.some(subject, () => true);
}
