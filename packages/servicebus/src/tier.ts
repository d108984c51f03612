// Checks messages and transactions for what Azure's Standard tier refuses, although the gateway could serve it. See
// also descriptions/tier.ts.
import { ErrorCondition, encodeValue, type Message, textOf, type Value } from "@amqp/codec10";
import { topLevelOf } from "./descriptions/addresses.ts";
import { Topic } from "./entities/topic.ts";
import { partitionKeyOf } from "./message.ts";
import type { HeldMessage } from "./queue/held-message.ts";
import type { Target } from "./queue/target.ts";

export interface Refusal {
  readonly condition: string;
  readonly description: string;
  /** Set for a message that is too large. */
  readonly size?: number;
}

/** Azure's wording, which programs match. */
export const SPANS_ENTITIES = "Local transactions cannot span multiple top-level entities such as queue or topic.";
const MAX_PROPERTIES_BYTES = 65_536;
const MAX_PROPERTY_BYTES = 32_768;
const MAX_MESSAGE_ID_CHARS = 128;

/** Checks the messages of one send, before the gateway gives them ids. */
export function checkBatch(target: Target, messages: readonly Message[]): Refusal | undefined {
  const needsKey = target.options.isPartitioned === true && target.options.duplicateWindow !== undefined;
  for (const message of messages) {
    const description = checkProperties(target, message);
    // Azure reports an unsupported type with this condition too.
    if (description !== undefined) return { condition: ErrorCondition.MESSAGE_SIZE_EXCEEDED, description };
    const { messageId, groupId } = message.properties ?? {};
    if (needsKey && (messageId ?? groupId ?? partitionKeyOf(message)) === undefined)
      return notAllowed(
        `'${target.name}' is partitioned and detects duplicates: give the message an id or a partition key`,
      );
    if (typeof messageId === "string" && messageId.length > MAX_MESSAGE_ID_CHARS)
      return notAllowed(`a message id has at most ${MAX_MESSAGE_ID_CHARS} characters in Azure`);
    if (
      target.options.isPartitioned === true &&
      groupId !== undefined &&
      groupId !== (partitionKeyOf(message) ?? groupId)
    )
      return notAllowed(`'${target.name}' is partitioned: give a message the same session id and partition key`);
  }
  const keys = new Set(messages.flatMap((message) => partitionOf(target, message) ?? []));
  return keys.size > 1 ? notAllowed(onePartition(target, "batch")) : undefined;
}

/** Checks a transaction of a client that has not enabled cross-entity transactions. */
export function checkTransaction(
  sent: readonly { readonly target: Target; readonly message: Message }[],
  settled: readonly HeldMessage[],
): Refusal | undefined {
  const names = [...sent.map(({ target }) => target.via ?? target.name), ...settled.map(({ queue }) => queue.name)];
  if (new Set(names.map((name) => topLevelOf(name.toLowerCase()))).size > 1)
    return notAllowed(`${SPANS_ENTITIES} Enable cross-entity transactions in the client.`);
  const [held] = settled;
  if (held !== undefined && new Set(settled.flatMap(({ partition }) => partition ?? [])).size > 1)
    return notAllowed(onePartition(held.queue, "transaction"));
  // A message that is sent via another entity takes part in the transaction there.
  const direct = sent.filter(({ target }) => target.via === undefined && target.options.isPartitioned === true);
  const keys = new Set(direct.map(({ target, message }) => partitionOf(target, message)));
  const [first] = direct;
  if (first === undefined || (keys.size === 1 && !keys.has(undefined))) return undefined;
  return notAllowed(onePartition(first.target, "transaction"));
}

function checkProperties(target: Target, message: Message): string | undefined {
  const { length } = message.slice("header", "application-properties");
  if (length > MAX_PROPERTIES_BYTES)
    return `the properties have ${length} bytes, and Azure allows ${MAX_PROPERTIES_BYTES}: move data into the body`;
  for (const [key, value] of message.applicationProperties ?? []) {
    if (length > MAX_PROPERTY_BYTES && encodeValue(value).length > MAX_PROPERTY_BYTES)
      return `Azure allows ${MAX_PROPERTY_BYTES} bytes in a property: move '${textOf(key)}' into the body`;
    if (target instanceof Topic && !isSimple(value))
      return `Azure's topics take no property that is binary, a list or a map: send '${textOf(key)}' as a string`;
  }
  return undefined;
}

function isSimple(value: Value): boolean {
  if (typeof value !== "object" || value === null) return true;
  return "type" in value && value.type !== "map" && value.type !== "array";
}

/** The key by which Azure chooses the message's partition; undefined if it may choose any. */
function partitionOf({ options }: Target, message: Message): string | undefined {
  if (options.isPartitioned !== true) return undefined;
  const { groupId, messageId } = message.properties ?? {};
  const id = typeof messageId === "object" && "type" in messageId ? messageId.value : messageId;
  return groupId ?? partitionKeyOf(message) ?? (options.duplicateWindow === undefined ? undefined : `${id}`);
}

function onePartition({ name }: Pick<Target, "name">, what: string): string {
  return `'${name}' is partitioned: give all messages of a ${what} the same session id or partition key`;
}

function notAllowed(description: string): Refusal {
  return { condition: ErrorCondition.NOT_ALLOWED, description };
}
