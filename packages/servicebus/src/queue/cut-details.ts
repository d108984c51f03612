// Cuts the reason, the description and the properties of a settlement to a size, and marks what was cut. The smallest
// properties stay, because programs read counters and names, and only people read stack traces.

import { type Entries, encodeValue, fields, type Message, textOf } from "@amqp/codec10";
import { DESCRIPTION, REASON } from "./dead-letter-reason.ts";

type Entry = Entries[number];

/** These texts are shortened to so many bytes, and always stay. Any other value would be wrong if it were cut. */
const SHORTENED_BYTES: ReadonlyMap<string | undefined, number> = new Map([
  [REASON, 128],
  [DESCRIPTION, 80],
]);
const ELLIPSIS = "…";
/** The property that counts the dropped ones. */
const MARK_BYTES = 56;
/** The start of a section of application properties. */
const SECTION_BYTES = 12;

const bytesOf = (entries: Entries): number =>
  entries.flat().reduce<number>((sum, each) => sum + encodeValue(each).length, 0);

/**
 * Returns the changes that fit into `maxBytes`.
 * @param stored the properties that earlier settlements have changed
 */
export function cutDetails(changes: Entries, stored: Entries, maxBytes: number, cause: string): Entries {
  // A larger property was stored while there was room, and one that is replaced leaves its room to its new value.
  const paid = new Map(stored.map((each) => [textOf(each[0]), bytesOf([each])]));
  let left = maxBytes - [...paid.values()].reduce((sum, bytes) => sum + (bytes > maxBytes ? 0 : bytes), 0);
  const growthOf = (entry: Entry): number => bytesOf([entry]) - (paid.get(textOf(entry[0])) ?? 0);
  if (changes.reduce((sum, each) => sum + growthOf(each), 0) <= left) return changes;
  const kept: Entry[] = [];
  const others: (readonly [Entry, number])[] = [];
  for (const entry of changes) {
    const [limit, text] = [SHORTENED_BYTES.get(textOf(entry[0])), textOf(entry[1])];
    if (limit === undefined || text === undefined) others.push([entry, growthOf(entry)]);
    else kept.push([entry[0], shorten(text, limit)]);
  }
  left -= bytesOf(kept) + MARK_BYTES;
  for (const [entry, growth] of others.sort(([, one], [, other]) => one - other)) {
    if (growth > Math.max(0, left)) break;
    left -= growth;
    kept.push(entry);
  }
  const dropped = changes.length - kept.length;
  return dropped === 0 ? kept : [...kept, ...fields({ DroppedProperties: `${dropped}: ${cause}` })];
}

/** Builds a message with as many of the properties as its largest size allows. Undefined if not even a mark fits. */
export function withFitting(
  properties: Entries,
  maxBytes: number,
  build: (properties: Entries) => Message,
): Message | undefined {
  const whole = build(properties);
  if (whole.octets.length <= maxBytes) return whole;
  const left = maxBytes - build([]).octets.length - SECTION_BYTES;
  const cut = build(cutDetails(properties, [], left, "the message was too large"));
  return cut.octets.length <= maxBytes ? cut : undefined;
}

function shorten(text: string, maxBytes: number): string {
  if (Buffer.byteLength(text) <= maxBytes) return text;
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(maxBytes - Buffer.byteLength(ELLIPSIS)));
  return text.slice(0, read) + ELLIPSIS;
}
