// Faults that take the repair of a loss out again.
import type { Faults } from "./fault.ts";

export const REPAIRED_FAULTS: Faults = {
  "close-overtakes-held-delivery": {
    patches: [["packages/protocols/src/amqp091/connection.ts", "if (this.outbox.isHolding) await", "if (false) await"]],
    file: "e2e/amqp091/faults/stalled-gateway.test.ts",
    title: "gets its delivery before close-ok",
    failure: "got connection.close-ok",
  },
  "unconfirmed-loss-unreported": {
    patches: [
      ["packages/protocols/src/amqp091/connection.ts", 'this.fail(refuse("forced", { text: UNCONFIRMED_LOSS }));', ""],
    ],
    file: "e2e/topology/faults/late-requests.test.ts",
    title: "is closed with 320 if NATS does not answer its publish",
    failure: "the connection is still open",
  },
  "compaction-purges-deliverable-message": {
    patches: [["packages/core/src/retention/view.ts", ", ...outsideOf(position, wanted, recorded.queue)", ""]],
    file: "packages/core/test/retention/compaction.test.ts",
    title: "but that is delivered during the compaction",
    failure: "expected [] to deeply equal [ 'first' ]",
  },
  "former-lease-counts-as-rival": {
    patches: [
      [
        "packages/core/src/monitoring/inspector.ts",
        "this.#parts.isAlone()",
        "this.#context.gateways.serving.length === 0",
      ],
      ["packages/core/src/gateways/gateway-group.ts", " && this.presentId(id) === id", ""],
    ],
    file: "packages/core/test/gateways/former-lease.test.ts",
    title: "does not take its former lease for another gateway",
    failure: "expected false to be true",
  },
  "subject-transform-stays": {
    patches: [["packages/core/src/nats/provision/specs.ts", ", subject_transform: null } as const", " } as const"]],
    file: "e2e/nats-apps/faults/neighbour-cases.test.ts",
    title: "which would store confirmed messages where no queue reads them",
    failure: "to have a length of 1",
  },
};
