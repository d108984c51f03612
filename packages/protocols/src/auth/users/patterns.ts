/**
 * Reads RabbitMQ's permission patterns. A name is one token of a NATS subject, and a wildcard matches a whole token, so
 * only patterns for every name or for a list of names can become permissions.
 */

export type NameSet = "all" | readonly string[];

/** A binding needs one NATS permission for each pair of a writable and a readable name. */
export const MAX_PATTERN_NAMES = 64;
const MAX_PATTERN_CHARS = 4_096;

const TOKEN = /\(\?:|\.[*+]|\\.|./gsu;
const LITERAL = /^(\\[^\p{L}\p{N}]|[^\\^$.*+?()[\]{}|])$/u;
const EVERY_NAME = /^\^?\.[*+]\$?$/;

/** The tokens of one alternative, without groups. */
type Branch = readonly string[];

/** The names that the pattern matches; undefined if it is invalid or subjects cannot express it. */
export function namesMatching(pattern: string): NameSet | undefined {
  // RabbitMQ reads the empty pattern as ^$.
  if (pattern === "") return [];
  if (pattern.length > MAX_PATTERN_CHARS) return undefined;
  const tokens = [...(pattern.match(TOKEN) ?? [])];
  const branches = expand(tokens);
  if (branches === undefined || tokens.length > 0) return undefined;
  const names = branches.filter((branch) => !EVERY_NAME.test(branch.join(""))).map(exactName);
  if (!names.every((name) => name !== undefined)) return undefined;
  return names.length < branches.length ? "all" : [...new Set(names)].filter((name) => name !== "");
}

/** Consumes tokens up to the end of the current group. */
function expand(tokens: string[]): readonly Branch[] | undefined {
  const finished: Branch[] = [];
  let current: readonly Branch[] = [[]];
  for (let token = tokens[0]; token !== undefined && token !== ")"; token = tokens[0]) {
    tokens.shift();
    if (token === "|") {
      finished.push(...current);
      current = [[]];
      continue;
    }
    const isGroup = token === "(" || token === "(?:";
    const endings = isGroup ? expand(tokens) : [[token]];
    if (endings === undefined || token === "*" || token === "+") return undefined;
    if (isGroup && tokens.shift() !== ")") return undefined;
    current = current.flatMap((start) => endings.map((ending) => [...start, ...ending]));
    if (finished.length + current.length > MAX_PATTERN_NAMES) return undefined;
  }
  return [...finished, ...current];
}

/** RabbitMQ does not anchor patterns: `orders` also matches `old-orders`. */
function exactName(branch: Branch): string | undefined {
  const inner = branch.slice(1, -1);
  if (branch[0] !== "^" || branch.at(-1) !== "$" || !inner.every((token) => LITERAL.test(token))) return undefined;
  return inner.map((token) => token.replace(/^\\/, "")).join("");
}
