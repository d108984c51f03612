// Random messages of both protocols, from a bare body to every section and property.
import { fromPlain, type PropertiesInput } from "@amqp/codec";
import { type Body, encodeMessage, fields } from "@amqp/codec10";
import type { Random } from "../../../harness/random.ts";

/** The gateway adds message annotations of its own, so only this one is compared. */
export const ANNOTATION = "x-opt-varied";
/** Longer than any run. */
const TTL_MS = 1_000_000_000;
/** The probability of each optional part. Caches treat short and empty properties specially, so those are frequent. */
const DENSITIES = [0, 0, 0.2, 0.8];

function word(random: Random): string {
  return random.integer(0, 1e9).toString(36);
}

/** A large one spans several frames. */
function bytes(random: Random): Buffer {
  return Buffer.alloc(random.chance(0.2) ? random.integer(135_000, 200_000) : random.integer(0, 300), word(random));
}

function someOf<T extends object>(random: Random, density: number, parts: T): Partial<T> {
  return Object.fromEntries(Object.entries(parts).filter(() => random.chance(density))) as Partial<T>;
}

function words(random: Random, names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, word(random)]));
}

export function randomMessage10(random: Random): Uint8Array {
  const content = bytes(random);
  const body = random.pick<Body>([
    { type: "data", value: [content] },
    { type: "data", value: [content, Buffer.from(word(random))] },
    { type: "amqp-value", value: content },
    { type: "amqp-value", value: content.toString() },
    { type: "amqp-value", value: [content] },
    { type: "amqp-sequence", value: [[content], [word(random)]] },
  ]);
  const sections = someOf(random, random.pick(DENSITIES), {
    header: someOf(random, 0.5, { durable: true, priority: random.integer(0, 9), ttl: TTL_MS }),
    deliveryAnnotations: fields(words(random, ["x-opt-hop"])),
    messageAnnotations: fields(words(random, [ANNOTATION])),
    properties: someOf(
      random,
      0.4,
      words(random, ["messageId", "subject", "replyTo", "correlationId", "contentType", "groupId"]),
    ),
    applicationProperties: Object.entries(words(random, [word(random)])),
    footer: fields(words(random, ["x-opt-sum"])),
  });
  return encodeMessage({ ...sections, body });
}

export function randomMessage091(random: Random): { properties: PropertiesInput; body: Buffer } {
  const properties = someOf(random, random.pick(DENSITIES), {
    ...words(random, ["contentType", "contentEncoding", "correlationId", "replyTo", "messageId", "type", "appId"]),
    headers: fromPlain({ [word(random)]: [word(random), random.integer(0, 1e6)] }),
    deliveryMode: random.integer(1, 2),
    priority: random.integer(0, 9),
    expiration: `${TTL_MS}`,
    timestamp: BigInt(random.integer(0, 2e9)),
  });
  return { properties, body: bytes(random) };
}
