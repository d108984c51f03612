/** Splits a text into tokens by the rules of a dialect. All handling of quotes, numbers and characters is here. */
import type { Dialect } from "./dialects.ts";
import { SelectorError } from "./error.ts";

/** The longest accepted text. The cost per message grows with its length. */
export const LENGTH_MAX = 4096;

/** `text` is the token as it was written, `value` what a literal or a name stands for. */
export interface TextToken {
  readonly kind: "word" | "name" | "string" | "parameter" | "symbol" | "end";
  readonly position: number;
  readonly text: string;
  readonly value: string;
}

export interface NumberToken {
  readonly kind: "number";
  readonly position: number;
  readonly text: string;
  readonly value: bigint | number;
}

export type Token = TextToken | NumberToken;

const SPACE = /\s+/y;
const BINARY = /0x(?:[\dA-Fa-f]{2})+/y;
const PARAMETER = /@[\p{L}_][\p{L}\p{Nd}_]*/uy;
const SYMBOL = /<>|!=|<=|>=|[=<>+\-*/%(),.;]/y;

// Operators of other languages and comment marks, each with its remedy: "SQL comments are not supported" (Jakarta
// 3.8.1.3).
const MISTAKEN: ReadonlyMap<string, string> = new Map([
  ["==", "write = to compare"],
  ["&&", "write AND"],
  ["||", "write OR"],
  ["--", "leave comments out, and put a space between two signs"],
  ["/*", "leave comments out"],
  ["!", "write NOT before a condition, and <> between values"],
]);

/** The tokens of the text, the last one of the kind `end`. Throws {@link SelectorError}. */
export function tokenize(text: string, dialect: Dialect): readonly Token[] {
  if (text.length > LENGTH_MAX) {
    throw new SelectorError(LENGTH_MAX, "the end", `${text.length - LENGTH_MAX} characters more`, "say it shorter");
  }
  const tokens: Token[] = [];
  let position = 0;
  while (position < text.length) {
    const space = at(SPACE, text, position);
    const token = space === undefined ? read(text, position, dialect) : undefined;
    if (token !== undefined) tokens.push(token);
    position += (space ?? token?.text ?? "").length;
  }
  tokens.push({ kind: "end", text: "the end", value: "", position });
  return tokens;
}

function read(text: string, position: number, dialect: Dialect): Token {
  const first = text.charAt(position);
  if (first === "'" || (first === '"' && dialect.amqpLiterals)) return delimited("string", text, position, first);
  const binary = dialect.amqpLiterals ? at(BINARY, text, position) : undefined;
  if (binary !== undefined)
    return { kind: "string", text: binary, value: `0x${binary.slice(2).toUpperCase()}`, position };
  const closing = dialect.delimiters.get(first);
  if (closing !== undefined) return delimited("name", text, position, closing);
  const word = at(dialect.name, text, position);
  if (word !== undefined) return { kind: "word", text: word, value: word, position };
  for (const [literal, toValue] of dialect.numbers) {
    const number = at(literal, text, position);
    if (number !== undefined) return { kind: "number", text: number, value: toValue(number), position };
  }
  for (const [mistaken, remedy] of MISTAKEN) {
    if (text.startsWith(mistaken, position) && !text.startsWith("!=", position)) {
      throw new SelectorError(position, "an operator of SQL", mistaken, remedy);
    }
  }
  const symbol = at(SYMBOL, text, position);
  if (symbol !== undefined) return { kind: "symbol", text: symbol, value: symbol, position };
  const parameter = dialect.parameters ? at(PARAMETER, text, position) : undefined;
  if (parameter !== undefined) return { kind: "parameter", text: parameter, value: parameter, position };
  const found = String.fromCodePoint(text.codePointAt(position) ?? 0);
  const remedy = "put text in single quotes, and a name that holds more than letters and digits in double quotes";
  throw new SelectorError(position, "a name, a literal or an operator", found, remedy);
}

/** Reads the text between two delimiters. A doubled closing delimiter is part of the value. */
function delimited(kind: "string" | "name", text: string, position: number, closing: string): Token {
  let end = text.indexOf(closing, position + 1);
  while (end >= 0 && text.charAt(end + 1) === closing) end = text.indexOf(closing, end + 2);
  if (end < 0) {
    const remedy = `close what begins at position ${position}, and write ${closing} twice where it is part of the ${kind}`;
    throw new SelectorError(text.length, closing, "the end", remedy);
  }
  const value = text.slice(position + 1, end).replaceAll(closing + closing, closing);
  return { kind, text: text.slice(position, end + 1), value, position };
}

function at(pattern: RegExp, text: string, position: number): string | undefined {
  pattern.lastIndex = position;
  return pattern.exec(text)?.[0];
}
