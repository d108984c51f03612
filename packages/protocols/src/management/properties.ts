/** Converts the properties of an AMQP 0-9-1 message to JSON and back. */
import { isDeepStrictEqual } from "node:util";
import { decodeProperties, decodeTable, encodeProperties, encodeTable, type FieldTable, PROPERTIES } from "@amqp/codec";
import { type JsonObject, tableToJson } from "../message/json.ts";
import { toTable } from "./declarations.ts";

export function propertiesToJson(octets: Uint8Array): JsonObject {
  const { headers, ...properties } = decodeProperties(octets);
  const named = Object.entries(properties).map(([name, value]) => [
    name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    typeof value === "bigint" ? Number(value) : value,
  ]);
  return { ...Object.fromEntries(named), ...(headers === undefined ? {} : { headers: tableToJson(headers) }) };
}

/** The encoded headers, if their JSON text would not restore them. */
export function typedHeadersOf(octets: Uint8Array): Uint8Array | undefined {
  const { headers } = decodeProperties(octets);
  if (headers === undefined) return undefined;
  const encoded = encodeTable(headers);
  return encoded.equals(encodeTable(toTable(asWritten(tableToJson(headers))))) ? undefined : encoded;
}

/** @throws RangeError for an unknown property, CodecError for an invalid value */
export function propertiesFromJson({ headers, timestamp, ...others }: JsonObject, typedHeaders?: Uint8Array): Buffer {
  const named = Object.entries(others).map(([name, value]) => {
    const property = toPropertyName(name);
    const isText = PROPERTIES.some(([known, type]) => known === property && type === "shortstr");
    const expected = isText ? "string" : "number";
    if (value !== undefined && typeof value !== expected) throw new RangeError(`${name} must be a ${expected}`);
    return [property, value];
  });
  if (timestamp !== undefined && !Number.isInteger(Number(timestamp)))
    throw new RangeError("timestamp must be a whole number of seconds");
  return encodeProperties({
    ...Object.fromEntries(named),
    headers: headers === undefined ? undefined : restoreTypes(headers as JsonObject, typedHeaders),
    timestamp: timestamp === undefined ? undefined : BigInt(Number(timestamp)),
  });
}

/** The codec's name of a property. @throws RangeError for an unknown one */
export function toPropertyName(name: string): string {
  const property = name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
  if (!PROPERTIES.some(([known]) => known === property)) throw new RangeError(`'${name}' is not a message property`);
  return property;
}

/** Takes each header from `typedHeaders` unless it was edited in the JSON. */
function restoreTypes(headers: JsonObject, typedHeaders: Uint8Array | undefined): FieldTable {
  if (typedHeaders === undefined) return toTable(headers);
  const typed = decodeTable(typedHeaders);
  const before = asWritten(tableToJson(typed));
  const after = asWritten(headers);
  const kept = typed.filter(([name]) => Object.hasOwn(after, name) && isDeepStrictEqual(before[name], after[name]));
  const keptNames = new Set(kept.map(([name]) => name));
  return [...kept, ...toTable(headers).filter(([name]) => !keptNames.has(name))];
}

/** JSON text has no NaN, infinity or negative zero. */
function asWritten(json: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(json)) as JsonObject;
}
