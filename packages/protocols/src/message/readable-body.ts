/** Turns the bodies that are text in another form into text for people: compressed ones, and AMQP 1.0 values. */
import { isUtf8 } from "node:buffer";
import { unzipSync } from "node:zlib";
import { Message } from "@amqp/codec10";
import { toField } from "./convert.ts";
import { tableToJson } from "./json.ts";

/** A body as text, and the form in which the message has it. An `amqp-value` is shown as JSON. */
export interface ReadableBody {
  readonly text: string;
  readonly from: "gzip" | "deflate" | "amqp-string" | "amqp-value";
}

/**
 * Decodes a compressed or binary body of a known format for display.
 * Undefined for any other body, and for one above `maxBytes`. The first bytes decide, since publishers often name no
 * encoding.
 */
export function toReadable(body: Uint8Array, maxBytes: number): ReadableBody | undefined {
  const [first] = body;
  if (body.length > maxBytes) return undefined;
  try {
    if (first === 0x1f || first === 0x78) {
      const bytes = unzipSync(body, { maxOutputLength: maxBytes });
      return isUtf8(bytes) ? { text: bytes.toString(), from: first === 0x1f ? "gzip" : "deflate" } : undefined;
    }
    const section = first === 0 ? new Message(body).body : undefined;
    if (section === undefined || section.type === "data") return undefined;
    if (typeof section.value === "string") return { text: section.value, from: "amqp-string" };
    return { text: JSON.stringify(tableToJson([["body", toField(section.value)]]).body ?? null), from: "amqp-value" };
  } catch {
    // The body only began like one of these.
    return undefined;
  }
}
