// The law of the trim: whoever wants a message of the stream gets it. That nothing stays which nobody wants is
// nothingIsLeft's (settlement.ts), at the end.
import type { History } from "./history.ts";
import type { Violation } from "./violation.ts";

export function wantedIsNotTrimmed({ reading }: History): Violation[] {
  if (reading === undefined || reading.missing.length === 0) return [];
  const { missing, read, trims } = reading;
  const some = missing.slice(0, 10).join(", ");
  const text = `${missing.length} of ${read + missing.length} messages were gone before a native reader had them, in ${trims} trims: ${some}`;
  return [{ law: "what is wanted is not trimmed", text }];
}
