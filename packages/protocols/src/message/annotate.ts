/** Writes annotations into the properties of a stored message. Those of an AMQP 0-9-1 message are its `x-` headers. */
import { decodeProperties, encodeProperties } from "@amqp/codec";
import { type Entries, fields, textOf, typed } from "@amqp/codec10";
import {
  type Delivery,
  type MessageContent,
  PROFILE_PROPERTIES_MAX_BYTES,
  type Properties,
  type PropertyCodec,
} from "@amqp/core/ports";
import { toTable } from "./convert.ts";
import { headerOf, openStored } from "./stored-message.ts";

type Stored = Pick<Delivery, "properties" | "format" | "body">;

/**
 * Returns the message's properties with the annotations added.
 * Undefined if another NATS client wrote malformed properties. `deliveryCount` goes into an AMQP 1.0 header.
 */
export function annotate(message: Stored, annotations: Entries, deliveryCount = 0): Properties | undefined {
  try {
    return (message.format === "amqp-1.0" ? withAnnotations : withHeaders)(message, annotations, deliveryCount);
  } catch {
    return undefined;
  }
}

function withAnnotations({ properties, body }: Stored, added: Entries, deliveryCount: number): Properties | undefined {
  const opened = openStored({ head: properties, payload: body });
  if (opened === undefined) return undefined;
  const names = new Set(added.map(([key]) => textOf(key)));
  const kept = (opened.front.messageAnnotations ?? []).filter(([key]) => !names.has(textOf(key)));
  // The decoded header has the default priority where the publisher gave none.
  const { priority } = headerOf(properties) ?? {};
  const header = deliveryCount > 0 ? { ...opened.front.header, priority, deliveryCount } : undefined;
  // The last piece is the payload, which is not part of the head.
  return Buffer.concat([
    ...opened.front.patched({ header, messageAnnotations: [...kept, ...added] }),
    ...opened.rest.slice(0, -1),
  ]);
}

function withHeaders({ properties }: Stored, annotations: Entries): Properties {
  const { headers = [], ...others } = decodeProperties(properties);
  const added = toTable(annotations).filter(([name]) => name.startsWith("x-"));
  const names = new Set(added.map(([name]) => name));
  return encodeProperties({ ...others, headers: [...headers.filter(([name]) => !names.has(name)), ...added] });
}

export function withElapsedDelay(message: MessageContent, delayMs: number): Properties | undefined {
  const { properties, format = "amqp-0-9-1", body } = message;
  const stored = { properties, format, body: body.length === 1 ? (body[0] as Uint8Array) : Buffer.concat(body) };
  // Some clients read a 64-bit field as unsigned.
  const elapsed = delayMs <= 2 ** 31 ? typed("int", -delayMs) : typed("long", BigInt(-delayMs));
  return annotate(stored, fields({ "x-delay": elapsed }));
}

/** Encoded in eight bytes by both protocols, and unlikely to be a message's own value. */
const PLACEHOLDER = 0x5f3c_91e7_a2d8_46b1n;
const PLACEHOLDER_BYTES: Buffer = Buffer.from(PLACEHOLDER.toString(16), "hex");

function withOffset(message: Stored, offset: bigint): Properties | undefined {
  return annotate(message, fields({ "x-stream-offset": typed("long", offset) }));
}

/**
 * See `PropertyCodec.offsetWriter`. Messages with equal properties share one encoding, in which only the offset is
 * replaced.
 */
export function offsetWriter(): ReturnType<PropertyCodec["offsetWriter"]> {
  let latest: (Omit<Stored, "body"> & { readonly template: Buffer; readonly at: number }) | undefined;
  return (message, offset) => {
    const { properties, format } = message;
    if (latest?.format !== format || !isSame(latest.properties, properties)) {
      const encoded = withOffset(message, PLACEHOLDER);
      if (encoded === undefined || encoded.length > PROFILE_PROPERTIES_MAX_BYTES) return properties;
      const template = Buffer.from(encoded);
      const at = template.indexOf(PLACEHOLDER_BYTES);
      if (at !== template.lastIndexOf(PLACEHOLDER_BYTES)) return withOffset(message, BigInt(offset)) ?? properties;
      latest = { properties: Buffer.from(properties), format, template, at };
    }
    const written = Buffer.from(latest.template);
    written.writeUInt32BE(Math.floor(offset / 2 ** 32), latest.at);
    written.writeUInt32BE(offset >>> 0, latest.at + 4);
    return written;
  };
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}
