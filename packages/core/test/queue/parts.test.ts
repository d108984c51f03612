/** The laws of the queue's pure parts: whose turn it is, the order of ready messages, frames, where bindings hold. */
import { matches } from "@amqp/translator";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { decodeFrame, Link, TO_GATEWAY, TO_OWNER } from "../../src/queue/link.ts";
import type { GatewayEvent, OwnerEvent } from "../../src/queue/protocol.ts";
import { Consumers } from "../../src/queue/state/consumers.ts";
import { Entry, Level } from "../../src/queue/state/entities.ts";
import { RecentAcks } from "../../src/queue/state/recent-acks.ts";
import { Turns } from "../../src/queue/state/turns.ts";
import { UnsettledMap } from "../../src/queue/state/unsettled-map.ts";
import { type FilterInterval, segmentsAbove } from "../../src/storage/stream-search.ts";

const taker = (wanted: number, priority = 0) => ({ priority, wanted, hasRoom: true });
type Taker = ReturnType<typeof taker>;

describe("UnsettledMap", () => {
  const MIB = 1024 * 1024;
  const body = Buffer.alloc(MIB - 512);
  const nothing = () => undefined;

  function filled(shared: { bytes: number }) {
    const consumers = new Consumers({ isSingleActive: false, isRanked: false }, nothing);
    const unsettled = new UnsettledMap(consumers, new RecentAcks(), { settle: nothing, deadLetter: nothing });
    unsettled.share(shared);
    const level = new Level("q", 0);
    const entries = Array.from({ length: 40 }, (_, sequence) => {
      const entry = new Entry(level, sequence);
      unsettled.add(entry);
      unsettled.cache(entry, {
        sequence,
        time: 1,
        subject: "",
        properties: Buffer.alloc(0),
        format: "amqp-1.0",
        body,
        routed: undefined,
      });
      return entry;
    });
    return { unsettled, entries, cached: entries.filter(({ message }) => message !== undefined).length };
  }

  it("caches within the budgets of a queue and of the process", () => {
    const shared = { bytes: 0 };
    const queues = Array.from({ length: 10 }, () => filled(shared));
    expect(queues.map(({ cached }) => cached)).toEqual([32, 32, 32, 32, 32, 32, 32, 32, 1, 1]);
    for (const { unsettled } of queues.splice(5)) unsettled.share({ bytes: 0 });
    for (const { unsettled, entries } of queues) for (const entry of entries) unsettled.forget(entry);
    expect(shared.bytes).toBe(0);
  });

  it("forgets the oldest amended properties above their budget", () => {
    const { unsettled, entries } = filled({ bytes: 0 });
    for (const entry of [...entries, ...entries.slice(0, 1)]) unsettled.amend(entry, Buffer.alloc(MIB));
    const kept = entries.filter(({ properties }) => properties !== undefined);
    expect(kept.map(({ sequence }) => sequence)).toEqual([0, 33, 34, 35, 36, 37, 38, 39]);
  });
});

describe("Turns", () => {
  it("serves the highest priority that wants a message, and nobody who has left or wants none", async () => {
    const step = fc.record({
      what: fc.constantFrom("add", "remove", "grant", "reduce", "next", "next", "next"),
      who: fc.nat(9),
      count: fc.integer({ min: 1, max: 3 }),
    });
    const property = fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const turns = new Turns<Taker>();
      const members = new Map<number, Taker>();
      for (const { what, who, count } of steps) {
        const member = members.get(who);
        const waiting = [...members.values()].filter(({ wanted }) => wanted > 0);
        if (what === "next") {
          const next = turns.next() as Taker | undefined;
          expect(next?.priority ?? -Infinity).toBe(Math.max(...waiting.map(({ priority }) => priority)));
          if (next !== undefined) expect(waiting).toContain(next);
          if (next !== undefined) next.wanted--;
        } else if (member === undefined) turns.add(members.set(who, taker(count, who % 3)).get(who) as Taker);
        else if (what === "remove" && members.delete(who)) turns.remove(member);
        else if (what === "reduce") member.wanted = Math.max(0, member.wanted - count);
        else {
          member.wanted += count;
          turns.wake(member);
        }
        const wanted = [...members.values()].reduce((sum, each) => sum + each.wanted, 0);
        expect([turns.wanted(1_000), turns.wanted(4)]).toEqual([wanted, Math.min(wanted, 4)]);
      }
    });
    await fc.assert(property);
  });

  it("lets nobody wait for more than one turn of each other member", async () => {
    const property = fc.property(fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 2, maxLength: 8 }), (rooms) => {
      const turns = new Turns<Taker>();
      const members = rooms.map((wanted) => taker(wanted));
      for (const member of members) turns.add(member);
      let waited = members.map(() => 0);
      for (let turn = 0, next = turns.next(); typeof next === "object"; next = turns.next(), turn++) {
        waited = members.map((member, at) => (member === next || member.wanted === 0 ? 0 : (waited[at] ?? 0) + 1));
        expect(Math.max(...waited)).toBeLessThan(members.length);
        if (--next.wanted > 0 || turn % 3 > 0 || turn > 100) continue;
        next.wanted = 2;
        turns.wake(next);
      }
    });
    await fc.assert(property);
  });

  it("keeps a message for a higher priority that is about to have room", () => {
    const turns = new Turns<Taker>();
    turns.add(taker(1));
    turns.add({ priority: 1, wanted: 1, hasRoom: false });
    expect(turns.next()).toBe("wait");
  });
});

it("ready messages stay sorted, whichever leave and return", async () => {
  const step = fc.tuple(fc.constantFrom("append", "append", "take", "return", "remove"), fc.nat(600));
  const property = fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const level = new Level("q", 0);
    const out: Entry[] = [];
    let model: Entry[] = [];
    let last = 0;
    for (const [what, count] of steps) {
      const added =
        what === "append"
          ? Array.from({ length: count }, () => new Entry(level, ++last))
          : out.splice(count % (out.length + 1), what === "return" ? 1 + (count % 5) : 0);
      for (const entry of added) level.ready.add(entry);
      model = [...model, ...added].sort((a, b) => a.sequence - b.sequence);
      const taken = what === "take" ? model.splice(0, count) : model.splice(count, what === "remove" ? 1 : 0);
      for (const entry of taken) level.ready.remove(entry);
      out.push(...taken);
    }
    expect(Array.from({ length: level.ready.length }, (_, at) => level.ready.at(at)?.sequence)).toEqual(
      model.map(({ sequence }) => sequence),
    );
  });
  await fc.assert(property);
});

it("a link carries any batch in frames within the limit, and notices a missing frame", async () => {
  const bytes = fc.uint8Array({ maxLength: 900 }).map((array) => Buffer.from(array));
  const message = fc.record({
    sequence: fc.nat(),
    time: fc.nat(),
    subject: fc.constantFrom("amqp._.q", "amqp.x.ü"),
    properties: bytes,
    format: fc.constantFrom("amqp-0-9-1", "amqp-1.0"),
    body: bytes,
    routed: fc.option(fc.record({ origin: fc.string(), isDeadLetter: fc.boolean() }), { nil: undefined }),
  });
  const delivery = fc.record({
    type: fc.constant("deliver"),
    consumer: fc.nat(),
    generation: fc.integer(),
    level: fc.constantFrom("q", "p"),
    isRedelivered: fc.boolean(),
    isReturned: fc.boolean(),
    failures: fc.nat(),
    group: fc.option(fc.string(), { nil: undefined }),
    message,
  });
  const batch = fc.array(fc.oneof(delivery, fc.constant({ type: "reclaim" })), { minLength: 1 });
  const property = fc.property(fc.array(batch, { minLength: 2 }), fc.nat(), (batches, lost) => {
    const address = { from: "gateway", queue: "q".repeat(255), queueId: 2 ** 52, session: 1 };
    const frames: Uint8Array[] = [];
    const sender = new Link<GatewayEvent>({ ...address, kind: TO_GATEWAY }, 1_024, (frame) => frames.push(frame));
    for (const events of batches) sender.send(events as OwnerEvent[]);
    const receive = (arrived: readonly Uint8Array[]) => {
      const link = new Link<OwnerEvent>({ ...address, kind: TO_OWNER }, 1_024, () => undefined);
      return arrived.flatMap<OwnerEvent | "gap">((frame) => link.receive(decodeFrame(frame)) ?? "gap");
    };
    expect(Math.max(...frames.map(({ length }) => length))).toBeLessThanOrEqual(1_024);
    expect(receive(frames)).toEqual(batches.flat());
    expect(receive(frames.toSpliced(lost % (frames.length - 1), 1)).at(-1)).toBe("gap");
  });
  await fc.assert(property);
});

describe("segmentsAbove", () => {
  const subjects = ["amqp.t", "amqp.t.a", "amqp.t.b", "amqp.t.a.b"];
  const interval: fc.Arbitrary<FilterInterval> = fc.record({
    filters: fc.constantFrom(["amqp.t.a"], ["amqp.t", "amqp.t.>"], ["amqp.t.*"], ["amqp.t.a", "amqp.t.a.>"]),
    from: fc.nat(12),
    until: fc.option(fc.nat(12), { nil: undefined }),
  });

  it("holds a message in the segment of its sequence iff some interval holds it", async () => {
    await fc.assert(
      fc.property(fc.nat(12), fc.array(interval, { maxLength: 6 }), (start, intervals) => {
        const segments = segmentsAbove(start, intervals);
        for (let sequence = start + 1; sequence <= 15; sequence++) {
          const own = segments.filter(
            ({ above, until }) => sequence > above && (until === undefined || sequence <= until),
          );
          expect(own).toHaveLength(1);
          for (const subject of subjects) {
            const expected = intervals.some(
              ({ filters, from, until }) =>
                sequence > from &&
                (until === undefined || sequence <= until) &&
                filters.some((filter) => matches(filter, subject)),
            );
            expect(own[0]?.filters.some((filter) => matches(filter, subject))).toBe(expected);
          }
        }
      }),
    );
  });

  it("is one segment where every binding is open and begins at or below the start", async () => {
    await fc.assert(
      fc.property(fc.array(interval, { maxLength: 6 }), (intervals) => {
        const open = intervals.map(({ filters, from }) => ({ filters, from }));
        expect(segmentsAbove(12, open)).toHaveLength(1);
      }),
    );
  });
});
