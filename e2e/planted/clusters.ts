// Faults that trust a member of a NATS cluster whose state is outdated.
import type { Faults } from "./fault.ts";

export const CLUSTER_FAULTS: Faults = {
  "trim-trusts-deposed-leader": {
    patches: [["packages/core/src/retention/trim.ts", "if (stream.mayHaveDeposedLeader === true) return false;", ""]],
    file: "packages/core/test/retention/trim-checks.test.ts",
    title: "when a deposed leader may answer, the trim removes up to 0",
    failure: "to be +0",
  },
  "reader-takes-hidden-message-for-deleted": {
    patches: [["packages/core/src/reader/stream-facts.ts", " && mayHaveDeposedLeader !== true", ""]],
    file: "packages/core/test/queue/membership.test.ts",
    title: '{"next":6,"mayHaveDeposedLeader":true} is deleted up to undefined',
    failure: "instead of rejecting",
  },
  "if-empty-trusts-deposed-leader": {
    patches: [
      ["packages/core/src/leader/queues.ts", "(await jetstream.streamState()).mayHaveDeposedLeader === true", "false"],
    ],
    file: "packages/core/test/leader/conditions.test.ts",
    title: 'with {"ifEmpty":true} when the count may be stale',
    failure: "expected 'deleted'",
  },
  "unbind-cleanup-trusts-deposed-leader": {
    patches: [
      ["packages/core/src/leader/cleanup.ts", "(await jetstream.streamState()).mayHaveDeposedLeader === true", "false"],
    ],
    file: "packages/core/test/nats/deposed-leader.test.ts",
    title: "a deposed leader's reads delete no confirmed message and report no rollback",
    failure: "unbound: expected []",
  },
  "topology-sync-trusts-deposed-leader": {
    patches: [
      ["packages/topology/src/nats.ts", " || (info.state.last_seq > revision && mayHaveDeposedLeader(info))", ""],
    ],
    file: "packages/core/test/nats/deposed-leader.test.ts",
    title: "a deposed leader's reads delete no confirmed message and report no rollback",
    failure: "the watches: expected",
  },
  "backup-ends-at-deposed-leader": {
    patches: [["packages/admin/src/backup/stream-copy.ts", "if (mayHaveDeposedLeader(info))", "if (false)"]],
    file: "packages/admin/test/deposed-leader.test.ts",
    title: "a copy does not take a deposed leader's answer for the end of the stream",
    failure: "the archived messages: expected +0",
  },
  "starting-server-answers-for-consumer": {
    patches: [["packages/jetstream/src/api/requests.ts", "!isClustered || cluster?.leader !== undefined", "true"]],
    file: "e2e/cluster/starting-server.test.ts",
    title: "flags a redelivery although a server that has not loaded the consumer answers first",
    failure: "{ redelivered: true }",
  },
  "batch-refusal-needs-no-barrier": {
    patches: [
      [
        "packages/jetstream/src/publish/barrier.ts",
        "isDoubtful ? chooseAfter(barrier, first, later) : undefined",
        "undefined",
      ],
    ],
    file: "packages/jetstream/test/outcomes.test.ts",
    title: "is refused with 10071 only if the leader confirms that",
    failure: "expected undefined to be",
  },
  "servicebus-takes-hidden-message-for-gone": {
    patches: [["packages/servicebus/src/nats/store.ts", "next !== undefined || !this.isClustered", "true"]],
    file: "packages/servicebus/test/deposed-leader.test.ts",
    title: "a batch that is reported as refused is not stored in an unlimited stream",
    failure: "to deeply equal []",
  },
  "session-trusts-lagging-follower": {
    patches: [
      [
        "packages/servicebus/src/queue/session-reader.ts",
        "(await replication.hasReachedAll(this.#acceptedAt)) && ",
        "",
      ],
    ],
    file: "packages/servicebus/test/queue/lagging-follower.test.ts",
    title: "a session delivers no completed message for as long as a follower lags",
    failure: "the delivered sequences: expected",
  },
};
