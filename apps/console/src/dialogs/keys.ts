/**
 * The keys that the forms offer. The API's schemas accept any table in these places, so a test sends it each key's
 * example.
 */
import type { QueueSettingKey } from "../../../../packages/topology/src/queue-settings.ts";

export type ValueType = "text" | "number" | "boolean" | "JSON" | "time";

export interface Key {
  readonly label: string;
  readonly type: ValueType;
  readonly example: string;
  readonly hint?: string;
  readonly choices?: readonly string[];
  readonly needsProfile?: true;
}

export type Keys = Readonly<Record<string, Key>>;

const ofType =
  (type: ValueType) =>
  (label: string, example: string, hint = ""): Key => ({ label, type, example, hint });
const [text, number] = [ofType("text"), ofType("number")];
const flag = (label: string, hint = ""): Key => ({ label, type: "boolean", example: "true", hint });
const choice = (label: string, ...choices: [string, ...string[]]): Key => ({ ...text(label, choices[0]), choices });
const inProfile = (key: Key): Key => ({ ...key, needsProfile: true });

export const OPERATOR_POLICY_KEYS = {
  "message-ttl": number("Message TTL", "60000", "A message expires after this many milliseconds."),
  expires: number("Queue expiry", "1800000", "The queue is deleted after this many milliseconds without use."),
  "max-length": inProfile(number("Max length", "10000", "The queue keeps at most this many ready messages.")),
  "max-length-bytes": inProfile(
    number("Max bytes", "1000000000", "The queue keeps at most this many bytes of bodies."),
  ),
  overflow: inProfile(choice("When full", "drop-head", "reject-publish", "reject-publish-dlx")),
  "delivery-limit": number("Delivery limit", "5", "A quorum queue redelivers a message at most this many times."),
  "delayed-retry-min": inProfile(
    number("Retry delay", "1000", "A quorum queue waits this many milliseconds for each failure."),
  ),
  "delayed-retry-max": inProfile(number("Longest retry delay", "60000")),
  "delayed-retry-type": inProfile(choice("Delayed retry", "disabled", "all", "failed", "returned")),
};

const QUEUE_POLICY_KEYS = {
  ...OPERATOR_POLICY_KEYS,
  "dead-letter-exchange": text(
    "Dead-letter exchange",
    "dlx",
    "Receives rejected and expired messages. Leave empty for the default exchange.",
  ),
  "dead-letter-routing-key": text("Dead-letter key", "failed", "Replaces the routing key of a dead letter."),
  "dead-letter-strategy": inProfile({
    ...choice("Dead-letter strategy", "at-least-once", "at-most-once"),
    hint: "Applies only to quorum queues.",
  }),
  "consumer-timeout": inProfile(
    number("Consumer timeout", "1800000", "A consumer must acknowledge within this many milliseconds."),
  ),
  "max-age": inProfile(
    text("Max age", "7D", "A stream queue keeps messages this long. The units are Y, M, D, h, m and s."),
  ),
};

const ALTERNATE: Keys = {
  "alternate-exchange": text("Alternate exchange", "unrouted", "Receives the messages that match no binding."),
};

export const POLICY_KEYS: Keys = { ...QUEUE_POLICY_KEYS, ...ALTERNATE };

const QUEUE_SETTINGS: Readonly<Record<QueueSettingKey, Key>> = {
  ...QUEUE_POLICY_KEYS,
  "max-priority": inProfile(number("Max priority", "5", "The highest message priority that a classic queue supports.")),
  "single-active-consumer": flag("Single active consumer", "One consumer at a time gets the messages."),
};

export const QUEUE_ARGUMENTS: Keys = Object.fromEntries(
  Object.entries(QUEUE_SETTINGS).map(([name, key]) => [`x-${name}`, key]),
);

export const EXCHANGE_ARGUMENTS: Keys = {
  ...ALTERNATE,
  "x-delayed-type": inProfile({
    ...choice("Routing after the delay", "direct", "topic", "fanout", "headers"),
    hint: "Required for the type x-delayed-message.",
  }),
};

export const BINDING_ARGUMENTS: Keys = {
  "x-match": inProfile(choice("Headers that must match", "all", "any", "all-with-x", "any-with-x")),
};

const COMMON_PROPERTIES = {
  content_type: text("Content type", "application/json"),
  message_id: text("Message id", "order-1042"),
  correlation_id: text("Correlation id", "request-7"),
  reply_to: text("Reply to", "replies"),
};

export const MESSAGE_PROPERTIES: Keys = {
  ...COMMON_PROPERTIES,
  content_encoding: text("Content encoding", "utf-8"),
  delivery_mode: number("Delivery mode", "2", "1 is transient, and 2 is persistent."),
  priority: number("Priority", "5"),
  expiration: text("Expiration", "60000", "The message expires after this many milliseconds."),
  timestamp: number("Timestamp", "1800000000", "Unix time in seconds."),
  type: text("Message type", "order.paid"),
  app_id: text("Application id", "shop"),
};

export const SERVICE_BUS_PROPERTIES = {
  ...COMMON_PROPERTIES,
  subject: text("Subject", "paid"),
  session_id: text("Session id", "customer-7"),
  to: text("To", "billing"),
  reply_to_session_id: text("Reply session id", "client-3"),
  partition_key: text("Partition key", "customer-7"),
  time_to_live: number("Time to live", "3600", "The message expires after this many seconds."),
};

export const SEND_PROPERTIES: Keys = {
  ...SERVICE_BUS_PROPERTIES,
  scheduled_enqueue_time: ofType("time")("Scheduled time", "2030-01-01T09:00", "In your local time zone."),
};

export const CORRELATION_FIELDS: Keys = {
  label: SERVICE_BUS_PROPERTIES.subject,
  correlationId: SERVICE_BUS_PROPERTIES.correlation_id,
  messageId: SERVICE_BUS_PROPERTIES.message_id,
  contentType: SERVICE_BUS_PROPERTIES.content_type,
  sessionId: SERVICE_BUS_PROPERTIES.session_id,
  to: SERVICE_BUS_PROPERTIES.to,
  replyTo: SERVICE_BUS_PROPERTIES.reply_to,
  replyToSessionId: SERVICE_BUS_PROPERTIES.reply_to_session_id,
};

const OF_ALL_ENTITIES: Keys = {
  DefaultMessageTimeToLive: text("Message time to live", "P14D", "Write P14D for 14 days, or never."),
  AutoDeleteOnIdle: text("Delete when idle for", "PT1H", "Write PT1H for an hour, or never."),
  Status: choice("Status", "Active", "Disabled", "SendDisabled", "ReceiveDisabled"),
  UserMetadata: text("Note", "owned by billing"),
};
const OF_SOURCES: Keys = {
  MaxDeliveryCount: number("Max delivery count", "10", "A message is dead-lettered after this many deliveries."),
  LockDuration: text("Lock duration", "PT30S", "Write PT30S for 30 seconds. The maximum is PT5M."),
  RequiresSession: flag("Sessions", "This cannot be changed later."),
  DeadLetteringOnMessageExpiration: flag("Dead-letter expired messages"),
  ForwardTo: text("Forward to", "archive"),
  ForwardDeadLetteredMessagesTo: text("Forward dead letters to", "archive"),
};
const OF_TARGETS: Keys = {
  RequiresDuplicateDetection: flag("Duplicate detection", "This cannot be changed later."),
  DuplicateDetectionHistoryTimeWindow: text("Duplicate window", "PT10M", "Write PT10M for 10 minutes."),
  MaxSizeInMegabytes: number(
    "Max size in MB",
    "1024",
    "A partitioned entity gets 16 times a size of 1024 to 5120, as in Azure.",
  ),
  MaxMessageSizeInKilobytes: number("Max message size in KB", "256"),
};

export const ENTITY_PROPERTIES: Readonly<Record<"queue" | "topic" | "subscription", Keys>> = {
  queue: { ...OF_SOURCES, ...OF_TARGETS, ...OF_ALL_ENTITIES },
  topic: { ...OF_TARGETS, ...OF_ALL_ENTITIES },
  subscription: {
    ...OF_SOURCES,
    DeadLetteringOnFilterEvaluationExceptions: flag("Dead-letter if a rule fails"),
    ...OF_ALL_ENTITIES,
  },
};

export const SHOVEL_KEYS: Keys = {
  "src-uri": text(
    "Source URI",
    "amqp://",
    "Omit the host for this broker. For a remote broker, use amqps://USER:PASSWORD@HOST/VHOST.",
  ),
  "src-queue": text("Source queue", "orders"),
  "src-exchange": text("Source exchange", "amq.topic", "Use instead of a source queue."),
  "src-exchange-key": text("Source binding key", "#"),
  "dest-uri": text("Destination URI", "amqp://"),
  "dest-queue": text("Destination queue", "archive"),
  "dest-exchange": text("Destination exchange", "amq.direct", "Use instead of a destination queue."),
  "dest-exchange-key": text("Destination routing key", "moved"),
  "src-prefetch-count": number("Prefetch", "1000"),
  "src-delete-after": choice("Delete the shovel after", "queue-length", "never"),
  "src-delete-after-duration": number("Lifetime", "3600", "The shovel is deleted after this many seconds."),
  "src-consumer-name": text("Consumer tag", "archiver"),
  "reconnect-delay": number("Reconnect delay", "5", "The shovel retries after this many seconds."),
  "dest-add-forward-headers": flag("Add forwarding headers"),
};

const CALL_KEYS: Keys = {
  "call-timeout": number("Timeout", "30", "A call fails after this many seconds without an answer."),
  "src-prefetch-count": number("Pending calls", "100", "At most this many calls wait for their answers."),
};
const LOCAL_URI = "This broker: amqp:///VHOST, or amqp://USER:PASSWORD@/VHOST.";

export const CALL_FROM_NATS_KEYS: Keys = {
  "src-protocol": choice("Source protocol", "nats"),
  "src-subject": text("NATS subject", "calc.double", "A final .> stands for the routing key."),
  "dest-uri": text("Destination URI", "amqp://", LOCAL_URI),
  "dest-queue": text("Workers' queue", "rpc"),
  "dest-exchange": text("Workers' exchange", "amq.direct", "Use instead of a queue."),
  "dest-exchange-key": text("Routing key", "double"),
  "reply-queue": text("Reply queue", "answers", "For workers that cannot answer to a direct reply address."),
  "src-reply-prefix": text("Callers' inbox prefix", "_INBOX_shop", "Allowed beside _INBOX."),
  ...CALL_KEYS,
};

export const CALL_TO_NATS_KEYS: Keys = {
  "src-uri": text("Source URI", "amqp://", LOCAL_URI),
  "src-queue": text("Requests' queue", "to-math"),
  "dest-protocol": choice("Destination protocol", "nats"),
  "dest-subject": text("NATS subject", "math.add", "A final .> stands for the routing key."),
  ...CALL_KEYS,
};

const EVENTS_MODE = choice("NATS mode", "events");

export const EVENTS_FROM_NATS_KEYS: Keys = {
  "nats-mode": EVENTS_MODE,
  "src-protocol": choice("Source protocol", "nats"),
  "src-subject": text("NATS subject", "shop.>", "The words from the first wildcard on are the routing key."),
  "src-stream": text("JetStream stream", "ORDERS", "Read the stream that stores the subject, to lose no event."),
  "src-consumer": text("JetStream consumer", "to-amqp", "The shovel creates it if it is missing."),
  "src-start-time": text("Start time", "2027-01-31T12:00:00Z", "A new consumer otherwise begins at the first event."),
  "src-api-prefix": text("JetStream API prefix", "$JS.API.shop", "For a stream in another account or domain."),
  "dest-uri": text("Destination URI", "amqp://", LOCAL_URI),
  "dest-exchange": text("Destination exchange", "amq.topic"),
  "dest-exchange-key": text("Routing key", "placed"),
  "dest-queue": text("Destination queue", "orders", "Use instead of an exchange."),
  "dest-publish-properties": ofType("JSON")("Properties", '{"type":"Shop.Placed"}', "Each event gets these."),
};

export const EVENTS_TO_NATS_KEYS: Keys = {
  "nats-mode": EVENTS_MODE,
  "src-uri": text("Source URI", "amqp://", LOCAL_URI),
  "src-queue": text("Source queue", "to-nats", "Events wait here while the shovel does not run."),
  "src-exchange": text("Source exchange", "amq.topic", "The shovel binds the queue to it."),
  "src-exchange-key": text("Source binding key", "#"),
  "dest-protocol": choice("Destination protocol", "nats"),
  "dest-subject": text("NATS subject", "billing.>", "A final .> stands for the routing key."),
  "ack-mode": {
    ...choice("Acknowledgement", "no-ack"),
    hint: "Required if a stream stores the subject. An outlet feeds a stream without loss.",
  },
  "src-prefetch-count": number("Prefetch", "1000"),
};
