/**
 * Converts clients' field tables to JSON for display. The codec's `fromPlain` is the inverse.
 *
 * JSON has fewer types: widths of numbers are lost, and octets that are no text become base64, as in RabbitMQ's HTTP
 * API.
 */
import { type FieldTable, type PlainTable, type PlainValue, toPlain } from "@amqp/codec";

/** A JSON object, of which arguments and headers are made. */
export type JsonObject = Readonly<Record<string, unknown>>;

export function tableToJson(table: FieldTable): JsonObject {
  return objectToJson(toPlain(table));
}

function objectToJson(plain: PlainTable): JsonObject {
  return Object.fromEntries(Object.entries(plain).map(([name, value]) => [name, valueToJson(value)]));
}

function valueToJson(value: PlainValue | undefined): unknown {
  if (typeof value === "bigint") return numberOf(value);
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Date) return value.getTime() / 1000;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  return Array.isArray(value) ? value.map(valueToJson) : objectToJson(value as PlainTable);
}

function numberOf(value: bigint): number | string {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : String(value);
}

/** Converts canonical arguments (`arguments/canonical.ts`), in which each value carries its type. */
export function canonicalToJson(args: string): JsonObject {
  return args === "" ? {} : entriesToJson(JSON.parse(args) as readonly CanonicalEntry[]);
}

type CanonicalEntry = readonly [name: string, value: readonly [type: string, value: unknown]];

function entriesToJson(entries: readonly CanonicalEntry[]): JsonObject {
  return Object.fromEntries(entries.map(([name, value]) => [name, canonicalValueToJson(value)]));
}

function canonicalValueToJson([type, value]: CanonicalEntry[1]): unknown {
  switch (type) {
    case "int":
    case "timestamp":
      return numberOf(BigInt(String(value)));
    case "float":
      return Number(value);
    case "decimal": {
      const [unscaled, scale] = String(value).split("e-");
      return Number(unscaled) / 10 ** Number(scale);
    }
    case "longstr":
      return typeof value === "string" ? value : base64((value as readonly string[])[1]);
    case "bytes":
      return base64(String(value));
    case "array":
      return (value as readonly CanonicalEntry[1][]).map(canonicalValueToJson);
    case "table":
      return entriesToJson(value as readonly CanonicalEntry[]);
    default:
      return value;
  }
}

function base64(hex = ""): string {
  return Buffer.from(hex, "hex").toString("base64");
}
