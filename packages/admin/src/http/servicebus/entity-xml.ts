/**
 * Descriptions of queues, topics and subscriptions as XML, and back: the elements of each in the order in which Azure
 * writes them, which .NET's data contracts rely on.
 */
import type { EntityKind, Properties } from "@amqp/broker";
import type { AdministeredEntity, RuntimeCounts } from "@amqp/servicebus";
import type { Element } from "@xmldom/xmldom";
import { authorizationRuleNode } from "./authorization-xml.ts";
import { childrenOf, type Node, node } from "./xml.ts";

/** The name of the XML element for each kind of entity. */
export const DESCRIPTIONS: Readonly<Record<EntityKind, string>> = {
  queue: "QueueDescription",
  topic: "TopicDescription",
  subscription: "SubscriptionDescription",
};

const ELEMENTS: Readonly<Record<EntityKind, readonly string[]>> = {
  queue: [
    ...["LockDuration", "MaxSizeInMegabytes", "RequiresDuplicateDetection", "RequiresSession"],
    ...["DefaultMessageTimeToLive", "DeadLetteringOnMessageExpiration", "DuplicateDetectionHistoryTimeWindow"],
    ...["MaxDeliveryCount", "EnableBatchedOperations", "SizeInBytes", "MessageCount", "IsAnonymousAccessible"],
    ...["AuthorizationRules", "Status", "ForwardTo", "UserMetadata", "CreatedAt", "UpdatedAt", "AccessedAt"],
    ...["SupportOrdering", "CountDetails", "AutoDeleteOnIdle", "EnablePartitioning", "ForwardDeadLetteredMessagesTo"],
    ...["EntityAvailabilityStatus", "EnableExpress", "MaxMessageSizeInKilobytes"],
  ],
  topic: [
    ...["DefaultMessageTimeToLive", "MaxSizeInMegabytes", "RequiresDuplicateDetection"],
    ...["DuplicateDetectionHistoryTimeWindow", "EnableBatchedOperations", "SizeInBytes"],
    ...["FilteringMessagesBeforePublishing", "IsAnonymousAccessible", "AuthorizationRules", "Status", "UserMetadata"],
    ...["CreatedAt", "UpdatedAt", "AccessedAt", "SupportOrdering", "CountDetails", "SubscriptionCount"],
    ...["AutoDeleteOnIdle", "EnablePartitioning", "EntityAvailabilityStatus", "EnableSubscriptionPartitioning"],
    ...["EnableExpress", "MaxMessageSizeInKilobytes", "SqlFilterCount", "CorrelationFilterCount"],
  ],
  subscription: [
    ...["LockDuration", "RequiresSession", "DefaultMessageTimeToLive", "DeadLetteringOnMessageExpiration"],
    ...["DeadLetteringOnFilterEvaluationExceptions", "MessageCount", "MaxDeliveryCount", "EnableBatchedOperations"],
    ...["Status", "ForwardTo", "CreatedAt", "UpdatedAt", "AccessedAt", "CountDetails", "UserMetadata"],
    ...["ForwardDeadLetteredMessagesTo", "AutoDeleteOnIdle", "EntityAvailabilityStatus", "IsClientAffine"],
  ],
};

/**
 * These properties are the same for every entity. An entity has its own values of the properties that a client can set.
 */
const CONSTANTS: Properties = {
  DeadLetteringOnFilterEvaluationExceptions: "true",
  EnableSubscriptionPartitioning: "false",
  EntityAvailabilityStatus: "Available",
  FilteringMessagesBeforePublishing: "false",
  IsAnonymousAccessible: "false",
  IsClientAffine: "false",
  SupportOrdering: "true",
};
/** Properties that a client cannot set, although it sends them back as it read them. */
const READ_ONLY = [
  ...["SizeInBytes", "MessageCount", "CreatedAt", "UpdatedAt", "AccessedAt", "CountDetails", "SubscriptionCount"],
  ...["EntityAvailabilityStatus", "AuthorizationRules", "SqlFilterCount", "CorrelationFilterCount"],
];
/** Addresses of other entities. */
const FORWARDING = ["ForwardTo", "ForwardDeadLetteredMessagesTo"];

/** The properties in a request, whatever their order. */
export function readProperties(description: Element, kind: EntityKind): Properties {
  const properties: Record<string, string> = {};
  for (const element of childrenOf(description)) {
    const { localName, textContent } = element;
    if (localName === null || READ_ONLY.includes(localName) || !ELEMENTS[kind].includes(localName)) continue;
    properties[localName] = textContent ?? "";
  }
  return properties;
}

/** The client's view of an address: `sb://host:port/name`. */
export interface Address {
  /** The host and port, as the client has written them. */
  readonly host: string;
}

/** @param counts undefined in the answer to a change, which has none */
export function entityNode(
  { kind, properties, authorizationRules = [], createdAt, updatedAt }: AdministeredEntity,
  { host }: Address,
  counts: RuntimeCounts | undefined,
): Node {
  const own: Record<string, string | readonly Node[] | undefined> = {
    AuthorizationRules: authorizationRules.map(authorizationRuleNode),
    SizeInBytes: String(counts?.size ?? 0),
    MessageCount: String(
      counts === undefined ? 0 : counts.active + counts.deadLetter + counts.scheduled + counts.transferDeadLetter,
    ),
    CreatedAt: timeOf(createdAt),
    UpdatedAt: timeOf(updatedAt),
    AccessedAt: counts && timeOf(counts.accessedAt || (kind === "subscription" ? createdAt : 0)),
    SubscriptionCount: counts && String(counts.subscriptions),
    SqlFilterCount: counts?.sqlFilters?.toString(),
    CorrelationFilterCount: counts?.correlationFilters?.toString(),
    CountDetails: counts && countNodes(counts),
  };
  const contentOf = (name: string): string | readonly Node[] | undefined => {
    if (name in own) return own[name];
    const value = properties[name] ?? CONSTANTS[name];
    return value !== undefined && FORWARDING.includes(name) ? forwardingAddress(value, host) : value;
  };
  return node(
    DESCRIPTIONS[kind],
    ELEMENTS[kind].flatMap((name) => {
      const value = contentOf(name);
      if (value === undefined) return [];
      return [node(name, value, name === "CountDetails" ? { "xmlns:d2p1": COUNTS } : {})];
    }),
    CONNECT,
  );
}

const COUNTS = "http://schemas.microsoft.com/netservices/2011/06/servicebus";

/** The name spaces of a description. */
export const CONNECT: Readonly<Record<string, string>> = {
  xmlns: "http://schemas.microsoft.com/netservices/2010/10/servicebus/connect",
  "xmlns:i": "http://www.w3.org/2001/XMLSchema-instance",
};

function countNodes({ active, deadLetter, scheduled, transfer, transferDeadLetter }: RuntimeCounts): readonly Node[] {
  return [
    node("d2p1:ActiveMessageCount", String(active)),
    node("d2p1:DeadLetterMessageCount", String(deadLetter)),
    node("d2p1:ScheduledMessageCount", String(scheduled)),
    node("d2p1:TransferMessageCount", String(transfer)),
    node("d2p1:TransferDeadLetterMessageCount", String(transferDeadLetter)),
  ];
}

/** Frameworks compare it with what they would send, and update the entity where it differs. */
function forwardingAddress(value: string, host: string): string | undefined {
  const [origin] = /^[a-z][a-z0-9+.-]*:\/\/[^/]*/i.exec(value) ?? [];
  if (origin !== undefined) return origin.toLowerCase() + value.slice(origin.length);
  const path = value.replace(/^\/+/, "");
  return path === "" ? undefined : `sb://${host}/${path}`;
}

/** ISO 8601; 0 is "never", which .NET writes as the year 1. */
export function timeOf(milliseconds: number): string {
  return milliseconds === 0 ? "0001-01-01T00:00:00Z" : new Date(milliseconds).toISOString();
}
