/** Describes discards for the management API and the commands. */
import type { DiscardOutcome, DiscardReason } from "@amqp/broker";
import type { DiscardReport } from "@amqp/core/ports";
import { toClient } from "./clients.ts";

export const REASONS: Readonly<Record<DiscardReason, string>> = {
  unroutable: "No queue or subscription matched the message.",
  expired: "The message expired.",
  maxlen: "The queue had reached its length limit.",
  queue_full: "The queue was full and refused the message. Only a publisher with confirms is told.",
  rejected: "A consumer rejected the message.",
  delivery_limit: "The message reached its delivery limit.",
  purged: "The queue was purged.",
  deleted: "The queue or entity was deleted, with any messages in it.",
  removed: "An operator discarded the message.",
  filtered: "The subscription's selector or no-local filter excluded the message.",
  duplicate: "Duplicate detection had already seen this message id.",
  undeliverable: "Forwarding or a subscription's rule failed, or the message had no valid session id.",
  too_large: "The message was too large for the topic.",
  invalid_subject:
    "A NATS publisher used a subject that AMQP cannot express, such as one with a routing key over 255 bytes.",
  no_reply_to: "A NATS service has handled the message. Its answer was dropped, because the message had no reply-to.",
};

export const OUTCOMES: Readonly<Record<DiscardOutcome, string>> = {
  dropped: "",
  dead_lettered: "The message was dead-lettered.",
  dead_letter_exchange_missing: "The dead letter was lost, because the dead-letter exchange did not exist.",
  dead_letter_unroutable: "The dead letter was lost, because no queue matched it.",
  dead_letter_cycle: "The dead letter was dropped, because it had already died in its target queue.",
  dead_letter_refused: "The dead letter was lost, because its target queue was full.",
  dead_letter_abandoned: "These dead letters were lost, because they still waited for a target queue or for storage.",
  dead_letter_queue_expired: "These messages were not dead-lettered, because their queue expired before they did.",
};

/** The reasons by which discards can be selected. */
export const DISCARD_REASONS = Object.keys(REASONS) as readonly DiscardReason[];

/** A discard with the field names of the management API. */
export interface DiscardJson
  extends Pick<DiscardReport, "time" | "kind" | "name" | "reason" | "messages" | "exchange"> {
  readonly vhost: string;
  readonly outcome: DiscardOutcome | "kept_for_nats";
  readonly explanation: string;
  readonly routing_key: string | undefined;
  readonly message_id: string | undefined;
  readonly correlation_id?: string | undefined;
  readonly publisher: Readonly<Record<"client" | "user" | "peer", string>> | undefined;
}

/** Adds the explanation, and names the publisher. */
export function discardToJson(
  { routingKey, messageId, correlationId, publisher, keptFor, ...report }: DiscardReport,
  vhost: string,
): DiscardJson {
  return {
    ...report,
    vhost,
    explanation: [REASONS[report.reason], OUTCOMES[report.outcome]].join(" ").trim(),
    ...(keptFor !== undefined && {
      outcome: "kept_for_nats",
      explanation: `No queue matched; kept for the NATS ${keptFor.length === 1 ? "consumer" : "consumers"} ${keptFor.join(", ")}.`,
    }),
    routing_key: routingKey,
    message_id: messageId,
    correlation_id: correlationId,
    publisher: publisher && { client: toClient(publisher).name, user: publisher.user, peer: publisher.peer },
  };
}
