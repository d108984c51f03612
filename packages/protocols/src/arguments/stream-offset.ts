/** The forms of `x-stream-offset` that are text, in either protocol. */

import type { StreamOffset } from "@amqp/core/ports";
import { natsNow } from "@amqp/jetstream/util";
import { parseAge } from "@amqp/topology";

export const OFFSET_FORMS = "use first, last, next, an offset, a timestamp, or an age such as 10m";

/** The range of times that NATS has: nanoseconds in 64 bits. */
const MAX_TIME_MS = 9_000_000_000_000;

export function offsetAtTime(milliseconds: number): StreamOffset {
  return new Date(Math.min(Math.max(milliseconds, 1), MAX_TIME_MS));
}

/** Converts a number into a stream offset. Undefined for a negative number. */
export function offsetAt(offset: number): StreamOffset | undefined {
  return offset >= 0 ? Math.min(offset, Number.MAX_SAFE_INTEGER - 1) : undefined;
}

export function parseOffset(text: string): StreamOffset | undefined {
  if (text === "first" || text === "last" || text === "next") return text;
  const age = parseAge(text);
  return age === undefined ? undefined : offsetAtTime(natsNow() - age);
}
