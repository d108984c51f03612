/** Reads the priority of a message in either format. */
import { peekProperty } from "@amqp/codec";
import type { MessageContent } from "@amqp/core/ports";
import { headerOf } from "./stored-message.ts";

const LIST8 = 0xc0;

export function priorityOf({ properties, format }: MessageContent): number | undefined {
  if (format === "amqp-1.0") {
    // Most headers are a short list that ends before its second field, and need no decoding.
    return properties[3] === LIST8 && (properties[5] ?? 0) < 2 ? undefined : headerOf(properties)?.priority;
  }
  try {
    return peekProperty(properties, "priority");
  } catch {
    return undefined; // a NATS client's message has no properties
  }
}
