// Faults by which an operator's action takes more than it names.
import type { Faults } from "./fault.ts";

const DROPPED_DELAYS = "packages/core/src/leader/dropped-delays.ts";

export const OPERATOR_FAULTS: Faults = {
  "deletion-takes-new-delayed-messages": {
    patches: [
      [DROPPED_DELAYS, "if (sequence > last) break;", ""],
      [DROPPED_DELAYS, " && sequence <= end.sequence && Math.floor(time) <= end.time + 1", ""],
    ],
    file: "e2e/delays/faults/restart-during-deletion.test.ts",
    title: "spares those of a new exchange with that name",
    failure: "the messages of the new exchange",
  },
  "move-takes-locked-message": {
    patches: [
      [
        "packages/servicebus/src/explorer/messages.ts",
        'sparesLocked = target.kind !== "discard"',
        "sparesLocked = false",
      ],
    ],
    file: "e2e/management/reports.test.ts",
    title: "a move leaves the locked message of a queue",
    failure: "to match object { moved: 1",
  },
  "queue-forwards-to-itself": {
    patches: [["packages/servicebus/src/entities/checks.ts", "&& forwardsToItself(record) &&", "&& false &&"]],
    file: "e2e/management/reports.test.ts",
    title: "refuses to forward a queue to itself",
    failure: "to match object { active: 1",
  },
  "deletion-ignores-if-match": {
    patches: [["packages/admin/src/http/management/conditions.ts", ' && method !== "DELETE"', ""]],
    file: "e2e/management/reports.test.ts",
    title: "does not delete an object that differs from the one that was read",
    failure: "expected 204 to be 412",
  },
};
