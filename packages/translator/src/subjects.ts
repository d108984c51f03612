/**
 * Exchange and routing key to the subject a message is stored under, and back (HIP §2). The map is injective: no two
 * pairs share a subject, which is why names are one word and keys literal. It runs at every publish (callers cache the
 * result by pair) and at every delivery.
 *
 * Lengths: NATS closes the connection on which a subject is longer than its control line (4,096 octets by default). The
 * root, an exchange's word and a key of 255 octets, each spelled by three at most, stay far below. Headers and AMQP 1.0
 * can carry longer keys, which are refused.
 */
import { type Fault, isFault, octetsOf, refuse } from "./fault.ts";
import { isWord, toName, toWord } from "./names.ts";
import { encodingFault, escapeWord, isLiteralKey, textFault, unescapeKey } from "./words.ts";

/** The subject tree of this gateway (HIP §2.2). */
export const ROOT = "amqp";

/** The most octets that a routing key may take on the wire: an AMQP short string (AMQP 4.2.5.3). */
const MAX_KEY_OCTETS = 255;

/**
 * The subject that a message published to `exchange` under `routingKey` is stored at: `amqp.<exchange>.<key>`. The
 * default exchange `""` is the word `_`; an empty key is spelled by leaving the word out. UTF-8 keys are legal.
 * Returns 406 for control characters in the exchange, malformed text and a key of more than 255 octets. Injective;
 * {@link fromSubject} is its inverse. HIP §2.
 */
export function toSubject(exchange: string, routingKey: string, root: string = ROOT): string | Fault {
  const prefix = toPrefix(exchange, root);
  if (routingKey === "" || isFault(prefix)) return prefix;
  const fault = lengthFault(406, "routing key ", routingKey);
  if (fault !== undefined) return fault;
  if (isLiteralKey(routingKey)) return `${prefix}.${routingKey}`;
  return encodingFault(406, "routing key ", routingKey) ?? `${prefix}.${toWords(routingKey)}`;
}

/** Refuses a key that is too long to deliver to an AMQP 0-9-1 client. */
export function lengthFault(code: Fault["code"], what: string, key: string): Fault | undefined {
  if (!isTooLong(key)) return undefined;
  return refuse(code, what, key, ` has more than ${MAX_KEY_OCTETS} octets, AMQP's limit; shorten it`);
}

function isTooLong(key: string): boolean {
  return key.length * 3 > MAX_KEY_OCTETS && octetsOf(key) > MAX_KEY_OCTETS;
}

/** The subject of an exchange with an empty key: the root and the exchange's word. */
export function toPrefix(exchange: string, root: string): string | Fault {
  if (exchange === "") return `${root}._`;
  const word = toWord("exchange", exchange);
  // A name that is its own word contains no refused character.
  return word === exchange ? `${root}.${word}` : (textFault(406, "exchange name ", exchange) ?? `${root}.${word}`);
}

/** A literal key, which is not empty, as subject words. */
export function toWords(key: string): string {
  return isLiteralKey(key) ? key : key.split(".").map(escapeWord).join(".");
}

/**
 * The exchange and routing key that a subject stands for. It inverts {@link toSubject}, and reads what a native NATS
 * publisher chose besides (a word such as `a*`, which NATS takes literally). Undefined for what no AMQP delivery can
 * name: another tree, a word that is no exchange's, a key of more than 255 octets.
 */
export function fromSubject(
  subject: string,
  root: string = ROOT,
): { readonly exchange: string; readonly routingKey: string } | undefined {
  if (!subject.startsWith(root) || subject.charCodeAt(root.length) !== 0x2e) return undefined;
  const start = root.length + 1;
  const dot = subject.indexOf(".", start);
  const exchange = exchangeOf(dot < 0 ? subject.slice(start) : subject.slice(start, dot));
  if (exchange === undefined) return undefined;
  const words = dot < 0 ? "" : subject.slice(dot + 1);
  // An empty last word is not a subject; the empty key is spelled without it.
  if (dot >= 0 && words === "") return undefined;
  const routingKey = unescapeKey(words);
  if (isTooLong(routingKey)) return undefined;
  return { exchange, routingKey };
}

/** Messages with different keys mostly come from the same exchange, whose escapes are slow to check. */
let latest: { readonly word: string; readonly exchange: string | undefined } = { word: "_", exchange: "" };

function exchangeOf(word: string): string | undefined {
  if (word === "_") return "";
  if (word !== latest.word) latest = { word, exchange: isWord("exchange", word) ? toName(word) : undefined };
  return latest.exchange;
}
