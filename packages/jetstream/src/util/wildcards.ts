/**
 * How nats-server reads wildcards. It stores a publish on `orders.*` under that very subject, and takes the same text
 * for a wildcard in a purge, a rollup or a search. A stored subject is therefore no safe filter.
 */

/**
 * JSON replaces bytes that are not UTF-8 with U+FFFD, so a listed subject with that character may not be the stored
 * one.
 */
const NOT_LITERAL = /(?:^|\.)(?:\*|>?(?:\.|$))|\uFFFD/;

/** Whether each token of the subject matches only itself when it is used in a filter. */
export function isLiteralSubject(subject: string): boolean {
  return !NOT_LITERAL.test(subject);
}

/**
 * Returns a well-formed filter that covers all that a purge with this one may remove. nats-server does not validate a
 * purge's filter. It ignores the tokens behind a `>`, and can take any token that begins with `*` for a wildcard
 * (`isSubsetMatchTokenized` in sublist.go).
 */
export function purgedBy(filter: string): string {
  if (filter === "") return ">";
  const tokens = filter.split(".").map((token) => (token.startsWith("*") ? "*" : token));
  const rest = tokens.indexOf(">");
  return (rest < 0 ? tokens : tokens.slice(0, rest + 1)).join(".");
}
