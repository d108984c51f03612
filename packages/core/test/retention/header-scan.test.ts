import { fake } from "@amqp/harness/fake.ts";
import { randomOf } from "@amqp/harness/random.ts";
import { matches } from "@amqp/translator";
import { expect, it, onTestFinished, vi } from "vitest";
import type { StoredMessage, StreamState } from "../../src/ports/jetstream.ts";
import { HeaderScan } from "../../src/storage/header-scan.ts";

function setUp(subjects = 1_000_000) {
  const messages: StoredMessage[] = [];
  const state = () => fake<StreamState>({ subjects, created: "", firstSequence: 1, lastSequence: messages.length });
  const first = (filter: string, above: number) =>
    messages.slice(above).find(({ subject }) => matches(filter, subject))?.sequence;
  const site = {
    first,
    listed: 0,
    lengths: [] as number[],
    searched: [] as string[],
    copy: (all: StoredMessage[]) => all,
    add(count: number, subjectOf: (sequence: number) => string) {
      for (let left = count; left > 0; left--)
        messages.push({ sequence: messages.length + 1, subject: subjectOf(messages.length + 1) });
    },
    next: (filter: string, above: number) => scan.next(state(), filter, above, () => messages.length),
  };
  const scan: HeaderScan = new HeaderScan({
    streamState: async () => state(),
    nextAbove: async (filter, above) => {
      site.searched.push(filter);
      return first(filter, above);
    },
    list: async (_, above, count) => {
      const listed = site.copy(messages.slice(above, above + count));
      site.listed += listed.length;
      site.lengths.push(count);
      return listed;
    },
  });
  return site;
}

it.for([1, 2, 3])("gives the answers of a search while the stream grows: seed %i", async (seed) => {
  const [site, random] = [setUp(), randomOf(seed, "scan")];
  for (let round = 1; round <= 12; round++) {
    site.add(300, () => `x.${random.integer(0, 3)}.${random.integer(0, 500)}`);
    const asked = Array.from(
      { length: 10 },
      () => [random.pick(["x.1.*", "x.*.7", "x.>", "y.*"]), random.integer(0, round * 300)] as const,
    );
    expect(await Promise.all(asked.map((each) => site.next(...each)))).toEqual(
      asked.map((each) => site.first(...each)),
    );
  }
});

it("reads each header once for 200 filters that are asked in turns, and searches for none", async () => {
  const site = setUp();
  const filters = Array.from({ length: 200 }, (_, index) => `order.*.step${index}`);
  for (const some of [filters, filters.slice(0, 100), filters.slice(100)]) {
    site.add(3_000, (id) => `order.${id}.created`);
    await Promise.all(some.map((filter) => site.next(filter, 0)));
  }
  expect([site.listed, site.searched]).toEqual([9_000, []]);
});

it("begins with a short list, and crosses a backlog with long ones", async () => {
  const site = setUp();
  site.add(100_000, (id) => `order.${id}.${id < 100_000 ? "created" : "failed"}`);
  expect(await site.next("order.*.failed", 0)).toBe(100_000);
  expect(site.lengths).toEqual([2_000, 4_000, 8_000, 16_000, 32_000, 32_000, 32_000]);
});

it.for([
  [100, "a.*"],
  [1_000_000, "a.b"],
] as const)("leaves the search to NATS with %i subjects and the filter %s", async ([subjects, filter]) => {
  const site = setUp(subjects);
  site.add(5, () => "a.b");
  expect([await site.next(filter, 2), site.listed]).toEqual([3, 0]);
});

it.for([
  ["lags", 10],
  ["has a gap", 6],
] as const)("passes no message on the word of a server whose copy %s", async ([, missingUpTo]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const site = setUp();
  site.add(10, (sequence) => (sequence === 5 ? "a.b" : "other"));
  site.copy = (all) => all.filter(({ sequence }) => sequence < 4 || sequence > missingUpTo);
  await Promise.all([expect(site.next("a.*", 0)).rejects.toThrow("does not list"), vi.advanceTimersByTimeAsync(5_000)]);
  site.copy = (all) => all;
  expect(await site.next("a.*", 0)).toBe(5);
});
