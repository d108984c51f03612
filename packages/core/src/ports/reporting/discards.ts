/** The ways in which a message can end without a consumer, and the reports on them. */
import type { DeathReason, MessageFormat, Properties } from "../message.ts";

/** Why a queue, an exchange or a Service Bus entity gave a message up. */
export type DiscardReason =
  | DeathReason
  | "unroutable"
  | "queue_full"
  | "purged"
  | "deleted"
  | "removed"
  | "filtered"
  | "duplicate"
  | "undeliverable"
  | "too_large"
  | "invalid_subject"
  | "no_reply_to";

/** The fate of a discarded message. The message still exists only if it was `dead_lettered`. */
export type DiscardOutcome =
  | "dropped"
  | "dead_lettered"
  | "dead_letter_exchange_missing"
  | "dead_letter_unroutable"
  | "dead_letter_cycle"
  | "dead_letter_refused"
  | "dead_letter_abandoned"
  | "dead_letter_queue_expired";

/** The queue, exchange or Service Bus entity that discards a message. */
export interface DiscardPlace {
  readonly kind: "queue" | "exchange" | "entity";
  readonly name: string;
}

/** The client that published a discarded message. */
export interface DiscardPublisher {
  readonly user: string;
  readonly peer: string;
  readonly clientProperties: Readonly<Record<string, unknown>>;
}

/** The fields by which a discarded message is found. */
export interface MessageIdentity {
  readonly exchange?: string | undefined;
  readonly routingKey?: string | undefined;
  readonly messageId?: string | undefined;
  readonly correlationId?: string | undefined;
}

/** A message in the form that its caller has. Its subject and properties are decoded only if the discard is listed. */
export interface DiscardedMessage extends MessageIdentity {
  readonly subject?: string;
  readonly routed?: { readonly origin?: string | undefined } | undefined;
  readonly properties?: Properties;
  readonly format?: MessageFormat | undefined;
}

/** A discard as it happens. The name of a queue or an exchange is its subject token. */
export interface Discard extends DiscardPlace {
  readonly reason: DiscardReason;
  /** The default is `dropped`. */
  readonly outcome?: DiscardOutcome | undefined;
  /** 1 if absent; null if the number is unknown. */
  readonly messages?: number | null;
  readonly message?: DiscardedMessage | undefined;
  readonly publisher?: { describe(): DiscardPublisher } | undefined;
}

/** Counts and lists the discards of one virtual host in this process. */
export interface DiscardRecorder {
  /** Does no I/O, and keeps no reference to the message. */
  record(discard: Discard): void;
  /** Drops the counts of a deleted object. */
  forget(place: DiscardPlace): void;
}

/** An entry in the list of the latest discards. */
export interface DiscardReport extends DiscardPlace, MessageIdentity {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly reason: DiscardReason;
  readonly outcome: DiscardOutcome;
  readonly messages: number | null;
  readonly publisher?: DiscardPublisher | undefined;
  /** The NATS consumers that get this unroutable message. */
  readonly keptFor?: readonly string[];
}

/** One gateway's count for a place, a reason and an outcome, with the latest listed discard. */
export interface DiscardCount extends DiscardReport {
  readonly count: number;
}

/** A process's count for a reason and an outcome, which includes deleted objects. */
export interface DiscardTotal {
  readonly kind: "queue" | "exchange" | "entity";
  readonly reason: DiscardReason;
  readonly outcome: DiscardOutcome;
  readonly count: number;
  readonly queueType?: string | undefined;
  readonly isAtLeastOnce?: boolean;
}

/** Selects the discards that match all given fields. */
export interface DiscardQuery extends Omit<MessageIdentity, "exchange" | "correlationId"> {
  readonly place?: DiscardPlace | undefined;
  readonly reason?: string | undefined;
  /** A part of the message id, the correlation id or the routing key. */
  readonly search?: string | undefined;
  /** Includes the messages of exclusive queues, which the right to read does not cover. Only for administrators. */
  readonly withExclusive?: boolean | undefined;
  /** At most this many, the newest first. */
  readonly count?: number | undefined;
}

/** Counts by reason. A message is in only one of the two, and each is absent while it is empty. */
export interface DiscardsByReason {
  readonly discards?: Readonly<Record<string, number>> | undefined;
  readonly deadLettered?: Readonly<Record<string, number>> | undefined;
}

/** Adds up the counts of one place. */
export function discardsByReason(counts: readonly DiscardCount[] = []): DiscardsByReason {
  const sums: { -readonly [Field in keyof DiscardsByReason]: DiscardsByReason[Field] } = {};
  for (const { reason, outcome, count } of counts) {
    const field = outcome === "dead_lettered" ? "deadLettered" : "discards";
    sums[field] = addCounts(sums[field], { [reason]: count });
  }
  return sums;
}

/** Adds two tables of counts by key. */
export function addCounts(
  one: Readonly<Record<string, number>> | undefined,
  other: Readonly<Record<string, number>> | undefined,
): Readonly<Record<string, number>> | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  const sums = { ...one };
  for (const [key, count] of Object.entries(other)) sums[key] = (sums[key] ?? 0) + count;
  return sums;
}
