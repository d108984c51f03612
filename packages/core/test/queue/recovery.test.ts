import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SYSTEM_CLOCK } from "../../src/queue/clock.ts";
import { RecoveryBudget } from "../../src/queue/recovery-budget.ts";
import { NO_PROGRESS, nextStep } from "../../src/queue/state/takeover-steps.ts";
import { StepPace } from "../../src/queue/step-pace.ts";

const SETTLED = {
  delivered: 100,
  ackPending: 0,
  ackFloor: 0,
  isBehind: false,
  missing: 0,
  hasAbsent: false,
  wasUndisturbed: true,
};

it.for([
  [{}, { kind: "done" }],
  [{ isBehind: true }, { kind: "catch-up" }],
  [
    { ackPending: 3, missing: 2 },
    { kind: "requeue", by: "nak", count: 2 },
  ],
  [
    { ackPending: 1, missing: 1, delivered: 1_000_000 },
    { kind: "requeue", by: "expiry", count: 1 },
  ],
  [
    { ackPending: 3, missing: -1 },
    { kind: "requeue", count: 3 },
  ],
] as const)("a takeover that observes %o begins with %o", ([observed, step]) => {
  expect(nextStep(NO_PROGRESS, { ...SETTLED, ...observed }).step).toMatchObject(step);
});

it("a takeover ends, and accepts a missing message only after eight undisturbed rounds", async () => {
  const round = fc.record({
    missing: fc.integer({ min: 1, max: 3 }),
    wasUndisturbed: fc.nat(9).map((draw) => draw > 0),
  });
  const property = fc.property(fc.array(round, { minLength: 20, maxLength: 20 }), (rounds) => {
    let next = nextStep(NO_PROGRESS, { ...SETTLED, ackPending: 3, missing: 3 });
    const last = rounds.findIndex((observed) => {
      next = nextStep(next.progress, { ...SETTLED, ackPending: 3, ...observed });
      return next.step.kind !== "requeue";
    });
    expect(last).toBeGreaterThanOrEqual(7);
    if (next.step.kind === "done")
      expect(rounds.slice(last - 7, last + 1).every(({ wasUndisturbed }) => wasUndisturbed)).toBe(true);
  });
  await fc.assert(property, { seed: 60 });
});

it("the budget runs 64 takeovers at once, goes on after failures, and gives audits few turns meanwhile", async () => {
  const budget = new RecoveryBudget(SYSTEM_CLOCK);
  const started: string[] = [];
  let [running, most] = [0, 0];
  const task = (kind: string) => async () => {
    started.push(kind);
    most = Math.max(most, ++running);
    await new Promise(setImmediate);
    running--;
    if (kind === "failing") throw new Error(kind);
  };
  const kinds = (...names: string[]) => names.flatMap((name) => Array<string>(100).fill(name));
  const results = await Promise.allSettled(
    kinds("failing", "audit", "takeover").map((kind) =>
      kind === "audit" ? budget.runWhenIdle(task(kind)) : budget.run(task(kind)),
    ),
  );
  expect(results.map(({ status }) => status)).toEqual(kinds("rejected", "fulfilled", "fulfilled"));
  expect(started.filter((kind) => kind !== "audit")).toEqual(kinds("failing", "takeover"));
  const overtaking = started.slice(0, started.lastIndexOf("takeover")).filter((kind) => kind === "audit");
  expect(overtaking.length).toBeLessThanOrEqual((200 - 64) / 8);
  expect(most).toBe(64);
});

it("the budget makes 256 claims at once, and passes on their results", async () => {
  const budget = new RecoveryBudget(SYSTEM_CLOCK);
  let [running, most] = [0, 0];
  const claim = async (index: number) => {
    most = Math.max(most, ++running);
    await new Promise(setImmediate);
    running--;
    if (index % 2 === 1) throw new Error("no lease");
    return index;
  };
  const indexes = Array.from({ length: 1_000 }, (_, index) => index);
  const results = await Promise.all(indexes.map((index) => budget.runClaim(() => claim(index)).catch(() => -index)));
  expect(results).toEqual(indexes.map((index) => (index % 2 === 1 ? -index : index)));
  expect(most).toBe(256);
});

it("the steps of 50,000 queues run in order, and leave the event loop a turn after every 1,024", async () => {
  const pace = new StepPace(SYSTEM_CLOCK);
  const steps: number[] = [];
  for (let index = 0; index < 50_000; index++) pace.add(() => steps.push(index));
  const perTurn: number[] = [];
  for (let before = 0; before < 50_000; before = steps.length) {
    await new Promise(setImmediate);
    perTurn.push(steps.length - before);
  }
  expect(Math.max(...perTurn)).toBe(1_024);
  expect(steps.every((step, index) => step === index)).toBe(true);
});
