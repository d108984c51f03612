/**
 * Matches names against a permission's regular expression as RabbitMQ's PCRE does: unanchored, on the bytes of UTF-8.
 * Answers are cached, and a pattern that can backtrack runs under a time limit.
 */
import { compilePattern, firstMatch, PatternTooSlow } from "@amqp/core";
import { Cache } from "@amqp/util";

const MAX_PATTERN_CHARS = 65_536;
const MAX_CACHED_NAMES = 1_024;
/** After a timeout the pattern matches no new name for this long, so that one user cannot occupy the process. */
const SUSPENSION_MS = 2_000;
/** The longest name and routing key of AMQP 0-9-1. */
const MAX_NAME_BYTES = 255;

const POSIX_CLASSES: Readonly<Record<string, string>> = {
  alnum: "A-Za-z0-9",
  alpha: "A-Za-z",
  ascii: "\\x00-\\x7f",
  blank: " \\t",
  cntrl: "\\x00-\\x1f\\x7f",
  digit: "0-9",
  graph: "!-~",
  lower: "a-z",
  print: " -~",
  punct: "!-/:-@\\[-`{-~",
  space: " \\t-\\r",
  upper: "A-Z",
  word: "\\w",
  xdigit: "0-9A-Fa-f",
};
const END = "(?=\\n?$)";
/** The tokens that JavaScript lacks or reads differently. */
const TRANSLATIONS: ReadonlyMap<string, string> = new Map([
  [".", "[^\\n]"],
  ["$", END],
  ["\\A", "^"],
  ["\\Z", END],
  ["\\z", "$"],
  ["\\h", "[ \\t\\xa0]"],
  ["(?P<", "(?<"],
]);
/** An unclosed class or comment takes the rest of the pattern, so that the search never backtracks. */
const TOKEN = /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\(\?#[^)]*\)?|\(\?P<|\(\?|./gs;
/** Escapes that mean something else in PCRE than in JavaScript. */
const FOREIGN_ESCAPE = /^\\[aCegiIjJlLmMNoOquUvVXyY]/;

export function escapePattern(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|/-]/g, "\\$&");
}

export class Matcher {
  readonly #expression: RegExp;
  readonly #isSimple: boolean;
  readonly #answers: Cache<boolean> = new Cache(MAX_CACHED_NAMES);
  #suspendedUntil = 0;

  private constructor(expression: RegExp, isSimple: boolean) {
    this.#expression = expression;
    this.#isSimple = isSimple;
  }

  /**
   * Compiles a permission's pattern.
   * Undefined if the pattern is invalid, or uses PCRE syntax that JavaScript cannot express. The empty pattern is `^$`.
   */
  static of(pattern: string): Matcher | undefined {
    if (pattern.length > MAX_PATTERN_CHARS || /(?<!\\)(?:\\\\)*\\x\{/.test(pattern)) return undefined;
    const tokens = toBytes(pattern || "^$").match(TOKEN) ?? [];
    const translated = tokens.map(translate);
    const expression = translated.includes(undefined) ? undefined : compilePattern(translated.join(""));
    return expression && new Matcher(expression, isSimple(tokens));
  }

  /** Tests a name against the pattern. False also if the match takes too long, as in RabbitMQ. */
  matches(name: string): boolean {
    const known = this.#answers.get(name);
    if (known !== undefined) return known;
    const bytes = toBytes(name);
    const isQuick = this.#isSimple && bytes.length <= MAX_NAME_BYTES;
    const answer = isQuick ? this.#expression.test(bytes) : this.#matchInTime(bytes);
    if (answer === undefined) return false;
    if (bytes.length <= MAX_NAME_BYTES) this.#answers.set(name, answer);
    return answer;
  }

  #matchInTime(bytes: string): boolean | undefined {
    if (performance.now() < this.#suspendedUntil) return undefined;
    try {
      return firstMatch([this.#expression], bytes) === 0;
    } catch (error) {
      if (!(error instanceof PatternTooSlow)) throw error;
      this.#suspendedUntil = performance.now() + SUSPENSION_MS;
      return false;
    }
  }
}

/** One character for each byte. */
function toBytes(text: string): string {
  return Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString("latin1");
}

function translate(token: string): string | undefined {
  if (token.startsWith("\\Q")) return escapePattern(token.slice(2).replace(/\\E$/, ""));
  if (token.startsWith("(?#")) return token.endsWith(")") ? "" : undefined;
  if (!token.startsWith("[")) return FOREIGN_ESCAPE.test(token) ? undefined : (TRANSLATIONS.get(token) ?? token);
  const members = token.replace(/^(\[\^?)\]/, "$1\\]").match(/\[:\^?\w+:\]|\\.|./gs) ?? [];
  const parts = members.map((member) => {
    if (member.startsWith("[:")) return POSIX_CLASSES[member.slice(2, -2)];
    return FOREIGN_ESCAPE.test(member) ? undefined : member;
  });
  return parts.includes(undefined) ? undefined : parts.join("");
}

/**
 * Whether a name of AMQP's length is matched in milliseconds at worst: no repeated group, no back reference, and few
 * ways to backtrack. The time limit costs more than a publish, so such a pattern runs without it.
 */
function isSimple(tokens: readonly string[]): boolean {
  const MAX_STEPS = 2 ** 25;
  /** For each open group: the steps of its finished alternatives, and of the current one. */
  const groups = [{ finished: 0, current: 1 }];
  for (const [at, token] of tokens.entries()) {
    const group = groups.at(-1) ?? { finished: 0, current: 1 };
    const isRepetition = token === "*" || token === "+" || token === "{";
    if (/^\\[1-9k]/.test(token) || (isRepetition && tokens[at - 1] === ")")) return false;
    if (isRepetition) group.current *= MAX_NAME_BYTES;
    else if (token === "?") group.current *= 2;
    else if (token === "|") Object.assign(group, { finished: group.finished + group.current, current: 1 });
    else if (token.startsWith("(") && !token.startsWith("(?#")) groups.push({ finished: 0, current: 1 });
    else if (token === ")" && groups.length > 1) {
      groups.pop();
      (groups.at(-1) ?? group).current *= group.finished + group.current;
    }
  }
  const [{ finished, current } = { finished: 0, current: 1 }] = groups;
  // An unanchored pattern is tried at every position.
  return (finished + current) * MAX_NAME_BYTES <= MAX_STEPS;
}
