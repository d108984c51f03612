/**
 * Gives the integers in a message's headers the type tags that RabbitMQ's clients read. The specification's `L` and `U`
 * have the same bytes as `l` and `s`, so only a tag changes. RabbitMQ itself delivers `L` as `l`, and refuses `U`.
 */

const code = (tag: string): number => tag.charCodeAt(0);

/** The flags in the first octet of the properties (AMQP 4.2.6.1). The first two properties are short strings. */
const BEFORE_HEADERS: readonly number[] = [0x80, 0x40];
const WITH_HEADERS = 0x20;
const FLAGS_BYTES = 2;
const LENGTH_BYTES = 4;
const [TABLE, ARRAY, STANDARD_LONG, STANDARD_SHORT] = [code("F"), code("A"), code("L"), code("U")];

/** The size in bytes of a value with each tag, or -1 if the value begins with its length. */
const SIZES: Int8Array = new Int8Array(256).fill(-1);
for (const [tags, size] of Object.entries({ V: 0, tbB: 1, suU: 2, Iif: 4, D: 5, lLdT: 8 }))
  for (const tag of tags) SIZES[code(tag)] = size;

/** `properties` must be well-formed. They are copied only if a tag changes, because other deliveries share them. */
export function withRabbitMqTags(properties: Uint8Array): Uint8Array {
  const flags = properties[0] ?? 0;
  if ((flags & WITH_HEADERS) === 0) return properties;
  let at = FLAGS_BYTES;
  for (const flag of BEFORE_HEADERS) if ((flags & flag) !== 0) at += 1 + (properties[at] ?? 0);
  return rewrite(properties, at, TABLE, undefined) ?? properties;
}

/** Walks the table or array at `start`. Returns the changed copy, if there is one by then. */
function rewrite(
  bytes: Uint8Array,
  start: number,
  container: number,
  earlier: Uint8Array | undefined,
): Uint8Array | undefined {
  let copy = earlier;
  const end = start + LENGTH_BYTES + lengthAt(bytes, start);
  for (let at = start + LENGTH_BYTES; at < end;) {
    if (container === TABLE) at += 1 + (bytes[at] ?? 0);
    const tag = bytes[at++] ?? 0;
    if (tag === TABLE || tag === ARRAY) copy = rewrite(bytes, at, tag, copy);
    else if (tag === STANDARD_LONG || tag === STANDARD_SHORT) {
      copy ??= Buffer.from(bytes);
      copy[at - 1] = code(tag === STANDARD_LONG ? "l" : "s");
    }
    const size = SIZES[tag] ?? -1;
    at += size >= 0 ? size : LENGTH_BYTES + lengthAt(bytes, at);
  }
  return copy;
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] ?? 0) * 2 ** 24 + (((bytes[at + 1] ?? 0) << 16) | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0))
  );
}
