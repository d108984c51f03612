// Runs that make a known fault likely. A title's prefix is that fault's name in planted.ts.
import { CLOCK_RULES } from "./clock-rules.ts";
import { adoptBesideOutdatedHolder, adoptDuringStop } from "./moving-locks.ts";
import { randomRun } from "./run.ts";

const JOBS = { applications: ["jobs"], gateways: 2, lockMs: 20_000, hasLongOutage: false };
const EXHAUSTED = { ...JOBS, applications: ["exhaustion"], faultMs: [50], expires: false };

export const SCENARIOS: Record<string, () => Promise<void>> = {
  ...CLOCK_RULES,
  "outage-idle: a long outage deletes no queue": () =>
    randomRun({ ...JOBS, gateways: 1, faults: ["cut"], hasLongOutage: true }),
  "due-unlimited: due messages wait for room": () => randomRun({ ...JOBS, applications: ["schedules"] }),
  "adoption-unstored: a returning gateway leaves a moved lock alone": () =>
    randomRun({ ...JOBS, maxDeliveryCount: 1, faults: ["cut"], faultMs: [15_000] }),
  "crash-forgotten: a lock outlasts the crash of the only gateway": () =>
    randomRun({ ...JOBS, gateways: 1, faults: ["crash"], expires: true }),
  "growth-unmeasured: long descriptions stay within the storage's limit": () =>
    randomRun({ ...JOBS, applications: ["jobs", "ballast"], faults: ["cut"], faultMs: [50], expires: false }),
  "credit-trusted: a stop waits for a session's state": () =>
    randomRun({ ...JOBS, applications: ["sessions"], faults: ["stop"] }),
  "deleted-unawaited: a stop waits for deleted messages": () =>
    randomRun({ ...JOBS, applications: ["deletions"], faults: ["stop"] }),
  "address-ignored: a stop keeps an application's connections open": () => randomRun({ ...JOBS, faults: ["stop"] }),
  "stop-unlocks: a lock outlasts a stop": () => randomRun({ ...JOBS, faults: ["stop"] }),
  "last-stop-unlocks: a lock outlasts the stop of the only gateway": () =>
    randomRun({ ...JOBS, gateways: 1, faults: ["stop"] }),
  "refusal-locked: a completion after a refusal deletes nothing": () => randomRun({ ...EXHAUSTED, faults: ["pause"] }),
  "token-unvoided: no gateway adopts a refused lock": () => randomRun({ ...EXHAUSTED, faults: ["pause"] }),
  "token-unshared: a refused lock stays void after a stop or crash": () =>
    randomRun({ ...EXHAUSTED, gateways: 1, faults: ["stop", "crash"] }),
  "refusal-unsettled: refusals do not stop a prefetching receiver": () =>
    randomRun({ ...JOBS, applications: ["prefetch", "exhaustion"], faults: ["pause"], faultMs: [50] }),
  "retries-unpaced: kept messages do not starve live ones": () =>
    randomRun({ ...JOBS, applications: ["backlog"], faults: ["pause"], faultMs: [50] }),
  "room-unpaid: the last message of full storage is settled": () =>
    randomRun({ ...EXHAUSTED, applications: ["flood"], faults: ["pause"] }),
  "details-uncut: long descriptions refuse no settlement": () =>
    randomRun({ ...EXHAUSTED, applications: ["jobs", "ballast"], faults: ["pause"] }),
  "a stop waits for a lock that is moving to its gateway": adoptDuringStop,
  "a lock moves to a gateway that still has an earlier one": () => adoptBesideOutdatedHolder("outdated"),
  "a lock moves although another gateway still has an earlier one": () => adoptBesideOutdatedHolder("third"),
};
