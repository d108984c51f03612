// Tests of the simulation itself: it repeats its histories, and the gate's runs find each planted fault.
import { expect, it } from "vitest";
import { SCENARIO_SEEDS, simulate } from "./launch.ts";
import { PLANTED } from "./planted.ts";
import type { PLANTED_IN_SERVICE_BUS } from "./servicebus/planted.ts";

/** A scenario's client fails with this condition when it uses a lock that has ended early. */
const LOCK_LOST = "com.microsoft:message-lock-lost";
const ONE_HOLDER = "a lock has one holder";
const WHOLE_JOB = "a stop waits for the whole job";
const REFUSAL_ENDS_LOCK = "a refusal ends its lock";
const WITHIN_LIMIT = "storage stays within its limit";
const NO_REFUSAL = "storage that gateways have filled refuses no settlement";

/** The failure that each planted fault of Service Bus has to cause. */
const FAILURES: Record<keyof typeof PLANTED_IN_SERVICE_BUS, string> = {
  "outage-idle": "an entity in use is not deleted",
  "due-unlimited": WITHIN_LIMIT,
  "adoption-unstored": LOCK_LOST,
  "crash-forgotten": LOCK_LOST,
  "growth-unmeasured": WITHIN_LIMIT,
  "credit-trusted": WHOLE_JOB,
  "deleted-unawaited": WHOLE_JOB,
  "address-ignored": WHOLE_JOB,
  "stop-unlocks": ONE_HOLDER,
  "last-stop-unlocks": ONE_HOLDER,
  "refusal-locked": REFUSAL_ENDS_LOCK,
  "token-unvoided": REFUSAL_ENDS_LOCK,
  "token-unshared": REFUSAL_ENDS_LOCK,
  "refusal-unsettled": "a waiting receiver gets every message",
  "retries-unpaced": "a receiver waits only for accepted work",
  "room-unpaid": NO_REFUSAL,
  "expiry-unleased": LOCK_LOST,
  "adoption-unawaited": LOCK_LOST,
  "commit-outdated": LOCK_LOST,
  "token-revived": ONE_HOLDER,
  "record-forgotten": LOCK_LOST,
  "silence-kept": ONE_HOLDER,
  "refusal-early": REFUSAL_ENDS_LOCK,
  "request-unawaited": WHOLE_JOB,
  "late-job-unawaited": WHOLE_JOB,
  "details-uncut": NO_REFUSAL,
};

/** Runs the scenarios of the fault's name with that fault, and with the gate's seeds. */
const runPlanted = (name: string, ...flags: string[]) =>
  simulate(...SCENARIO_SEEDS, "--scenario", `^${name}:`, "--plant", name, ...flags);

it("a seed gives the same history alone and behind another seed", async () => {
  const history = async (...seeds: string[]) => (await simulate(...seeds, "--trace")).split("\n").slice(0, -2);
  const [alone, behind] = await Promise.all([history("8"), history("7", "2")]);
  expect(alone.length).toBeGreaterThan(100);
  expect(behind.slice(-alone.length)).toEqual(alone);
});

it.for(Object.keys(PLANTED))("its scenario finds the planted fault %s", async (name) => {
  expect(await runPlanted(name)).toMatch(new RegExp(`^seed \\d+, "${name}:`));
});

it.for(Object.entries(FAILURES))("its scenario finds the planted fault %s of Service Bus", async ([name, failure]) => {
  expect(await runPlanted(name, "--servicebus")).toMatch(new RegExp(`^seed \\d+, "${name}:.*": .*${failure}`));
});

// No scenario knows the next fault that loses dead letters, so the random runs must be able to find such faults too.
it.for(["one-round", "rejections-unasked", "target-unawaited", "expiry-gives-up"])(
  "300 random runs find the planted fault %s",
  async (name) => {
    expect(await simulate("1", "300", "--plant", name)).toMatch(/^seed \d+: conservation/);
  },
);
