import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { StreamState } from "../../src/ports/jetstream.ts";
import { type Keep, KeptHistory } from "../../src/retention/trim-pace.ts";

interface Message {
  readonly sequence: number;
  readonly size: number;
  readonly at: number;
}

/** Publishes, and trims as far as is allowed after each look; what is left is told to `check`. */
function live(
  keep: Keep,
  steps: readonly { readonly sizes: readonly number[]; readonly pause: number; readonly trims: boolean }[],
  check: (left: readonly Message[], all: readonly Message[], now: number) => void,
): void {
  const history = new KeptHistory(keep);
  const all: Message[] = [];
  let first = 1;
  let now = 0;
  for (const { sizes, pause, trims } of steps) {
    now += pause;
    for (const size of sizes) all.push({ sequence: all.length + 1, size, at: now });
    const left = all.filter(({ sequence }) => sequence >= first);
    const log: StreamState = {
      ...{ messages: left.length, subjects: 1, created: "", canPurge: true, maxBytes: Number.POSITIVE_INFINITY },
      bytes: left.reduce((sum, { size }) => sum + size, 0),
      firstSequence: first,
      lastSequence: all.length,
    };
    const limit = history.limit(log, now);
    if (trims) first = Math.max(first, limit + 1);
    check(
      all.filter(({ sequence }) => sequence >= first),
      all,
      now,
    );
  }
}

const steps = fc.array(
  fc.record({
    sizes: fc.array(fc.integer({ min: 1, max: 50 }), { maxLength: 10 }),
    pause: fc.integer({ min: 0, max: 500 }),
    trims: fc.boolean(),
  }),
  { maxLength: 60 },
);

test("law: what was published within the time that is to be kept stays", async () => {
  await fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 3_000 }), (run, milliseconds) => {
      live({ milliseconds }, run, (left, all, now) => {
        const young = all.filter(({ at }) => now - at < milliseconds);
        expect(left.slice(left.length - young.length)).toEqual(young);
      });
    }),
  );
});

test("law: at least as many octets stay as are to be kept, if there were so many", async () => {
  await fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 500 }), (run, octets) => {
      live({ octets }, run, (left, all) => {
        const sum = (messages: readonly Message[]): number => messages.reduce((total, { size }) => total + size, 0);
        expect(sum(left)).toBeGreaterThanOrEqual(Math.min(octets, sum(all)));
      });
    }),
  );
});

test("what is older goes, and about as much is left as is to be kept", () => {
  const run = Array.from({ length: 1_000 }, () => ({ sizes: [10], pause: 10, trims: true }));
  let left = 0;
  live({ milliseconds: 1_000 }, run, (messages) => (left = messages.length));
  expect(left).toBeLessThan(110);
  live({ octets: 1_000 }, run, (messages) => (left = messages.length));
  expect(left).toBeLessThan(110);
});
