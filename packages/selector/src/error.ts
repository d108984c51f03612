/**
 * The only error that this package throws: the text is not a valid selector, filter or action of its dialect. Its message is
 * meant for the client that sent the text.
 */

// How much of the client's text a message quotes.
const MAX_QUOTED_CHARS = 40;

/** Names the place, what was expected there, what was found, and what to write instead. */
export class SelectorError extends Error {
  override readonly name: string = "SelectorError";
  /** Where in the text, counted in UTF-16 code units from 0, as JavaScript counts. */
  readonly position: number;
  /** The expected token. */
  readonly expected: string;
  /** How to correct the text. */
  readonly remedy: string;

  constructor(position: number, expected: string, found: string, remedy: string) {
    super(`expected ${expected} at position ${position}, found ${printable(found)}; ${remedy}`);
    this.position = position;
    this.expected = expected;
    this.remedy = remedy;
  }
}

/** Truncates the text, and escapes characters that would break a log line or a UTF-8 encoder. */
function printable(found: string): string {
  const points = Array.from(found.slice(0, 2 * MAX_QUOTED_CHARS));
  const shown = found.length > MAX_QUOTED_CHARS ? `${points.slice(0, MAX_QUOTED_CHARS).join("")}…` : found;
  return shown.replace(/[\p{C}\u2028\u2029]/gu, (point) => `\\u{${point.codePointAt(0)?.toString(16)}}`);
}
