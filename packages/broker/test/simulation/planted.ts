// Known faults, as changes of the source that take their remedies out. The simulation has to find each.
import { PLANTED_IN_OWNER } from "./planted-owner.ts";
import type { Patch } from "./source.ts";

const WILDCARDS_UNNOTICED: Patch = ["util/wildcards.ts", "!NOT_LITERAL.test(subject)", "true"];

export const PLANTED: Readonly<Record<string, readonly Patch[]>> = {
  ...PLANTED_IN_OWNER,
  "wildcard-planned": [WILDCARDS_UNNOTICED],
  "wildcard-purged": [WILDCARDS_UNNOTICED, ["retention/purge-guard.ts", "each.first < below", "false"]],
  "mirror-lacks": [["api/leaf.ts", "await confirmAbsence(read)", '"{}"']],
  "mirror-skips": [["api/direct.ts", "sender !== stream", "false"]],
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
  "crash-forgotten": [["owner/owner.ts", "Math.min(suspect, unbounded)", "0"]],
  "stop-unheard": [["queue/local-queues.ts", "!isHandedOver && levels().length > 0", "false"]],
  "handover-unstored": [["queue/local-queues.ts", ".then(() => true, failed)", ".catch(failed).then(() => true)"]],
  "handover-outdated": [["owner/handover.ts", " && created === state.created", ""]],
  "commit-replayed": [["consumer/replay.ts", "progress.learnSettled([...committed]);", ""]],
  "void-ack": [["channel/ack-proof.ts", 'if (lapse === "void")', "if (false)"]],
  "conversion-behind": [["leader/conversion.ts", "if (!isCaughtUp)", "if (false)"]],
  "held-unreached": [["consumer/takeover.ts", "mustReach ||", ""]],
  "binding-unannounced": [["leader/bindings.ts", "await this.#announceOpening(", "void ("]],
  "doubt-displaces": [["reader/allowance.ts", "dropHeadLimit(state.policy) !== undefined", "false"]],
  "full-blocks": [["reader/allowance.ts", "this.#writer.isRefused", "false"]],
  "word-ignored": [["replicas/reader-states.ts", "await this.ask(queues, end)", "[]"]],
  "backlog-flagged": [["owner/checkpoint-writer.ts", "announced?.ahead", "undefined"]],
  "allowance-exceeded": [["reader/allowance.ts", "Math.min(ahead, MIN_AHEAD)", "MIN_AHEAD"]],
  "end-unreached": [["reader/sorter.ts", "await this.facts.search(", "void ("]],
  "trimmed-returns": [["reader/takeover.ts", "firstSequence - 1,", ""]],
  "late-checkpoint": [["storage/checkpoints.ts", ".seenUpTo === message.sequence", " && false"]],
  "cut-vouches": [["storage/checkpoints.ts", "wasCut?.();", ""]],
  "record-removed": [["retention/spared.ts", "await view.safelySettledTo(", "settledTo("]],
  "rollback-trims": [["host/replica.ts", "replica.leader.rolledBack()", "undefined"]],
  "level-unknown": [["reader/reader-storage.ts", "lane?.lag === 0)", "true)"]],
  "mode-first": [["leader/conversion.ts", "await this.#checkpoint(queue);", ""]],
  "filter-outdated": [["reader/sorter.ts", "feed.lane?.dropFilters();", ""]],
  "filter-joined": [["reader/lane.ts", "this.#filteredUpTo = message.sequence", "undefined"]],
  "range-lost": [["reader/reader-storage.ts", "level.passed(message.sequence - 1)", "undefined"]],
};
