/**
 * An operator's changes to a message, and how they apply to an AMQP 1.0 message. What is not named keeps its value and
 * type.
 */
import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import type { FieldType, FieldValue } from "@amqp/codec";
import { type Entries, encodeMessage, Message, type MessageInput, symbol, textOf, type Value } from "@amqp/codec10";
import type { JsonObject } from "./json.ts";

/** The changes to a message that is repaired. */
export interface MessageEdit {
  readonly body?: Uint8Array | undefined;
  /**
   * The changes, under the names of a browsed message's properties. `null` removes a property, or one of the `headers`.
   */
  readonly properties?: JsonObject | undefined;
}

/** New values by name. Undefined removes a value. */
export type Changes<T = unknown> = ReadonlyMap<string, T | undefined>;

/** Leaves out the values that are as they were shown. @throws RangeError */
export function changesTo(
  shown: JsonObject,
  { headers = {}, ...properties }: JsonObject = {},
): { readonly properties: Changes; readonly headers: Changes } {
  if (typeof headers !== "object" || Array.isArray(headers)) throw new RangeError("headers must be a JSON object");
  const shownHeaders = (shown.headers ?? {}) as JsonObject;
  const wantedHeaders = headers ?? Object.fromEntries(Object.keys(shownHeaders).map((name) => [name, null]));
  return { properties: differences(shown, properties), headers: differences(shownHeaders, wantedHeaders) };
}

function differences(shown: JsonObject, wanted: object): Changes {
  const changed = Object.entries(wanted).filter(
    ([name, value]) => value === null || !isDeepStrictEqual(value, shown[name]),
  );
  return new Map(changed.map(([name, value]) => [name, value ?? undefined]));
}

/** The bits of each integer type; negative if it is signed. */
const INTEGER_BITS: Partial<Record<FieldType, number>> = {
  int8: -8,
  uint8: 8,
  int16: -16,
  "int16-standard": -16,
  uint16: 16,
  int32: -32,
  uint32: 32,
  int64: -64,
  "int64-standard": -64,
  timestamp: 64,
};

/** A value in the type of the one that it replaces, which typed clients cast to. Undefined if it does not fit. */
export function inTypeOf(replaced: FieldValue | undefined, value: unknown): FieldValue | undefined {
  if (replaced !== undefined && typeof value === "string") return textInTypeOf(replaced, value);
  if (replaced === undefined || typeof value !== "number") return undefined;
  const { type } = replaced;
  if (type === "double" || type === "float") return { type, value };
  if (type === "decimal") {
    const [, whole, fraction = ""] = /^(\d+)(?:\.(\d+))?$/.exec(String(value)) ?? [];
    const unscaled = Number(`${whole}${fraction}`);
    return unscaled < 2 ** 32 ? { type, value: { scale: fraction.length, unscaled } } : undefined;
  }
  return Number.isSafeInteger(value) ? integerInTypeOf(replaced, BigInt(value)) : undefined;
}

/** JSON shows bytes as base64, and an integer that it would round as its digits. */
function textInTypeOf(replaced: FieldValue, text: string): FieldValue | undefined {
  const { type, value } = replaced;
  if (value instanceof Uint8Array) {
    const bytes = Buffer.from(text, "base64");
    return bytes.toString("base64") === text ? ({ type, value: bytes } as FieldValue) : undefined;
  }
  const isShownAsText = typeof value === "bigint" && !Number.isSafeInteger(Number(value));
  return isShownAsText && /^-?\d{1,20}$/.test(text) ? integerInTypeOf(replaced, BigInt(text)) : undefined;
}

function integerInTypeOf({ type, value }: FieldValue, integer: bigint): FieldValue | undefined {
  const bits = INTEGER_BITS[type];
  if (bits === undefined) return undefined;
  if ((bits < 0 ? BigInt.asIntN(-bits, integer) : BigInt.asUintN(bits, integer)) !== integer) return undefined;
  return { type, value: typeof value === "bigint" ? integer : Number(integer) } as FieldValue;
}

/** The changes to each section of an AMQP 1.0 message. */
export interface SectionChanges {
  readonly header: Changes;
  readonly messageAnnotations: Changes<Value>;
  readonly properties: Changes;
  readonly applicationProperties: Changes<Value>;
  readonly body: Uint8Array | undefined;
}

const NO_BYTES = new Uint8Array(0);

/** @throws CodecError */
export function withChanges(message: Message, changes: SectionChanges): Message {
  const annotations = patchEntries(message.messageAnnotations, changes.messageAnnotations, symbol);
  const application = patchEntries(message.applicationProperties, changes.applicationProperties, (name) => name);
  const changed = encode({
    header: { ...message.header, ...Object.fromEntries(changes.header) },
    messageAnnotations: annotations.length === 0 ? undefined : annotations,
    properties: { ...message.properties, ...Object.fromEntries(changes.properties) },
    applicationProperties: application.length === 0 ? undefined : application,
    body: NO_BYTES,
  });
  const from = ({ size }: Changes): Message => (size === 0 ? message : changed);
  const withBody = changes.body === undefined ? message : bodyLike(message, changes.body);
  const sections = [
    from(changes.header).slice("header"),
    message.slice("delivery-annotations"),
    from(changes.messageAnnotations).slice("message-annotations"),
    from(changes.properties).slice("properties"),
    from(changes.applicationProperties).slice("application-properties"),
    withBody.slice("body"),
    message.slice("footer"),
  ];
  return new Message(Buffer.concat(sections));
}

function patchEntries(entries: Entries | undefined, changes: Changes<Value>, toKey: (name: string) => Value): Entries {
  const kept = (entries ?? []).filter(([key]) => !changes.has(textOf(key) ?? ""));
  const added = [...changes].flatMap(([name, value]) => (value === undefined ? [] : [[toKey(name), value] as const]));
  return [...kept, ...added];
}

/** A message whose body has the original's kind. A body that was shown in its AMQP encoding may be given in it. */
function bodyLike(original: Message, bytes: Uint8Array): Message {
  if (original.bodyType === undefined || original.bodyType === "data") return encode({ body: bytes });
  const encoded = readBody(bytes);
  if (encoded !== undefined) return encoded;
  const { value } = readBody(original.slice("body"))?.body ?? {};
  if (typeof value === "string" && isUtf8(bytes))
    return encode({ body: { type: "amqp-value", value: Buffer.from(bytes).toString() } });
  return encode({ body: value instanceof Uint8Array ? { type: "amqp-value", value: bytes } : bytes });
}

/**
 * Decodes the body sections of an AMQP 1.0 message. Undefined unless the bytes are an encoded body, with at most a
 * footer.
 */
function readBody(bytes: Uint8Array): Message | undefined {
  try {
    const message = new Message(bytes);
    return message.body !== undefined && message.slice("body", "footer").length === bytes.length ? message : undefined;
  } catch {
    return undefined;
  }
}

function encode(input: MessageInput): Message {
  return new Message(encodeMessage(input));
}
