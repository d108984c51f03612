// Formats each entry of a trace as one line, for reading captures and test failures. Fields that may hold a credential
// (SASL challenge and response, a new secret, table entries with a telling name) and bodies are never printed.
import type { Assembled } from "./commands.ts";
import { METHODS, type MethodSpec } from "./methods.ts";
import { decodeProperties, PROPERTIES, type Properties } from "./properties.ts";
import { asBuffer, decodeUtf8 } from "./reader.ts";
import type { FieldTable, FieldValue } from "./table.ts";
import type { TraceEntry } from "./trace.ts";
import type { Method } from "./types.ts";

const SECRET: ReadonlySet<string> = new Set(["challenge", "response", "newSecret"]);
const SECRET_KEY = /token|passw|secret|authorization|credential|signature/i;

// Fields that nobody reads any more: shown only where a peer filled them.
const RESERVED: ReadonlySet<string> = new Set([
  "ticket",
  "outOfBand",
  "channelId",
  "capabilities",
  "insist",
  "knownHosts",
  "clusterId",
]);

/**
 * Formats an entry of a trace, or a result of `CommandAssembler`, as one line with the protocol's own names. A bit is
 * named if it is set.
 *
 * @example `ch=1 basic.publish exchange="" routing-key="hello" | 2 B content-type=text/plain`
 */
export function formatCommand(entry: TraceEntry | Assembled): string {
  return "channel" in entry ? formatEntry(entry) : formatAssembled(entry);
}

function formatEntry(entry: TraceEntry): string {
  const origin = `${entry.direction === undefined ? "" : `${entry.direction} `}ch=${entry.channel}`;
  switch (entry.kind) {
    case "protocol-header":
      return `${origin} protocol-header ${[...entry.octets.subarray(4)].join("-")}`;
    case "heartbeat":
      return `${origin} heartbeat`;
    case "method":
      return `${origin} ${formatMethod(entry.method)}`;
    case "message":
      return `${origin} ${formatMethod(entry.method)} | ${entry.bodySize} B${formatProperties(entry.properties)}`;
    case "malformed":
      return `${origin} malformed: ${entry.error.message}`;
    case "truncated":
      return `${origin} truncated: ${entry.octets > 0 ? `${entry.octets} octets of a frame` : "content incomplete"}`;
  }
}

function formatAssembled(result: Assembled): string {
  if (result.kind === "need-more") return "incomplete";
  if (result.kind === "error") return `malformed: ${result.error.message}`;
  const { kind, method, properties, bodySize } = result;
  const line = `${kind === "header" ? "incomplete: " : ""}${formatMethod(method)}`;
  if (properties === undefined) return line;
  try {
    return `${line} | ${bodySize} B${formatProperties(decodeProperties(properties))}`;
  } catch (error) {
    return `malformed: ${(error as Error).message}`;
  }
}

function formatMethod(method: Method): string {
  const spec: MethodSpec = METHODS[method.name];
  const values: Readonly<Record<string, unknown>> = method.fields;
  let line: string = method.name;
  for (const [name, type] of spec.fields) {
    const value = values[name];
    if (type === "bit") line += value === true ? ` ${toKebab(name)}` : "";
    else if (!RESERVED.has(name) || isFilled(value)) line += ` ${toKebab(name)}=${formatField(name, value)}`;
  }
  return line;
}

function isFilled(value: unknown): boolean {
  return value instanceof Uint8Array ? value.length > 0 : value !== 0 && value !== "";
}

function formatField(name: string, value: unknown): string {
  if (value instanceof Uint8Array) return SECRET.has(name) ? `<${value.length} octets>` : formatOctets(value);
  if (Array.isArray(value)) return formatRedacted({ type: "table", value: value as FieldTable });
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}

function formatProperties(properties: Properties): string {
  let line = "";
  for (const [name, type] of PROPERTIES) {
    const value = properties[name];
    if (value === undefined) continue;
    line += ` ${toKebab(name)}=`;
    if (type === "table") line += formatRedacted({ type: "table", value: value as FieldTable });
    else line += typeof value === "string" ? formatText(value) : String(value);
  }
  return line;
}

/** Like {@link formatValue}, but hides each value whose name suggests a secret. */
function formatRedacted(field: FieldValue): string {
  if (field.type === "array") return `[${field.value.map(formatRedacted).join(", ")}]`;
  if (field.type !== "table") return formatValue(field);
  const entries = field.value.map(
    ([name, value]) => `${formatText(name)}=${SECRET_KEY.test(name) ? "<hidden>" : formatRedacted(value)}`,
  );
  return `{${entries.join(", ")}}`;
}

/** A table in one line: `{x-match=all, count=3}`. */
export function formatTable(table: FieldTable): string {
  return `{${table.map(([name, value]) => `${formatText(name)}=${formatValue(value)}`).join(", ")}}`;
}

/** A field value in one line, without its type; octets that are not text in hexadecimal. */
export function formatValue(field: FieldValue): string {
  switch (field.type) {
    case "table":
      return formatTable(field.value);
    case "array":
      return `[${field.value.map(formatValue).join(", ")}]`;
    case "longstr":
      return typeof field.value === "string" ? formatText(field.value) : formatOctets(field.value);
    case "bytes":
      return formatOctets(field.value);
    case "decimal":
      return `${field.value.unscaled}e-${field.value.scale}`;
    default:
      return String(field.value);
  }
}

/** Text as it is where it reads as one word, else quoted. */
function formatText(text: string): string {
  return /^[\w.:/@+*#$-]+$/.test(text) ? text : JSON.stringify(text);
}

function formatOctets(octets: Uint8Array): string {
  const buffer = asBuffer(octets);
  const text = decodeUtf8(buffer, 0, buffer.length);
  return text === undefined ? `0x${buffer.toString("hex")}` : JSON.stringify(text);
}

function toKebab(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}
