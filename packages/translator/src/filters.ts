/**
 * Translates a binding into the filter subjects that match exactly its messages: the table of HIP §2.1. A binding
 * without an exact filter is refused with 540, never approximated: a wrong delivery is worse than a refusal.
 */
import { type Fault, isFault, refuse, refuseWithoutProfile } from "./fault.ts";
import { type ExchangeKind, isRoutedKind } from "./names.ts";
import { lengthFault, ROOT, toPrefix, toWords } from "./subjects.ts";
import { encodingFault, escapeWord } from "./words.ts";

const FAULT_PREFIX = "binding key ";

/**
 * The filters of one binding, sorted, none repeated, none a subset of another: one or two. Their union matches
 * {@link toSubject} of a published key exactly where {@link keyMatches} matches the key. Returns 540 where no filter
 * can do that, with the remedy. A fanout ignores the key. HIP §2.1, §4.
 */
export function toFilters(
  kind: ExchangeKind,
  exchange: string,
  bindingKey: string,
  root: string = ROOT,
): readonly string[] | Fault {
  const prefix = toPrefix(exchange, root);
  if (isFault(prefix)) return prefix;
  if (isRoutedKind(kind))
    return refuse(540, "exchange type ", kind, " has no NATS filters; bind a queue and read that");
  if (kind === "fanout") return withRest(prefix);
  if (bindingKey === "") return [prefix];
  const fault = encodingFault(540, FAULT_PREFIX, bindingKey) ?? lengthFault(540, FAULT_PREFIX, bindingKey);
  if (fault !== undefined) return fault;
  return kind === "direct" ? [`${prefix}.${toWords(bindingKey)}`] : topicFilters(prefix, bindingKey);
}

/**
 * The filter of a queue's implicit binding to the default exchange under its own name, derived, never stored (HIP §2).
 */
export function implicitFilter(queue: string, root: string = ROOT): string {
  return `${root}._.${toWords(queue)}`;
}

/**
 * Translates a topic binding's key into NATS filters.
 * Only a whole word is a wildcard; any other `*` or `#` is an ordinary character, as in RabbitMQ.
 */
function topicFilters(prefix: string, bindingKey: string): readonly string[] | Fault {
  const words = bindingKey.split(".");
  const isOpen = words.at(-1) === "#";
  const fixed = isOpen ? words.slice(0, -1) : words;
  if (fixed.includes("#")) {
    const rule = " has # before its end, and NATS matches a rest-wildcard only in last position";
    return refuseWithoutProfile(540, FAULT_PREFIX, bindingKey, `${rule}; bind a key of * for each depth`);
  }
  const filter = [prefix, ...fixed.map((word) => (word === "*" ? word : escapeWord(word)))].join(".");
  return isOpen ? withRest(filter) : [filter];
}

/** `#` matches zero words too and `>` does not: the bare prefix and the `>` form together are `#` (HIP §2.1). */
function withRest(prefix: string): readonly string[] {
  return [prefix, `${prefix}.>`];
}
