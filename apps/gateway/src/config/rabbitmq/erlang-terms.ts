/** Parses the Erlang terms in RabbitMQ's configuration. They can hold secrets, so an error names only the line. */
import { BadSetting } from "../sources/gather.ts";

/** Atoms, numbers, strings and binaries are all texts. */
export type Term = string | readonly Term[] | { readonly tuple: readonly Term[] } | ReadonlyMap<Term, Term>;

/**
 * Stands for a term that no setting can use, such as a binary of bytes, a function, or an expression that RabbitMQ
 * would evaluate.
 */
export const OPAQUE: Term = { tuple: [] };

const MAX_DEPTH = 32;
const MAX_TERMS = 20_000;
const BLANKS = /(?:\s|%[^\r\n]*)*/y;
const STRING = /"(?:[^"\\]|\\[\s\S])*"/y;
const QUOTED_ATOM = /'(?:[^'\\]|\\[\s\S])*'/y;
const ATOM = /[a-z][\w@]*/iy;
const NUMBER = /[-+]?\d[\d_]*(?:#\w+|\.\d+(?:e[-+]?\d+)?)?/iy;
const CHARACTER = /\$\\?./y;
const FUNCTION_NAME = /fun\s+[\w']+\s*:\s*[\w']+\s*\/\s*\d+/y;
const BLOCK_START = /(?:fun(?=\s*\()|case|if|begin|try|receive)\b/y;
const CALL_START = /(?:\w+:)?\w*\(/y;
const OPERATOR = /\+\+|[-+*/]|div\b/y;
const ESCAPES: Readonly<Record<string, string>> = {
  b: "\b",
  d: "\x7f",
  e: "\x1b",
  f: "\f",
  n: "\n",
  r: "\r",
  s: " ",
  t: "\t",
  v: "\v",
};

/** Parses one term, whose full stop may be absent. A text without a term is an empty list. @throws SyntaxError */
export function parseTerm(source: string): Term {
  return new Parser(source).parse();
}

export function tupleOf(term: Term): readonly Term[] | undefined {
  return typeof term === "object" && "tuple" in term ? term.tuple : undefined;
}

export function pairOf(term: Term): readonly [string, Term] | undefined {
  const [name, value, third] = tupleOf(term) ?? [];
  return typeof name === "string" && value !== undefined && third === undefined ? [name, value] : undefined;
}

/** Returns the `{name, value}` pairs of a list or a map. `what` names it in the error. @throws BadSetting */
export function pairsOf(list: Term, what: string): readonly (readonly [name: string, value: Term])[] {
  const pairs = itemsOf(list)?.map(pairOf);
  if (pairs?.every((pair) => pair !== undefined)) return pairs;
  throw new BadSetting(`${what} is not a list of pairs: write [{name, value}]`);
}

/** Returns the items of a list, or the entries of a map as pairs. */
export function itemsOf(term: Term): readonly Term[] | undefined {
  if (term instanceof Map) return [...term].map((tuple) => ({ tuple }));
  return Array.isArray(term) ? term : undefined;
}

export function isTexts(term: Term): term is readonly string[] {
  return Array.isArray(term) && term.every((each) => typeof each === "string");
}

class Parser {
  readonly #source: string;
  #at = 0;
  #terms = 0;

  constructor(source: string) {
    this.#source = source;
  }

  parse(): Term {
    if (this.#isAtEnd()) return [];
    const term = this.#term(0);
    this.#skip(".");
    if (!this.#isAtEnd()) throw this.#error("text after the final term");
    return term;
  }

  #term(depth: number): Term {
    let term = this.#operand(depth);
    while (this.#match(OPERATOR)) {
      this.#operand(depth);
      term = OPAQUE;
    }
    return term;
  }

  #operand(depth: number): Term {
    if (depth > MAX_DEPTH) throw this.#error(`more than ${MAX_DEPTH} nested terms`);
    if (++this.#terms > MAX_TERMS) throw this.#error(`more than ${MAX_TERMS} terms`);
    const inner = (): Term => this.#term(depth + 1);
    if (this.#skip("[")) return this.#items("]", inner);
    if (this.#skip("{")) return { tuple: this.#items("}", inner) };
    if (this.#skip("#{")) return new Map(this.#items("}", () => this.#association(inner)));
    if (this.#skip("<<")) return joined(this.#items(">>", () => this.#segment()));
    if (this.#match(CHARACTER) || this.#match(FUNCTION_NAME) || this.#skipBlock()) return OPAQUE;
    if (this.#match(CALL_START)) {
      this.#items(")", inner);
      return OPAQUE;
    }
    const term = this.#string() ?? this.#quoted(QUOTED_ATOM) ?? this.#number() ?? this.#match(ATOM);
    if (term === undefined) throw this.#missingTerm();
    return term;
  }

  /** Skips code such as `fun(X) -> X end`, if that comes next. */
  #skipBlock(): boolean {
    if (!this.#match(BLOCK_START)) return false;
    let open = 1;
    while (open > 0) {
      if (this.#match(BLOCK_START)) open++;
      else if (this.#match(/end\b/y)) open--;
      else if (![STRING, QUOTED_ATOM, CHARACTER, /\w+|[^"']/y].some((token) => this.#match(token)))
        throw this.#missingTerm();
    }
    return true;
  }

  #items<T>(end: string, item: () => T): T[] {
    const found: T[] = [];
    // Erlang refuses a comma before the end, but RabbitMQ's TLS guide has one.
    while (!this.#skip(end)) {
      found.push(item());
      if (this.#skip(end)) break;
      this.#expect(",");
    }
    return found;
  }

  #association(term: () => Term): [Term, Term] {
    const key = term();
    this.#expect("=>");
    return [key, term()];
  }

  #segment(): Term {
    const text = this.#string();
    if (text === undefined && this.#number() === undefined) throw this.#missingTerm();
    const size = this.#skip(":") ? this.#number() : undefined;
    const type = this.#skip("/") ? this.#match(/[\w-]+/y) : "utf8";
    return text !== undefined && size === undefined && type === "utf8" ? text : OPAQUE;
  }

  /** Adjacent strings are one string. */
  #string(): Term | undefined {
    const parts: Term[] = [];
    for (let part = this.#quoted(STRING); part !== undefined; part = this.#quoted(STRING)) parts.push(part);
    return parts.length === 0 ? undefined : joined(parts);
  }

  #quoted(pattern: RegExp): Term | undefined {
    let hasCharacterCode = false;
    const text = this.#match(pattern)
      ?.slice(1, -1)
      .replace(/\\(.)/gs, (_, escaped: string) => {
        hasCharacterCode ||= /[0-7x^]/.test(escaped);
        return ESCAPES[escaped] ?? escaped;
      });
    return hasCharacterCode ? OPAQUE : text;
  }

  #number(): string | undefined {
    const [first, digits] = this.#match(NUMBER)?.replaceAll("_", "").split("#") ?? [];
    return digits === undefined ? first : String(Number.parseInt(digits, Number(first)));
  }

  #match(pattern: RegExp): string | undefined {
    this.#skipBlanks();
    pattern.lastIndex = this.#at;
    const text = pattern.exec(this.#source)?.[0];
    this.#at += text?.length ?? 0;
    return text;
  }

  #skip(text: string): boolean {
    this.#skipBlanks();
    const isNext = this.#source.startsWith(text, this.#at);
    if (isNext) this.#at += text.length;
    return isNext;
  }

  #expect(text: string): void {
    if (!this.#skip(text)) throw this.#error("invalid term");
  }

  #skipBlanks(): void {
    BLANKS.lastIndex = this.#at;
    BLANKS.test(this.#source);
    this.#at = BLANKS.lastIndex;
  }

  #isAtEnd(): boolean {
    this.#skipBlanks();
    return this.#at === this.#source.length;
  }

  #missingTerm(): SyntaxError {
    return this.#error(/["']/.test(this.#source.charAt(this.#at)) ? "unclosed string" : "invalid term");
  }

  #error(fault: string): SyntaxError {
    return new SyntaxError(`${fault} at line ${this.#source.slice(0, this.#at).split(/\r\n?|\n/).length}`);
  }
}

function joined(parts: readonly Term[]): Term {
  return isTexts(parts) ? parts.join("") : OPAQUE;
}
