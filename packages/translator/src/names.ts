/**
 * The names of queues and exchanges, and the kinds of exchanges.
 *
 * A name is ONE word of subjects, consumer names and bucket keys, since a dot in it would make exchange `a` with key
 * `b.c` and exchange `a.b` with key `c` one subject (HIP §2). A name of `A-Z a-z 0-9 _ -` is its own word; in any other
 * `=XX` stands for each octet that is none of these. Whether clients may use such names is for `strict.ts` to say.
 */
import { type Fault, octetsOf, refuse, refuseWithoutProfile } from "./fault.ts";
import { escapeOctets, textFault, unescapeOctets } from "./words.ts";

/** The exchange kinds that have a translation (HIP §2), and those that only a gateway can route. */
export type ExchangeKind = "direct" | "fanout" | "topic" | RoutedKind;

/** The exchange kinds whose bindings have no filters. {@link checkKind} refuses them. */
export type RoutedKind = "headers" | "x-consistent-hash" | "x-modulus-hash" | "x-federation-upstream";

/** Whether the text is a {@link RoutedKind}. */
export function isRoutedKind(kind: unknown): kind is RoutedKind {
  return (
    kind === "headers" || kind === "x-consistent-hash" || kind === "x-modulus-hash" || kind === "x-federation-upstream"
  );
}

/** The kind of object that a name belongs to. */
export type Named = "queue" | "exchange";

/** The most octets of a word: of a consumer's name in JetStream. */
export const WORD_OCTETS = 255;

const CONFORMING = /^[A-Za-z0-9_-]*$/;
const ESCAPED = /[^A-Za-z0-9_-]/gu;
const ESCAPES = /(?:=[0-9A-F]{2})+/g;

/** The exchanges that every virtual host has from the beginning (AMQP 3.1.3), but for those of the headers kind. */
export const PREDECLARED: ReadonlyMap<string, ExchangeKind> = new Map([
  ["amq.direct", "direct"],
  ["amq.fanout", "fanout"],
  ["amq.topic", "topic"],
]);

/** The word of a name; the default exchange `""` has none. {@link toName} gives the name back. */
export function toWord(what: Named, name: string): string {
  // `_` is how the default exchange is spelled.
  if (what === "exchange" && name === "_") return "=5F";
  return CONFORMING.test(name) ? name : name.replace(ESCAPED, escaped);
}

function escaped(character: string): string {
  // Half of a surrogate pair has no octets; no client can send one.
  return /\p{Cs}/u.test(character) ? "=EF=BF=BD" : escapeOctets(character, "=");
}

/** The name that a word stands for. */
export function toName(word: string): string {
  return word.includes("=") ? word.replace(ESCAPES, (run) => unescapeOctets(run, "=")) : word;
}

/** Whether a text is the word of a name: there is no other word for it. */
export function isWord(what: Named, text: string): boolean {
  return text !== "" && toWord(what, toName(text)) === text;
}

/**
 * Why a name can have no word (406), or undefined: it is empty, holds control characters or malformed text, or its word
 * is longer than `octets`.
 */
export function checkWord(what: Named, name: string, octets: number = WORD_OCTETS): Fault | undefined {
  const subject = `${what} name `;
  if (name === "") return refuse(406, subject, name, " is empty; use at least one character");
  const fault = textFault(406, subject, name);
  if (fault !== undefined) return fault;
  if (octetsOf(toWord(what, name)) <= octets) return undefined;
  const rule = `takes more than ${octets} octets, at three for each that is none of A-Z a-z 0-9 _ -`;
  return refuse(406, subject, name, ` ${rule}; use a shorter one`);
}

// HIP §4 for headers; the others are the kinds that RabbitMQ's plugins (and its own x-local-random) add.
const NO_SUBJECT = "does not route on a name, so that it has no NATS subject";
const UNTRANSLATABLE: ReadonlyMap<string, string> = new Map([
  ["headers", `${NO_SUBJECT}; use topic, with the values as words of the key`],
  ["x-jms-headers", `${NO_SUBJECT}; use topic, with the values as words of the key`],
  ["x-jms-topic", `${NO_SUBJECT}; use topic, or for JMS selectors use Qpid JMS over AMQP 1.0`],
  ["x-consistent-hash", `${NO_SUBJECT}; use direct, and put the shard into the key when publishing`],
  ["x-modulus-hash", `${NO_SUBJECT}; use direct, and put the shard into the key when publishing`],
  ["x-random", `${NO_SUBJECT}; let several consumers share one queue`],
  ["x-local-random", `${NO_SUBJECT}; let several consumers share one queue`],
  ["x-delayed-message", "holds messages back; let them expire in a queue with a dead-letter exchange"],
  ["x-recent-history", "replays messages from before a binding; declare and bind the queue first"],
  ["x-lvc", "replays messages from before a binding; declare and bind the queue first"],
  ["x-message-deduplication", "drops legal duplicates; let the consumer remember message-ids"],
  ["x-rtopic", "matches keys the other way round; use topic, with the wildcards in the binding"],
]);

/**
 * Checks the kind of an exchange.declare. Returns the kind where it is implemented; 540 naming the remedy for `headers`
 * and the kinds of known plugins; 406 in RabbitMQ 4's words for anything else. Kinds are case-sensitive. HIP §2, §4.
 * `available` lists the kinds that the 406 recommends.
 */
export function checkKind(kind: string, available: string = "direct, fanout or topic"): ExchangeKind | Fault {
  if (kind === "direct" || kind === "fanout" || kind === "topic") return kind;
  const reason = UNTRANSLATABLE.get(kind);
  const refuseKind = isRoutedKind(kind) || kind === "x-delayed-message" ? refuseWithoutProfile : refuse;
  if (reason !== undefined) return refuseKind(540, "exchange type ", kind, ` ${reason}`);
  return refuse(406, kind === "" ? "invalid exchange type " : "unknown exchange type ", kind, `; use ${available}`);
}
