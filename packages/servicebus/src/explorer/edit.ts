// Applies an operator's edit to a Service Bus message.

import { lookup, type Message, textOf, typed, type Value } from "@amqp/codec10";
import { natsNow } from "@amqp/jetstream/util";
import {
  changesTo,
  inTypeOf,
  type JsonObject,
  type MessageEdit,
  toField,
  toValue,
  withChanges,
} from "@amqp/protocols/shared";
import {
  isSessionId,
  MAX_EXPIRY_MS,
  MAX_HEADER_TTL_MS,
  PARTITION_KEY,
  SESSION_ID_TOO_LONG,
  withId,
} from "../message.ts";

/** The properties of a browsed message, with their fields in the properties section. */
const FIELDS: ReadonlyMap<string, string> = new Map([
  ["message_id", "messageId"],
  ["correlation_id", "correlationId"],
  ["session_id", "groupId"],
  ["subject", "subject"],
  ["to", "to"],
  ["reply_to", "replyTo"],
  ["reply_to_session_id", "replyToGroupId"],
  ["content_type", "contentType"],
]);
const EDITABLE = ["headers", ...FIELDS.keys(), "partition_key", "time_to_live"];
const ISO_TIME = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

/** `shown` are the message's properties as they are browsed. @throws RangeError | CodecError */
export function applyEdit(message: Message, shown: JsonObject, edit: MessageEdit): Message {
  const changes = changesTo(shown, edit.properties);
  const header = new Map<string, unknown>();
  const properties = new Map<string, unknown>();
  const messageAnnotations = new Map<string, Value | undefined>();
  for (const [name, value] of changes.properties) {
    if (!EDITABLE.includes(name))
      throw new RangeError(`the property '${name}' cannot be edited: use ${EDITABLE.join(", ")}`);
    if (name === "time_to_live") {
      const ttl = toMilliseconds(value);
      const now = natsNow();
      header.set("ttl", ttl && Math.min(ttl, MAX_HEADER_TTL_MS));
      properties.set("creationTime", ttl && BigInt(now));
      properties.set("absoluteExpiryTime", ttl && BigInt(Math.min(now + ttl, MAX_EXPIRY_MS)));
    } else if (value !== undefined && typeof value !== "string") throw new RangeError(`${name} must be a string`);
    else if (name === "partition_key") messageAnnotations.set(PARTITION_KEY, value);
    else properties.set(FIELDS.get(name) ?? name, value);
  }
  const applicationProperties = new Map(
    [...changes.headers].map(([name, value]) => [
      name,
      toProperty(name, value, lookup(message.applicationProperties, name)),
    ]),
  );
  const { body } = edit;
  const edited = withChanges(message, { header, messageAnnotations, properties, applicationProperties, body });
  if (properties.has("groupId") || messageAnnotations.size > 0) checkSession(edited);
  return withId(edited);
}

function checkSession({ properties, messageAnnotations }: Message): void {
  const session = properties?.groupId;
  const partition = textOf(lookup(messageAnnotations, PARTITION_KEY));
  if (!isSessionId(session ?? "")) throw new RangeError(SESSION_ID_TOO_LONG);
  if ((session ?? partition) !== (partition ?? session))
    throw new RangeError("session_id and partition_key must be equal");
}

function toMilliseconds(seconds: unknown): number | undefined {
  if (seconds === undefined) return undefined;
  if (typeof seconds === "number" && seconds > 0) return Math.ceil(seconds * 1_000);
  throw new RangeError("time_to_live must be a positive number of seconds");
}

/** A number or a time keeps the type of the value that it replaces. */
function toProperty(name: string, value: unknown, replaced: Value | undefined): Value | undefined {
  if (typeof value === "object") throw new RangeError(`the header '${name}' must be a string, number or boolean`);
  const field = replaced === undefined ? undefined : toField(replaced);
  if (field?.type === "timestamp") {
    const time = typeof value === "string" && ISO_TIME.test(value) ? Date.parse(value) : Number.NaN;
    if (!Number.isNaN(time)) return typed("timestamp", BigInt(time));
  } else {
    const alike = inTypeOf(field, value);
    if (alike !== undefined) return toValue(alike);
  }
  if (typeof value !== "number") return value as Value | undefined;
  return Number.isSafeInteger(value) ? BigInt(value) : typed("double", value);
}
