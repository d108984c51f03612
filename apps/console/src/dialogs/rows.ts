/**
 * Converts between an object and the rows in which a form edits it. A row that the user leaves alone keeps its exact
 * value.
 */
import type { Key, ValueType } from "./keys.ts";

export interface Row {
  readonly name: string;
  readonly type: ValueType;
  readonly text: string;
  /** The value before any edit of the text or the type. */
  readonly original?: unknown;
  /** Set for an offered key. Its text is a name or a setting, and is trimmed. */
  readonly known?: Key | undefined;
  readonly hasTypedName?: true;
}

const TYPES: Readonly<Record<string, ValueType>> = { string: "text", number: "number", boolean: "boolean" };
const STRINGS_AND_NUMBERS = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

export function toRows(object: object): Row[] {
  return Object.entries(object).map(([name, original]) => {
    const type = TYPES[typeof original] ?? "JSON";
    return { name, type, text: type === "text" ? original : JSON.stringify(original), original };
  });
}

/** @throws Error that names the row */
export function fromRows(rows: readonly Row[]): Record<string, unknown> {
  const values = new Map<string, unknown>();
  for (const row of rows) {
    const name = row.hasTypedName ? row.name.trim() : row.name;
    if (values.has(name)) throw new Error(`${name} is given twice: remove one.`);
    values.set(name, row.original === undefined ? toValue(row) : row.original);
  }
  return Object.fromEntries(values);
}

/** @throws Error that names the field */
export function toNumber(name: string, typed: string): number {
  const text = typed.trim();
  // Many countries write thousands with a point.
  if (/^[+-]?[1-9]\d{0,2}([.,]\d{3})+$/.test(text)) {
    const decimal = /^[^.,]+\.\d+$/.test(text) ? `, or ${text}0 for a decimal` : "";
    throw new Error(
      `${name} must be a number, and ${text} is ambiguous: write ${text.replace(/[.,]/g, "")}${decimal}.`,
    );
  }
  if (text !== "" && Number.isFinite(Number(text))) return Number(text);
  throw new Error(`${name} must be a number.`);
}

function toValue({ name, type, text, known }: Row): unknown {
  if (type === "text") return known ? text.trim() : text;
  if (type === "time") return new Date(text).toUTCString();
  const rounded = text
    .match(STRINGS_AND_NUMBERS)
    ?.find((token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)));
  if (rounded !== undefined)
    throw new Error(`${rounded} in ${name} would be rounded: enter it as text, or use a smaller number.`);
  if (type === "number") return toNumber(name, text);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`${name} is not valid JSON: ${(error as Error).message}`);
  }
}
