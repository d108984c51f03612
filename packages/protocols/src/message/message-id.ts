/** A message's id and timestamp, read without its body. */
import { peekProperty } from "@amqp/codec";
import { type Composite, peekProperties } from "@amqp/codec10";
import type { MessageFormat, Properties } from "@amqp/core/ports";

/** Malformed properties count as absent. */
export function messageIdOf(
  properties: Properties,
  format: MessageFormat | undefined,
  id: "messageId" | "correlationId" = "messageId",
): string | undefined {
  try {
    return format === "amqp-1.0" ? idToText(peekProperties(properties)?.[id]) : peekProperty(properties, id);
  } catch {
    return undefined;
  }
}

/** Reads the timestamp or the creation time, in seconds since the epoch. Malformed properties count as absent. */
export function timestampOf(properties: Properties, format: MessageFormat | undefined): number | undefined {
  try {
    const seconds =
      format === "amqp-1.0"
        ? Number(peekProperties(properties)?.creationTime) / 1000
        : Number(peekProperty(properties, "timestamp"));
    return Number.isNaN(seconds) ? undefined : Math.floor(seconds);
  } catch {
    return undefined;
  }
}

/** A binary id of AMQP 1.0 is shown in hexadecimal. */
export function idToText(id: Composite<"properties">["messageId"]): string | undefined {
  if (id instanceof Uint8Array) return Buffer.from(id).toString("hex");
  return typeof id === "object" ? String(id.value) : id;
}
