/**
 * The canonical form in which declarations are stored and compared. Tables with the same meaning have the same form,
 * whatever their order and integer widths.
 */
import type { FieldTable, FieldValue } from "@amqp/codec";

/**
 * Sorted by name, the first of a repeated name, integers of every width alike; empty for an empty table. `ignored`
 * arguments follow, with a marker that excludes them from comparisons.
 */
export function canonical(table: FieldTable, ignored: FieldTable = []): string {
  if (table.length + ignored.length === 0) return "";
  return JSON.stringify([...canonicalTable(table), ...canonicalTable(ignored).map((entry) => [...entry, "ignored"])]);
}

type Canonical = readonly [type: string, value: unknown];

function canonicalTable(table: FieldTable): readonly (readonly [string, Canonical])[] {
  const first = new Map<string, Canonical>();
  for (const [name, value] of table) if (!first.has(name)) first.set(name, canonicalValue(value));
  return [...first].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

export function canonicalValue(field: FieldValue): Canonical {
  switch (field.type) {
    case "int8":
    case "uint8":
    case "int16":
    case "uint16":
    case "int16-standard":
    case "int32":
    case "uint32":
    case "int64":
    case "int64-standard":
      return ["int", String(field.value)];
    case "float":
    case "double":
      return ["float", String(field.value)];
    case "timestamp":
      return ["timestamp", String(field.value)];
    case "longstr":
      return ["longstr", typeof field.value === "string" ? field.value : ["octets", hex(field.value)]];
    case "bytes":
      return ["bytes", hex(field.value)];
    case "decimal":
      return ["decimal", `${field.value.unscaled}e-${field.value.scale}`];
    case "array":
      return ["array", field.value.map(canonicalValue)];
    case "table":
      return ["table", canonicalTable(field.value)];
    case "bool":
    case "void":
      return [field.type, field.value];
  }
}

function hex(octets: Uint8Array): string {
  return Buffer.from(octets.buffer, octets.byteOffset, octets.byteLength).toString("hex");
}

/** A long string as text; binary content becomes hexadecimal. */
export function toText(value: string | Uint8Array): string {
  return typeof value === "string" ? value : hex(value);
}
