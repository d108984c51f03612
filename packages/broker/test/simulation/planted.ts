// Known faults, as changes of the source that take their remedies out. The simulation has to find each.
import type { Patch } from "./source.ts";

export const PLANTED: Readonly<Record<string, readonly Patch[]>> = {
  "late-call": [
    ["host/replica.ts", "if (stamp !== undefined) this.#lateCalls.refuseOvertaken(stamp);", "stamp = undefined;"],
  ],
  "client-leaves": [["monitoring/clients.ts", "this.#commands.abort(new Discarded())", "undefined"]],
  "rebuild-skips": [["leader/consumer-restorer.ts", "settledUpTo(stored),", "stored.seenUpTo,"]],
  "crash-unrecorded": [["host/replica.ts", "void crashes.expired(id)", "undefined"]],
  "stop-without-checkpoints": [["queue/local-queues.ts", "if (unstored.length > 0)", "if (false)"]],
  "settled-counts": [
    ["owner/membership.ts", 'isInQueue(topology, name, progress.checkpoint, message) === "yes"', "this.holds(message)"],
  ],
  "repeat-displaces": [["state/entities.ts", "this.suspectUpTo = Math.max(this.suspectUpTo, upTo);", ""]],
  "checkpoint-refused": [["owner/checkpoint-writer.ts", "await this.#parts.peers.recordSettled(", "Boolean("]],
  "former-claim": [["host/peers.ts", "replica === this.self &&", ""]],
  "skip-uncounted": [["client/local-queue.ts", " + unsurveyed", ""]],
  "former-exclusive": [["host/replica.ts", "exclusive.replica !== this.#lease.id", "false"]],
  "skip-forgets": [["leader/skip.ts", "request.settled ?? []", "[]"]],
  "void-ack": [["channel/ack-proof.ts", 'if (lapse === "void")', "if (false)"]],
  "conversion-behind": [["leader/conversion.ts", "if (!isCaughtUp)", "if (false)"]],
  "binding-unannounced": [["leader/bindings.ts", "await this.#announceOpening(", "void ("]],
  "doubt-displaces": [["reader/allowance.ts", "dropHeadLimit(state.policy) !== undefined", "false"]],
  "full-blocks": [["reader/allowance.ts", "this.#writer.isRefused", "false"]],
  "word-ignored": [["replicas/reader-states.ts", "await this.ask(queues, end)", "[]"]],
  "backlog-flagged": [["owner/checkpoint-writer.ts", "announced?.ahead", "undefined"]],
  "end-unreached": [["reader/sorter.ts", "await this.facts.search(", "void ("]],
  "trimmed-returns": [["reader/takeover.ts", "firstSequence - 1,", ""]],
  "late-checkpoint": [["storage/checkpoints.ts", ".seenUpTo === message.sequence", " && false"]],
  "cut-vouches": [["storage/checkpoints.ts", "wasCut?.();", ""]],
  "record-removed": [["retention/compaction.ts", "await view.safelySettledTo(", "settledTo("]],
  "rollback-trims": [["host/replica.ts", "replica.leader.rolledBack()", "undefined"]],
  "level-unknown": [["reader/reader-storage.ts", "lane?.lag === 0)", "true)"]],
  "mode-first": [["leader/conversion.ts", "await this.#checkpoint(queue);", ""]],
  "filter-outdated": [["reader/sorter.ts", "feed.lane?.dropFilters();", ""]],
  "filter-joined": [["reader/lane.ts", "this.#filteredUpTo = message.sequence", "undefined"]],
  "range-lost": [["reader/reader-storage.ts", "level.passed(message.sequence - 1)", "undefined"]],
};
