// One line of text for each entry of a trace, frame or value, in the specification's own names. For people who read a
// capture. Values that may hold a credential are never printed: SASL responses and challenges, message bodies (a
// claims-based token is one), and entries of maps whose key names a token, password or authorization.
import type { Performative } from "./composites.ts";
import type { Frame } from "./frames.ts";
import { Message } from "./message.ts";
import { elements } from "./reader.ts";
import { kebab } from "./table.ts";
import { asBuffer } from "./text.ts";
import type { TraceEntry } from "./trace.ts";
import { type CompositeName, DESCRIBED, type FieldRow, PROVIDERS } from "./types.ts";
import { type Entries, textOf, type Value } from "./values.ts";

const SECRET: ReadonlySet<string> = new Set(["initialResponse", "challenge", "response", "additionalData"]);
const SECRET_KEY = /token|passw|secret|authorization|credential|signature/i;

/** Formats an entry of a trace, or a frame of `FrameReader`, as one line. */
export function formatEntry(entry: TraceEntry | Frame): string {
  if ("payload" in entry) return formatFrame(entry);
  const origin = entry.direction === undefined ? "" : `${entry.direction} `;
  switch (entry.kind) {
    case "protocol-header": {
      const { protocolId, major, minor, revision } = entry.header;
      return `${origin}protocol-header ${protocolId}-${major}-${minor}-${revision}`;
    }
    case "frame":
      return origin + formatFrame(entry.frame);
    case "malformed": {
      const { channel, condition, message } = entry.error;
      return `${origin}${channel === undefined ? "" : `ch=${channel} `}malformed: ${condition} ${message}`;
    }
    case "truncated":
      return `${origin}truncated: ${entry.octets} octets of a frame`;
  }
}

/**
 * The frame in one line: what is absent, or has its default, is left out, and a flag that is set is just named.
 *
 * @example `ch=1 transfer handle=0 delivery-id=7 delivery-tag=0x01 message-format=0 | 12 B to=/queues/hello`
 */
export function formatFrame({ channel, performative, payload }: Frame): string {
  if (performative === undefined) return `ch=${channel} empty`;
  const line = `ch=${channel} ${[performative.type, ...fieldsOf(performative)].join(" ")}`;
  if (performative.type !== "transfer" && payload.length === 0) return line;
  return `${line} | ${payload.length} B${messageOf(performative, payload)}`;
}

/** A value in one line, without its type; octets that are not text in hexadecimal. */
export function formatValue(value: Value): string {
  if (value === null || typeof value !== "object") return typeof value === "string" ? word(value) : String(value);
  if (value instanceof Uint8Array) return formatOctets(value);
  if (isList(value)) return `[${value.map(formatValue).join(", ")}]`;
  switch (value.type) {
    case "described":
      return `${formatValue(value.descriptor)}:${formatValue(value.value)}`;
    case "map":
      return formatEntries(value.value);
    case "array":
      return formatArray(value.value);
    default:
      return formatValue(value.value);
  }
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

function formatEntries(entries: Entries): string {
  const parts = entries.map(([key, value]) => {
    const hidden = SECRET_KEY.test(textOf(key) ?? "");
    return `${formatValue(key)}=${hidden ? "<hidden>" : formatValue(value)}`;
  });
  return `{${parts.join(", ")}}`;
}

function formatArray(array: Parameters<typeof elements>[0]): string {
  try {
    return `[${elements(array).map(formatValue).join(", ")}]`;
  } catch {
    return `<${array.length} elements>`; // too many, or malformed inside
  }
}

/** The fields that differ from their defaults: `name=value`, or the name alone for a flag. */
function fieldsOf(composite: { readonly type: CompositeName }): string[] {
  const values = composite as unknown as Readonly<Record<string, unknown>>;
  const parts: string[] = [];
  for (const [field, type, absent] of DESCRIBED[composite.type].fields as readonly FieldRow[]) {
    const value = values[field];
    if (value === undefined || value === absent) continue;
    if (field === "role") parts.push(value === true ? "role=receiver" : "role=sender");
    else if (value === true) parts.push(kebab(field));
    else parts.push(`${kebab(field)}=${SECRET.has(field) ? "<hidden>" : formatField(type, value)}`);
  }
  return parts;
}

function formatField(type: string, value: unknown): string {
  if (type === "map") return formatEntries(value as Entries);
  if (type !== "error" && !(type in PROVIDERS)) return formatValue(value as Value);
  const composite = value as { readonly type: CompositeName };
  const fields = fieldsOf(composite);
  const name = type === composite.type ? "" : composite.type; // a source is a source: no need to say so
  return name !== "" && fields.length === 0 ? name : `${name}{${fields.join(", ")}}`;
}

/** The message's properties, if the frame holds the whole message. Its body is never shown. */
function messageOf(performative: Performative, payload: Uint8Array): string {
  if (performative.type !== "transfer" || performative.more || performative.deliveryId === undefined) return "";
  try {
    const { properties, applicationProperties, bodyType } = new Message(payload);
    const parts = properties === undefined ? [] : fieldsOf(properties);
    if (applicationProperties !== undefined)
      parts.push(`application-properties=${formatEntries(applicationProperties)}`);
    if (bodyType !== undefined && bodyType !== "data") parts.push(bodyType);
    return parts.map((part) => ` ${part}`).join("");
  } catch {
    return ""; // the last frame of a message in several
  }
}

/** Text as it is where it reads as one word, else quoted. */
function word(text: string): string {
  return /^[\w.:/@+*#$-]+$/.test(text) ? text : JSON.stringify(text);
}

function formatOctets(octets: Uint8Array): string {
  const text = asBuffer(octets).toString("latin1");
  return /^[\x20-\x7e]+$/.test(text) ? JSON.stringify(text) : `0x${asBuffer(octets).toString("hex")}`;
}
