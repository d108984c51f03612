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
  "void-ack": [["channel/ack-proof.ts", 'if (lapse === "void")', "if (false)"]],
  "conversion-behind": [["leader/conversion.ts", "if (!isCaughtUp)", "if (false)"]],
};
