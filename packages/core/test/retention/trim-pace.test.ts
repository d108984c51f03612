import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { StreamState } from "../../src/ports/jetstream.ts";
import { TrimPace } from "../../src/retention/trim-pace.ts";

const log = (lastSequence: number, bytes = 0, maxBytes = Number.POSITIVE_INFINITY): StreamState => ({
  messages: 1,
  bytes,
  firstSequence: 1,
  lastSequence,
  subjects: 1,
  created: "",
  canPurge: true,
  maxBytes,
});

test("a quiet stream is looked through at once, and trimmed at once where nothing is left", () => {
  const pace = new TrimPace();
  pace.look(log(10), 0);
  expect(pace.mayRead(0)).toBe(false);
  pace.look(log(10), 1);
  expect(pace.mayRead(1)).toBe(true);
  pace.wasTrimmed(1, 0);
  expect(pace.mayTrim(2, true, true)).toBe(true);
  expect(pace.mayTrim(2, false, false)).toBe(false);
});

test("where a trim takes long it waits until the stream is quiet for longer, seconds at most", () => {
  const pace = new TrimPace();
  pace.look(log(10), 0);
  pace.wasTrimmed(0, 1_000);
  for (const now of [1_000, 4_900]) {
    pace.look(log(10), now);
    expect([pace.mayRead(now), pace.mayTrim(now, true, true)]).toEqual([false, false]);
  }
  expect([pace.mayRead(5_000), pace.mayTrim(5_000, true, true)]).toEqual([true, true]);
  pace.look(log(11), 5_100);
  pace.look(log(11), 6_100);
  expect(pace.mayRead(6_100)).toBe(false);
});

test("under traffic it waits for much to go, in messages or octets; not where the stream is nearly full", () => {
  const pace = new TrimPace();
  const grown = (to: StreamState): boolean => {
    pace.look(to, 0);
    return pace.mayRead(0);
  };
  expect(grown(log(1))).toBe(false);
  expect(grown(log(900))).toBe(false);
  expect(grown(log(1_001))).toBe(true);
  pace.wasTrimmed(-1e9, 0);
  expect(grown(log(1_002, 1e6))).toBe(false);
  expect(grown(log(1_003, 4e7))).toBe(true);
  pace.wasTrimmed(-1e9, 0);
  expect(grown(log(1_004, 60, 100))).toBe(true);
});

test.for(["wasRead", "wasTrimmed"] as const)(
  "one election within %s delays the next trim by under a minute",
  (step) => {
    const pace = new TrimPace();
    pace.look(log(10), 0);
    pace[step](0, 10_000);
    pace.look(log(20), 1_000);
    pace.look(log(100_000), 59_000);
    expect([pace.mayRead(59_000), pace.mayTrim(59_000, false, false)]).toEqual([true, true]);
  },
);

test.for([
  { left: 1, subjects: 19_999, isMost: true, isDue: false },
  { left: 1, subjects: 50_000, consumers: 2_000, isMost: true, isDue: false },
  { left: 1, subjects: 50_000, isMost: true, isDue: true },
  { left: 1, subjects: 50_000, isMost: false, isDue: false },
  { left: 1_000_000, subjects: 1_999_999, isMost: true, isDue: false },
  { left: 1_000_000, subjects: 2_000_000, isMost: true, isDue: true },
])(
  "during its pause, a trim is due only to remove most of many new subjects: %o",
  ({ left, subjects, consumers = 0, isMost, isDue }) => {
    const pace = new TrimPace();
    pace.wasRead(0, 100, consumers);
    pace.wasTrimmed(0, 200);
    pace.look({ ...log(left), subjects: left }, 1_000);
    pace.look({ ...log(subjects), subjects }, 2_000);
    expect(pace.mayRead(2_000) && pace.mayTrim(2_000, false, isMost)).toBe(isDue);
  },
);

test("with a key for each message, no trim removes over 100,000 subjects, however long the traffic lasts", () => {
  const pace = new TrimPace();
  let [subjects, most] = [0, 0];
  for (let second = 1; second <= 3_600; second++) {
    const now = second * 1_000;
    subjects += 15_000;
    pace.look({ ...log(second * 15_000), subjects }, now);
    if (!pace.mayRead(now)) continue;
    pace.wasRead(now, 300);
    if (!pace.mayTrim(now, true, true)) continue;
    pace.wasTrimmed(now, subjects * 0.002);
    [most, subjects] = [Math.max(most, subjects), 0];
  }
  expect(Math.max(most, subjects)).toBeLessThan(100_000);
});

test("a backlog of distinct keys adds one read each time that it doubles", () => {
  const pace = new TrimPace();
  pace.wasTrimmed(0, 250);
  const reads = [];
  for (let second = 1; second < 50; second++) {
    pace.look({ ...log(second * 25_000), subjects: second * 25_000 }, second * 1_000);
    if (!pace.mayRead(second * 1_000)) continue;
    pace.wasRead(second * 1_000, 10);
    reads.push(second);
  }
  expect(reads).toEqual([2, 4, 8, 16, 32]);
});

test("law: under traffic trims take less than 0.5 % of the time, and reading the consumers less than 2 %", async () => {
  const costs = fc.record({ read: fc.integer({ min: 1, max: 5_000 }), trim: fc.integer({ min: 1, max: 5_000 }) });
  await fc.assert(
    fc.property(fc.array(costs, { minLength: 2, maxLength: 20 }), (rounds) => {
      const pace = new TrimPace();
      // A round that is slower than both its predecessor and a quarter of a second has waited for NATS, which is no
      // load.
      const previous = { read: 0, trim: 0 };
      const spend = (kind: "read" | "trim", ms: number): void => {
        spent[kind] += Math.min(ms, Math.max(previous[kind], 250));
        previous[kind] = ms;
      };
      const spent = { read: 0, trim: 0 };
      let now = 0;
      let last = 0;
      const grow = (): void => {
        last += 100_000;
        pace.look(log(last), now);
      };
      for (const { read, trim } of rounds) {
        grow();
        for (; !pace.mayRead(now); now += 100) grow();
        expect(spent.read).toBeLessThanOrEqual(now * 0.02);
        expect(spent.trim).toBeLessThanOrEqual(now * 0.005);
        now += read;
        spend("read", read);
        pace.wasRead(now, read);
        if (!pace.mayTrim(now, false, false)) continue;
        now += trim;
        spend("trim", trim);
        pace.wasTrimmed(now, trim);
      }
    }),
  );
});

test("beside a trickle, the consumers are read again and again, because they may finish a backlog", () => {
  const pace = new TrimPace();
  pace.wasTrimmed(0, 1);
  const readAt: number[] = [];
  for (let second = 0; second <= 50; second++) {
    pace.look(log(3_000 + 5 * second), second * 1_000);
    if (!pace.mayRead(second * 1_000)) continue;
    pace.wasRead(second * 1_000, 1);
    readAt.push(second);
  }
  expect(readAt).toEqual([20, 40]);
});
