import { intersects } from "@amqp/translator";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { ConsumerState } from "../../src/ports/jetstream.ts";
import { type FirstWanted, type Removable, removable, removableLike, wantedBy } from "../../src/retention/removable.ts";

const word = fc.constantFrom("a", "b", "c");
const subject = fc.array(word, { minLength: 1, maxLength: 4 }).map((words) => words.join("."));
const filter = fc
  .tuple(fc.array(fc.oneof(word, fc.constant("*")), { minLength: 1, maxLength: 4 }), fc.boolean())
  .map(([words, isOpen]) => (isOpen ? [...words.slice(1), ">"] : words).join("."));
/** The stream: the subject of each message, the first one's sequence is 1. */
const stream = fc.array(subject, { minLength: 1, maxLength: 30 });
const wants = fc.array(fc.record({ filter, first: fc.integer({ min: 1, max: 31 }), by: fc.constant("q") }), {
  maxLength: 4,
});

/** Not asked for a consumer that is no queue of it. */
const topology = { root: "", bindingsOf: () => [], filters: () => [] };

function counted(messages: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const each of messages) counts.set(each, (counts.get(each) ?? 0) + 1);
  return counts;
}

/** `later`: the messages that are published after the planning. */
function expectNeededKept(plan: Removable[], messages: string[], later: string[], wanted: FirstWanted[]): void {
  for (const [place, each] of [...messages, ...later].entries()) {
    const sequence = place + 1;
    const isWanted =
      sequence > messages.length || wanted.some((want) => intersects(want.filter, each) && want.first <= sequence);
    const goes = plan.some((purge) => intersects(purge.filter, each) && sequence < purge.below);
    expect(isWanted && goes).toBe(false);
  }
}

describe("the compaction of the middle of the stream", () => {
  const anything = fc.tuple(stream, wants, fc.integer({ min: 0, max: 31 }));

  it("removes no needed message, even one that is published during its planning", async () => {
    const branches = fc.array(
      subject.map((each): [string, number] => [`${each}.>`, 1]),
      { maxLength: 2 },
    );
    await fc.assert(
      fc.property(anything, fc.array(subject), branches, ([messages, wanted, old], later, whole) => {
        const plan = removable(new Map([...counted(messages), ...whole]), wanted, messages.length, old);
        expectNeededKept(plan, messages, later, wanted);
      }),
    );
  });

  it("is nothing that a queue has not been given, whose client holds it, or that was given back", async () => {
    const queue = fc.record({
      filters: fc.array(filter, { minLength: 1, maxLength: 2 }),
      delivered: fc.integer({ min: 0, max: 30 }),
      /** Of what was delivered, in its order. */
      unsettled: fc.iterator(fc.boolean(), { minLength: Number.POSITIVE_INFINITY }),
    });
    await fc.assert(
      fc.property(stream, fc.array(queue, { maxLength: 4 }), fc.nat(31), (messages, queues, old) => {
        const owed = new Set<number>();
        const wanted: FirstWanted[] = [];
        for (const { filters, delivered, unsettled } of queues) {
          const isTheirs = (place: number): boolean =>
            filters.some((each) => intersects(each, messages[place - 1] ?? ""));
          const theirs = messages.map((_, place) => place + 1).filter(isTheirs);
          const given = theirs.filter((sequence) => sequence <= delivered);
          const open = given.filter(() => unsettled.next().value === true);
          for (const sequence of theirs) if (sequence > delivered || open.includes(sequence)) owed.add(sequence);
          const state: ConsumerState = {
            ...{ queue: "q", queueId: 0, revision: 0, filters, pending: 0, deliveredSequence: given.length },
            ackPending: open.length,
            ackFloor: given.findLast((sequence) => sequence < (open[0] ?? Number.POSITIVE_INFINITY)) ?? 0,
            delivered: given.at(-1) ?? 0,
          };
          for (const { filter: on, above } of wantedBy(state, topology, undefined)) {
            const first = theirs.find((at) => at > above && intersects(on, messages[at - 1] ?? ""));
            if (first !== undefined) wanted.push({ filter: on, first, by: "q" });
          }
        }
        const plan = removable(counted(messages), wanted, messages.length, old);
        for (const sequence of owed) {
          const each = messages[sequence - 1] ?? "";
          expect(plan.some(({ filter: on, below }) => intersects(on, each) && sequence < below)).toBe(false);
        }
      }),
    );
  });

  it("removes a subject's messages below the oldest one that a consumer needs, except for recent ones", async () => {
    await fc.assert(
      fc.property(anything, ([messages, wanted, old]) => {
        const plan = removable(counted(messages), wanted, messages.length, old);
        for (const [place, each] of messages.entries()) {
          const sequence = place + 1;
          const isWanted = wanted.some((want) => intersects(want.filter, each) && want.first <= sequence);
          const goes = plan.some((purge) => intersects(purge.filter, each) && sequence < purge.below);
          if (!isWanted && sequence < old) expect(goes).toBe(true);
        }
      }),
    );
  });

  it("names each subject once, and no more messages than there are", async () => {
    await fc.assert(
      fc.property(anything, ([messages, wanted, old]) => {
        const plan = removable(counted(messages), wanted, messages.length, old);
        for (const each of messages) expect(plan.filter((purge) => intersects(purge.filter, each))).toHaveLength(1);
        expect(plan.reduce((sum, purge) => sum + purge.messages, 0)).toBe(messages.length);
      }),
    );
  });

  it("takes one purge for a branch in which nobody wants anything old", () => {
    const subjects = new Map([
      ["amqp.events.a.1", 400],
      ["amqp.events.a.2", 500],
      ["amqp._.forgotten", 1],
      ["amqp._.work", 300],
    ]);
    const wanted = [
      { filter: "amqp._.forgotten", first: 5, by: "forgotten" },
      { filter: "amqp.events.a.*", first: 1_195, by: "work" },
    ];
    expect(removable(subjects, wanted, 1_201, 1_000)).toEqual([
      { filter: "amqp.events.>", below: 1_195, messages: 900, wantedBy: "work" },
      { filter: "amqp._.forgotten", below: 5, messages: 1, wantedBy: "forgotten" },
      { filter: "amqp._.work", below: 1_202, messages: 300, wantedBy: undefined },
    ]);
  });
});

describe("the purges for keys with an id", () => {
  it("remove no needed message, and none that is published later", async () => {
    await fc.assert(
      fc.property(stream, wants, fc.array(subject), (messages, wanted, later) => {
        const samples = messages.map((each, place) => ({ subject: each, sequence: place + 1, messages: 9_000 }));
        const plan = removableLike(samples, "a", wanted, messages.length);
        for (const { below, pauses = [] } of plan) expect(Math.max(...pauses)).toBeLessThan(below);
        expectNeededKept(plan, messages, later, wanted);
      }),
      { numRuns: 1_000 },
    );
  });

  it.for([
    [4_000, []],
    [5_000, [200, 300]],
  ] as const)("pause at the samples if each stands for many messages: %i", ([messages, pauses]) => {
    const samples = [100, 200, 300].map((sequence) => ({ subject: `amqp.x.${sequence}`, sequence, messages }));
    expect(removableLike(samples, "amqp", [], 400)).toMatchObject([{ filter: "amqp.x.*", below: 401, pauses }]);
  });

  it.for<[string, [string, number] | undefined]>([
    ["amqp.x.order.17.created", ["amqp.x.*.*.created", 900]],
    ["amqp.@shop.x.order.17.created", ["amqp.@shop.x.*.*.*", 1_001]],
    ["amqp.x.order.17.failed", undefined],
    ["amqp._.reply-17", undefined],
    ["amqp.$txn.work.17", undefined],
    ["amqp.@shop.$txn.work.17", undefined],
    ["other.x.order.17.created", undefined],
  ])("widen %s to %j", ([subject, expected]) => {
    const wanted = [
      { filter: "amqp.x.order.*.failed", first: 5, by: "forgotten" },
      { filter: "amqp._.forgotten", first: 6, by: "forgotten" },
      { filter: "amqp.x.order.>", first: 900, by: "work" },
    ];
    const plan = removableLike([{ subject, sequence: 500, messages: 100 }], "amqp", wanted, 1_000);
    expect(plan.map(({ filter, below }) => [filter, below])).toEqual(expected === undefined ? [] : [expected]);
  });
});
