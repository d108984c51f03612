// One message in both protocols: AMQP 0-9-1's properties and body as an AMQP 1.0 message, and back.
// A message stays as it was published until a client of the other protocol reads it; then it is converted here, as
// RabbitMQ 4 does. PROPERTY_ROWS and VALUE_TYPES apply in both directions, so a field with an equivalent survives a
// round trip. Other fields are dropped: docs/users/amqp10.md lists them.
import {
  decodeProperties,
  encodeProperties,
  type FieldTable,
  type FieldType,
  type FieldValue,
  type PropertiesInput,
  type PropertyName,
  type PropertyValue,
  SHORTSTR_MAX,
} from "@amqp/codec";
import {
  type Entries,
  elements,
  encodeMessage,
  type FieldsOf,
  Message,
  type MessageId,
  type PrimitiveName,
  symbol,
  type Typed,
  textOf,
  typed,
  type Value,
} from "@amqp/codec10";
import { queueOf } from "./addresses.ts";
import { fromStored, headerOf, openStored, type StoredMessage } from "./stored-message.ts";

/** A message as AMQP 0-9-1 has it. */
export interface Content {
  /** Property flags and list, encoded. */
  readonly properties: Uint8Array;
  readonly body: Uint8Array;
}

/** The type of a 0-9-1 message whose body is AMQP 1.0's encoding of a value or of sequences. */
const ENCODED_BODY = "amqp-1.0";
/** Annotations that say where a message was published by AMQP 0-9-1. */
export const EXCHANGE = "x-exchange";
export const ROUTING_KEY = "x-routing-key";
/** The annotation for the header `CC`. */
export const COPIES = "x-cc";
/** The annotation for `type`, beside the subject. */
const BASIC_TYPE = "x-basic-type";
/**
 * Application properties hold no lists and maps (AMQP 3.2.5): such headers become annotations, percent-encoded behind
 * it.
 */
const NESTED_HEADER_PREFIX = "x-opt-header-";
/** Headers that keep an id which a short string cannot. */
const ID_HEADERS = [
  ["x-message-id", "messageId"],
  ["x-correlation-id", "correlationId"],
] as const;

// --- properties ---

type Sections = { readonly [S in "header" | "properties"]: FieldsOf<S> };

interface Row {
  readonly property: PropertyName;
  readonly section: keyof Sections;
  readonly field: string;
  readonly to10: (value: never) => unknown;
  readonly to091: (value: never) => unknown;
}

/** A property and its field; a value for which a function returns undefined has no place on the other side. */
function row<P extends PropertyName, S extends keyof Sections, F extends Exclude<keyof Sections[S], "type"> & string>(
  property: P,
  section: S,
  field: F,
  to10: (value: PropertyValue<P>) => Sections[S][F],
  to091: (value: NonNullable<Sections[S][F]>) => PropertiesInput[P],
): Row {
  return { property, section, field, to10, to091 };
}

const same = (text: string): string => text;
/** Symbols are ASCII (AMQP 1.6.21). */
const ascii = (text: string): string | undefined => (isAscii(text) ? text : undefined);

const PROPERTY_ROWS: readonly Row[] = [
  row(
    "deliveryMode",
    "header",
    "durable",
    (mode) => mode === 2,
    (durable) => (durable ? 2 : 1),
  ),
  row(
    "priority",
    "header",
    "priority",
    (priority) => priority,
    (priority) => priority,
  ),
  row("expiration", "header", "ttl", toTtl, String),
  row("messageId", "properties", "messageId", toId, fromId),
  row("userId", "properties", "userId", (user) => Buffer.from(user), fromUserId),
  row("type", "properties", "subject", (type) => (type === ENCODED_BODY ? undefined : type), shortstr),
  row("replyTo", "properties", "replyTo", same, (address) => shortstr(queueOf(address) ?? address)),
  row("correlationId", "properties", "correlationId", toId, fromId),
  row("contentType", "properties", "contentType", ascii, shortstr),
  row("contentEncoding", "properties", "contentEncoding", ascii, shortstr),
  row("timestamp", "properties", "creationTime", toMilliseconds, toSeconds),
  row("appId", "properties", "groupId", same, shortstr),
];

function toTtl(expiration: string): number | undefined {
  const ttl = Number(expiration);
  return Number.isInteger(ttl) && ttl >= 0 ? Math.min(ttl, 2 ** 32 - 1) : undefined;
}

const UUID = /^urn:uuid:([0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$/;

function toId(id: string): MessageId {
  const uuid = UUID.exec(id)?.[1];
  return uuid === undefined ? id : typed("uuid", uuid);
}

function fromId(id: MessageId): string | undefined {
  if (typeof id === "string") return shortstr(id);
  if (id instanceof Uint8Array) return undefined;
  return id.type === "uuid" ? `urn:uuid:${id.value}` : String(id.value);
}

function fromUserId(user: Uint8Array): string | undefined {
  const text = Buffer.from(user).toString("utf8");
  return Buffer.from(text).equals(user) ? shortstr(text) : undefined;
}

function toMilliseconds(seconds: bigint): bigint {
  return BigInt.asIntN(64, seconds * 1000n);
}

function toSeconds(milliseconds: bigint): bigint | undefined {
  return milliseconds < 0n ? undefined : milliseconds / 1000n;
}

function isAscii(text: string): boolean {
  return Buffer.byteLength(text) === text.length;
}

function shortstr(text: string): string | undefined {
  return fitsShortstr(text) ? text : undefined;
}

function fitsShortstr(text: string): boolean {
  return text.length * 3 <= SHORTSTR_MAX || Buffer.byteLength(text) <= SHORTSTR_MAX;
}

// --- values of headers ---

/** Equivalent types of the two protocols. If a type has two rows, the first one converts it. */
const VALUE_TYPES: readonly (readonly [FieldType, PrimitiveName])[] = [
  ["bool", "boolean"],
  ["int8", "byte"],
  ["uint8", "ubyte"],
  ["int16", "short"],
  ["int16-standard", "short"],
  ["uint16", "ushort"],
  ["int32", "int"],
  ["uint32", "uint"],
  ["int64", "long"],
  ["int64-standard", "long"],
  ["float", "float"],
  ["double", "double"],
  ["longstr", "string"],
  ["longstr", "symbol"],
  ["longstr", "uuid"],
  ["bytes", "binary"],
  ["bytes", "decimal32"],
  ["bytes", "decimal64"],
  ["bytes", "decimal128"],
  ["void", "null"],
];
const TO_10: ReadonlyMap<FieldType, PrimitiveName> = new Map([...VALUE_TYPES].reverse());
const TO_091: ReadonlyMap<PrimitiveName, FieldType> = new Map(
  [...VALUE_TYPES].reverse().map(([old, type]) => [type, old]),
);

/** A value of a field table as one of AMQP 1.0. */
export function toValue(field: FieldValue): Value {
  switch (field.type) {
    case "timestamp":
      return typed("timestamp", toMilliseconds(field.value));
    case "decimal":
      return typed("double", field.value.unscaled / 10 ** field.value.scale);
    case "array":
      return field.value.map(toValue);
    case "table":
      return typed(
        "map",
        field.value.map(([name, value]) => [isAscii(name) ? symbol(name) : name, toValue(value)] as const),
      );
    case "longstr":
      return field.value;
    default:
      return { type: TO_10.get(field.type), value: field.value } as Typed;
  }
}

/** A value as one of a field table. */
export function toField(value: Value): FieldValue {
  if (value === null) return { type: "void", value };
  if (typeof value === "boolean") return { type: "bool", value };
  if (typeof value === "string") return { type: "longstr", value };
  if (typeof value === "bigint") return { type: "int64", value };
  if (typeof value === "number") return { type: (value | 0) === value ? "int32" : "double", value };
  if (value instanceof Uint8Array) return { type: "bytes", value };
  if (isList(value)) return { type: "array", value: value.map(toField) };
  switch (value.type) {
    case "described":
      return toField(value.value);
    case "list":
      return toField(value.value);
    case "array":
      return { type: "array", value: elements(value.value).map(toField) };
    case "map":
      return { type: "table", value: toTable(value.value) };
    case "char":
      return { type: "longstr", value: fromCodePoint(value.value) };
    case "timestamp": {
      const seconds = toSeconds(value.value);
      return seconds === undefined ? { type: "int64", value: value.value } : { type: "timestamp", value: seconds };
    }
    case "ulong":
      if (value.value >= 2n ** 63n) return { type: "longstr", value: String(value.value) };
      return { type: "int64", value: value.value };
    default:
      return { type: TO_091.get(value.type), value: value.value } as FieldValue;
  }
}

/** A char has 32 bits on the wire; values beyond Unicode become the replacement character. */
function fromCodePoint(code: number): string {
  return String.fromCodePoint(code > 0x10_ffff ? 0xfffd : code);
}

/** The entries whose key is a text that a table can hold. */
export function toTable(entries: Entries): FieldTable {
  const table: [string, FieldValue][] = [];
  for (const [key, value] of entries) {
    const name = textOf(key);
    if (name !== undefined && fitsShortstr(name)) table.push([name, toField(value)]);
  }
  return table;
}

function isList(value: Exclude<Value, Uint8Array>): value is readonly Value[] {
  return Array.isArray(value);
}

function isNested({ type }: FieldValue): boolean {
  return type === "array" || type === "table";
}

/** The annotation that holds a header which is a table or an array. */
export function nestedHeaderAnnotation(header: string): string {
  return NESTED_HEADER_PREFIX + encodeURIComponent(header);
}

// --- messages ---

/** A message of AMQP 0-9-1 as one of 1.0. Throws a CodecError where the properties are malformed. */
export function toAmqp10(content: Content, exchange: string, routingKey: string): Message {
  const properties = decodeProperties(content.properties);
  const sections: Record<Row["section"], Record<string, unknown>> = { header: {}, properties: {} };
  for (const { property, section, field, to10 } of PROPERTY_ROWS) {
    const value = properties[property];
    if (value !== undefined) sections[section][field] = to10(value as never);
  }
  const messageAnnotations: [Value, Value][] = [
    [symbol(EXCHANGE), exchange],
    [symbol(ROUTING_KEY), routingKey],
  ];
  const { type } = properties;
  if (type !== undefined && type !== ENCODED_BODY) messageAnnotations.push([symbol(BASIC_TYPE), type]);
  const applicationProperties: [Value, Value][] = [];
  for (const [name, field] of firstOfEach(properties.headers ?? [])) {
    const id = ID_HEADERS.find(([header]) => header === name)?.[1];
    const typedId = id && toTypedId(field, properties[id]);
    if (id !== undefined && typedId !== undefined) sections.properties[id] = typedId;
    else if (name.startsWith("x-") && isAscii(name)) messageAnnotations.push([symbol(name), toValue(field)]);
    else if (isNested(field)) messageAnnotations.push([symbol(nestedHeaderAnnotation(name)), toValue(field)]);
    else applicationProperties.push([name, toValue(field)]);
  }
  const head = {
    ...(hasFields(sections.header) && { header: sections.header }),
    messageAnnotations,
    ...(hasFields(sections.properties) && { properties: sections.properties }),
    ...(applicationProperties.length > 0 && { applicationProperties }),
  };
  const message = new Message(encodeMessage({ ...head, body: type === ENCODED_BODY ? NO_BYTES : content.body }));
  return type === ENCODED_BODY ? withBody(message, content.body) : message;
}

const NO_BYTES = new Uint8Array(0);

/** Gives the message an already encoded body. Bytes that are not a valid body become a data section. */
function withBody(message: Message, body: Uint8Array): Message {
  const head = message.slice("header", "application-properties");
  try {
    const whole = new Message(Buffer.concat([head, body]));
    if (whole.slice("header", "application-properties").length === head.length) return whole;
  } catch {
    // The message's type claims an encoded body, but the bytes are malformed.
  }
  return new Message(Buffer.concat([head, encodeMessage({ body })]));
}

/** A message of AMQP 1.0 as one of 0-9-1. Throws a CodecError where it is malformed. */
export function toAmqp091(stored: StoredMessage): Content {
  const message = fromStored(stored);
  const sections = { header: headerOf(stored.head), properties: message.properties };
  const properties: Record<string, unknown> = {};
  for (const { property, section, field, to091 } of PROPERTY_ROWS) {
    const value = (sections[section] as Readonly<Record<string, unknown>> | undefined)?.[field];
    if (value !== undefined) properties[property] = to091(value as never);
  }
  const headers: (readonly [string, FieldValue])[] = [];
  for (const [header, field] of ID_HEADERS) {
    const id = sections.properties?.[field];
    const typedId = id === undefined ? undefined : fromTypedId(id);
    if (typedId !== undefined) headers.push([header, typedId]);
  }
  for (const [name, field] of toTable(message.messageAnnotations ?? [])) {
    if (name === BASIC_TYPE && typeof field.value === "string") properties.type = shortstr(field.value);
    else if (name.startsWith(NESTED_HEADER_PREFIX))
      headers.push([decodePercent(name.slice(NESTED_HEADER_PREFIX.length)), field]);
    else if (name.startsWith("x-") && name !== EXCHANGE && name !== ROUTING_KEY) headers.push([name, field]);
    if (name === COPIES && field.type === "array") headers.push(["CC", field]);
  }
  headers.push(...toTable(message.applicationProperties ?? []));
  if (headers.length > 0) properties.headers = firstOfEach(headers);
  const { bodyType } = message;
  if (bodyType !== "data") properties.type = ENCODED_BODY;
  const body = bodyType === "data" ? dataOf(message) : message.slice("body", "footer");
  return { properties: encodeProperties(properties as PropertiesInput), body };
}

/**
 * A message of AMQP 1.0 whose annotations are read and written as headers of AMQP 0-9-1; all the rest stays as it is.
 */
export interface Annotated {
  readonly headers: FieldTable;
  /** Time to live, in milliseconds. */
  readonly ttl: number | undefined;
  /** The message's head without its TTL, with the annotations that `isKept` selects and the `added` headers. */
  withHeaders(isKept: (name: string) => boolean, added: FieldTable): Uint8Array;
}

/** Opens a stored message with its header and annotations. Throws a CodecError where the message is malformed. */
export function toAnnotated(stored: StoredMessage): Annotated | undefined {
  const opened = openStored(stored);
  if (opened === undefined) return undefined;
  const { front, rest } = opened;
  const { header, messageAnnotations = [] } = front;
  return {
    headers: toTable(messageAnnotations),
    ttl: header?.ttl,
    withHeaders: (isKept, added) => {
      const kept = messageAnnotations.filter(([key]) => isKept(textOf(key) ?? ""));
      const annotations = [...kept, ...added.map(([name, field]) => [symbol(name), toValue(field)] as const)];
      const patch = {
        header:
          header?.ttl === undefined
            ? undefined
            : { ...header, priority: headerOf(stored.head)?.priority, ttl: undefined },
        messageAnnotations: annotations.length === 0 ? null : annotations,
      };
      // The last piece is the payload, which is not part of the head.
      return Buffer.concat([...front.patched(patch), ...rest.slice(0, -1)]);
    },
  };
}

/** The octets of all data sections. */
function dataOf(message: Message): Uint8Array {
  return message.data ?? Buffer.concat(message.body?.type === "data" ? message.body.value : []);
}

/** The header value that preserves an id whose type a short string would lose. */
function fromTypedId(id: MessageId): FieldValue | undefined {
  if (typeof id === "string") return fitsShortstr(id) ? undefined : { type: "longstr", value: id };
  if (id instanceof Uint8Array) return { type: "bytes", value: id };
  return id.type === "ulong" ? { type: "int64", value: BigInt.asIntN(64, id.value) } : undefined;
}

/**
 * The id that such a header keeps. Undefined where the property says something else: applications have headers of these
 * names too.
 */
function toTypedId(field: FieldValue, property: string | undefined): MessageId | undefined {
  const id = readTypedId(field);
  return id !== undefined && fromId(id) === property ? id : undefined;
}

function readTypedId({ type, value }: FieldValue): MessageId | undefined {
  if (type === "longstr" || type === "bytes")
    return typeof value === "string" && fitsShortstr(value) ? undefined : value;
  // Clients that forward headers may re-encode the number in any integer type.
  const isInteger = type !== "timestamp" && (typeof value === "bigint" || Number.isInteger(value));
  return isInteger ? typed("ulong", BigInt.asUintN(64, BigInt(value as bigint | number))) : undefined;
}

/** Names may repeat in a table, and the first counts; in a map they may not. */
function firstOfEach(table: FieldTable): FieldTable {
  const names = new Set<string>();
  return table.filter(([name]) => !names.has(name) && names.add(name));
}

function decodePercent(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name; // not made here
  }
}

function hasFields(section: object): boolean {
  return Object.values(section).some((value) => value !== undefined);
}
