// Reads and writes composites from the table of types. The frequent ones also have specialized readers and writers
// (hot.ts, frame-writer.ts), which tests check against this code.
import type { Composite, FieldContent, FieldInput, FieldsOf, Input, MessageId } from "./composites.ts";
import { type CodecError, decodeError, invalidField } from "./error.ts";
import type { Octets } from "./octets.ts";
import { decodeValue, Reader } from "./reader.ts";
import {
  type CompositeName,
  DESCRIBED,
  type DescribedName,
  type DescribedRow,
  type FieldRow,
  PROVIDERS,
} from "./types.ts";
import type { Described, Value } from "./values.ts";
import { closeCompound, encodeValue, openCompound, put, putOctet, putSymbols, putValue, written } from "./writer.ts";

/** The described types by their code. */
const BY_CODE: readonly (DescribedName | undefined)[] = Array.from({ length: 0x79 }, (_, code) =>
  (Object.keys(DESCRIBED) as DescribedName[]).find((name) => DESCRIBED[name].code === code),
);
/** The described types by their symbolic descriptor: `amqp:open:list`. */
const BY_SYMBOL: ReadonlyMap<string, DescribedName> = new Map(
  (Object.keys(DESCRIBED) as DescribedName[]).map((name) => [descriptorSymbol(name), name]),
);

/** The symbolic descriptor of a type. */
export function descriptorSymbol(name: DescribedName): string {
  const row: DescribedRow = DESCRIBED[name];
  return `amqp:${name}:${row.of ?? "list"}`;
}

/** Reads a descriptor, its 0x00 included, in any of its forms: which type follows, undefined for a foreign one. */
export function readDescriptor(reader: Reader): DescribedName | undefined {
  const code = reader.octet();
  if (code !== 0x00) throw decodeError("a described value expected");
  return readDescriptorValue(reader);
}

function readDescriptorValue(reader: Reader): DescribedName | undefined {
  const code = reader.octet();
  if (code === 0x53) return BY_CODE[reader.octet()];
  const descriptor = reader.valueOf(code);
  if (typeof descriptor !== "object" || descriptor === null || !("type" in descriptor)) return undefined;
  if (descriptor.type === "symbol") return BY_SYMBOL.get(descriptor.value);
  return descriptor.type === "ulong" && descriptor.value < 0x100n ? BY_CODE[Number(descriptor.value)] : undefined;
}

/** Reads the list of a composite whose descriptor was read. */
export function readComposite<N extends CompositeName>(reader: Reader, name: N): Composite<N> {
  const { end, left } = reader;
  reader.openList();
  const composite: Record<string, unknown> = { type: name };
  for (const [field, type, absent] of DESCRIBED[name].fields as readonly FieldRow[]) {
    const value = READ[type as keyof FieldContent](reader);
    if (value === undefined && absent === "required") throw missing(name, field);
    composite[field] = value === undefined ? absent : value;
  }
  reader.closeList(end, left);
  return composite as Composite<N>;
}

/** How a field of each type is read: undefined where it is null. */
const READ: { readonly [T in keyof FieldContent]: (reader: Reader) => FieldContent[T] | undefined } = {
  boolean: (reader) => reader.booleanField(),
  ubyte: (reader) => reader.ubyteField(),
  ushort: (reader) => reader.ushortField(),
  uint: (reader) => reader.uintField(),
  ulong: (reader) => reader.ulongField(),
  timestamp: (reader) => reader.timestampField(),
  binary: (reader) => reader.binaryField(),
  string: (reader) => reader.textField("string"),
  symbol: (reader) => reader.textField("symbol"),
  "symbol[]": (reader) => reader.symbolsField(),
  map: (reader) => reader.mapField(),
  "*": (reader) => reader.anyField(),
  address: (reader) => reader.textField("string"),
  "txn-id": (reader) => reader.binaryField(),
  "message-id": readMessageId,
  error: (reader) => readCompositeField(reader, ["error"]),
  source: (reader) => readCompositeField(reader, PROVIDERS.source),
  target: (reader) => readCompositeField(reader, PROVIDERS.target),
  "delivery-state": (reader) => readCompositeField(reader, PROVIDERS["delivery-state"]),
  outcome: (reader) => readCompositeField(reader, PROVIDERS.outcome),
};

/** The error for a mandatory field that is null. */
export function missing(name: CompositeName, field: string): CodecError {
  return invalidField(`${name} without ${kebab(field)}`);
}

/** A name as the specification writes it: `max-frame-size`. */
export function kebab(field: string): string {
  return field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** A field that holds one of the composites named, or null. */
export function readCompositeField<N extends CompositeName>(
  reader: Reader,
  names: readonly N[],
): Composite<N> | undefined {
  const code = reader.field();
  if (code === 0x40) return undefined;
  const name = code === 0x00 ? readDescriptorValue(reader) : undefined;
  if (name === undefined || !(names as readonly string[]).includes(name)) {
    throw decodeError(`${names.join(" or ")} expected, got ${name ?? "another value"}`);
  }
  return readComposite(reader, name as N);
}

export function readMessageId(reader: Reader): MessageId | undefined {
  const id = reader.anyField();
  if (id === undefined || typeof id === "string" || id instanceof Uint8Array) return id;
  if (typeof id === "object" && id !== null && "type" in id && (id.type === "ulong" || id.type === "uuid")) return id;
  // Beyond the standard: Go writes its plain integers as signed ones, and RabbitMQ takes them.
  if (typeof id === "bigint") return { type: "long", value: id };
  if (typeof id === "number" && Number.isInteger(id)) return { type: "int", value: id };
  throw decodeError("a message-id is a ulong, uuid, binary or string");
}

/** Writes a composite with its descriptor; see {@link putFields}. */
export function putComposite(out: Octets, composite: Input<CompositeName>, padded = false): void {
  putFields(out, composite.type, composite, padded);
}

/**
 * Writes a composite of the type named. Fields that are absent at its end are left out; where `padded`, all are
 * written, in the composites inside it too: with their defaults, or as nulls.
 */
export function putFields<N extends CompositeName>(out: Octets, name: N, input: FieldsOf<N>, padded = false): void {
  const row = Object.hasOwn(DESCRIBED, name) ? (DESCRIBED[name] as DescribedRow) : undefined;
  if (row?.fields === undefined) throw invalidField(`${String(name)} is not a composite type`);
  const { fields } = row;
  const values = input as Readonly<Record<string, unknown>>;
  let count = fields.length;
  if (!padded) while (count > 0 && mayEndBefore(fields[count - 1] as FieldRow, values)) count--;
  putDescriptor(out, row.code);
  if (count === 0) {
    putOctet(out, 0x45);
    return;
  }
  const from = openCompound(out);
  for (let i = 0; i < count; i++) {
    const [field, type, absent] = fields[i] as FieldRow;
    let value = values[field];
    if (value === undefined) {
      if (absent === "required") throw missing(name, field);
      if (padded) value = absent;
    }
    if (value === undefined || isNone(type, value, absent)) putOctet(out, 0x40);
    else PUT[type as keyof FieldInput](out, value as never, padded);
  }
  closeCompound(out, from, count, 0xd0);
}

function mayEndBefore([field, type, absent]: FieldRow, values: Readonly<Record<string, unknown>>): boolean {
  const value = values[field];
  return value === undefined ? absent !== "required" : isNone(type, value, absent);
}

/** No symbols at all are the same as null (AMQP 1.4), and some clients misread an empty array. */
function isNone(type: string, value: unknown, absent: unknown): boolean {
  return type === "symbol[]" && absent !== "required" && Array.isArray(value) && value.length === 0;
}

/**
 * Converts a described value to a composite, or returns undefined. It is for composites in places that take any value,
 * such as a declare in a message's body or a lifetime policy in a dynamic node's properties.
 */
export function toComposite(value: Value): Composite<CompositeName> | undefined {
  if (typeof value !== "object" || value === null || !("type" in value) || value.type !== "described") return undefined;
  const reader = new Reader(encodeValue(value));
  const name = readDescriptor(reader);
  return name !== undefined && isComposite(name) ? readComposite(reader, name) : undefined;
}

/** A composite as a described value: the other way round. */
export function toDescribed(composite: Input<CompositeName>): Described {
  return decodeValue(written((out) => putComposite(out, composite))) as Described;
}

function isComposite(name: DescribedName): name is CompositeName {
  return "fields" in DESCRIBED[name];
}

/** 0x00 and the descriptor as a smallulong. */
export function putDescriptor(out: Octets, code: number): void {
  out.reserve(3);
  out.buffer[out.end++] = 0x00;
  out.buffer[out.end++] = 0x53;
  out.buffer[out.end++] = code;
}

/** How a field of each type is written. */
const PUT: { readonly [T in keyof FieldInput]: (out: Octets, value: FieldInput[T], padded: boolean) => void } = {
  boolean: (out, value) => put(out, "boolean", value),
  ubyte: (out, value) => put(out, "ubyte", value),
  ushort: (out, value) => put(out, "ushort", value),
  uint: (out, value) => put(out, "uint", value),
  ulong: (out, value) => put(out, "ulong", value),
  timestamp: (out, value) => put(out, "timestamp", value),
  binary: (out, value) => put(out, "binary", value),
  string: (out, value) => put(out, "string", value),
  symbol: (out, value) => put(out, "symbol", value),
  "symbol[]": putSymbols,
  map: (out, value) => put(out, "map", value),
  "*": (out, value) => putValue(out, value),
  address: (out, value) => put(out, "string", value),
  "txn-id": (out, value) => put(out, "binary", value),
  "message-id": (out, value) => putValue(out, value),
  error: (out, value, padded) => putFields(out, "error", value, padded),
  source: (out, value, padded) => putFields(out, "source", value, padded),
  target: putComposite,
  "delivery-state": putComposite,
  outcome: putComposite,
};
