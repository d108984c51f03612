/** One reading of a queue or Service Bus entity, as the rules get it. */
import type { NamedClient } from "../../clients.ts";
import type { Trouble } from "../../troubles.ts";
import type { Finding } from "../finding.ts";

/** A consumer with unsettled deliveries. */
export interface Holder {
  readonly key: string;
  readonly client: NamedClient;
  readonly count: number;
  /** The sequence and the age of its oldest delivery. */
  readonly sequence: number;
  readonly heldMs: number;
  /** `HeldReport` explains these two fields. */
  readonly finished?: number | undefined;
  readonly passed?: number | undefined;
  /** The deliveries that it keeps on purpose until they are due. */
  readonly scheduled?: number;
}

/**
 * Messages are meant to wait in a `parking` queue, for a person or for their expiry. A `buffer` keeps only the latest
 * ones, and a `temporary` queue ends with its client.
 */
export type Role = "work" | "parking" | "buffer" | "temporary";

/** The totals are sums over the running gateways, so they fall when one stops. */
export interface Reading {
  /** The time of the reading in milliseconds, by the monotonic clock. */
  readonly at: number;
  readonly ready: number;
  readonly unacked: number;
  readonly consumers: number;
  readonly delivered: number;
  readonly redelivered: number;
  readonly acknowledged: number;
  /** Changes whenever a client settles a message in any way. */
  readonly settled: number;
  /** `QueueCounters` explains these two fields. */
  readonly looped?: number | undefined;
  readonly recovered?: number | undefined;
  readonly got?: number | undefined;
  readonly returns?: Readonly<Record<string, number>> | undefined;
  /** The rejected messages that come back through the dead-letter exchange. */
  readonly retried?: number;
  readonly isQuorum?: boolean;
  readonly keepsDeadLetters?: boolean;
  /** The likeliest culprit first. */
  readonly clients: readonly NamedClient[];
  readonly holders?: readonly Holder[];
  readonly role: Role;
}

/** A rule's result. Its text continues a sentence that begins with the queue's name. */
export interface Symptom extends Pick<Finding, "kind" | "text" | "isHarm" | "returned_by"> {
  readonly since: number;
  readonly remedy?: Trouble["remedy"];
  readonly culprits?: readonly NamedClient[];
}

/** The messages that wait or are being worked on. */
export function depthOf({ ready, unacked, holders = [] }: Reading): number {
  let depth = ready + unacked;
  for (const { scheduled = 0 } of holders) depth -= scheduled;
  return Math.max(0, depth);
}
