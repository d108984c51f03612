// Known faults of Service Bus, as changes of the source that take their remedies out. A scenario has to find each.
import type { Patch } from "../source.ts";

export const PLANTED_IN_SERVICE_BUS = {
  "outage-idle": [
    ["gateways/verdicts.ts", "limitMs && !this.hasDoubt()", "limitMs"],
    [
      "gateways/verdicts.ts",
      "watch.time.since(Math.max(usedAt, this.#reopenedAt, gateways.latestAbsenceAt))",
      "performance.now() - usedAt",
    ],
  ],
  "due-unlimited": [["nats/write-kinds.ts", 'fanOutShare: "half-reserve", growthRatio: 3 / 4, ', ""]],
  "adoption-unstored": [["queue/adoptions.ts", "await queue.lockLeases.write(held, held.until);", ""]],
  "crash-forgotten": [["gateways/departures.ts", 'isLoss && source !== "serving"', "false"]],
  "growth-unmeasured": [["nats/write-kinds.ts", ", growthRatio: 1 / 5", ""]],
  "credit-trusted": [["links/jobs.ts", "SESSION_QUIET_MS = 1_000", "SESSION_QUIET_MS = 0"]],
  "deleted-unawaited": [["servicebus/src/links/consumer.ts", "this.#deliveredAt = performance.now();", ""]],
  "address-ignored": [
    ["server/job-wait.ts", "this.#applications.get(address) ?? this.#add(address)", "this.#add(jobs)"],
  ],
  "stop-unlocks": [
    ["src/entity-stream.ts", "async #leaveLocks(): Promise<void> {", "async #leaveLocks(): Promise<void> { return;"],
  ],
  "last-stop-unlocks": [["queue/settlement.ts", "!isLeft || !this.#store.isAlone", "!this.#store.isAlone"]],
  "refusal-locked": [["queue/settlement.ts", "await this.#endRefused(held, outcome);", "this.resume(held);"]],
  "token-unvoided": [["queue/settlement.ts", "await this.#store.voidedTokens.add(token, { hasLease })", "true"]],
  "token-unshared": [["nats/voided-tokens.ts", "return this.#write();", "return Promise.resolve(true);"]],
  "refusal-unsettled": [
    [
      "links/outcomes.ts",
      "delivery.settle(answer);",
      'delivery[answer.type === "rejected" ? "update" : "settle"](answer);',
    ],
  ],
  "retries-unpaced": [["queue/settlement.ts", "Math.ceil(returnAt - now)", "10_000"]],
  "room-unpaid": [["nats/write-kinds.ts", ", isPrepaid: true }", " }"]],
  "expiry-unleased": [["queue/settlement.ts", "isTakenOver ? undefined : this.#store.catchUp()", "undefined"]],
  "adoption-unawaited": [["src/lock-requests.ts", "?.adoptions.find(", "?.find("]],
  "commit-outdated": [["links/outcomes.ts", "this.#queue.find(delivered.token) ?? ", ""]],
  "token-revived": [["queue/queue.ts", " && !this.orphans.mayHaveToken(message, record)", ""]],
  "record-forgotten": [["queue/records.ts", "writes === this.#writes", "true"]],
  "silence-kept": [["nats/announcements.ts", "this.#silent.clear();", ""]],
  "refusal-early": [["queue/settlement.ts", "throw unstoredRefusal()", "undefined"]],
  "request-unawaited": [["links/jobs.ts", "this.#requests === 0", "true"]],
  "late-job-unawaited": [["server/job-wait.ts", "during the wait.\n      await awaitOwn();", "during the wait."]],
  "details-uncut": [["queue/settlement.ts", 'if (kind !== "failure") continue;', ""]],
} as const satisfies Record<string, readonly Patch[]>;
