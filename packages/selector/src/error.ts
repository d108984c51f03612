/**
 * The errors of this package: a text that is not valid in its dialect, and a rule that fails for a message. Their
 * messages are meant for clients.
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

/**
 * A rule of Azure Service Bus has failed for a message: operands of the wrong types, a division by zero or an overflow.
 */
export class EvaluationError extends Error {
  override readonly name: string = "EvaluationError";
}

/** Truncates the text, and escapes characters that would break a log line or a UTF-8 encoder. */
function printable(found: string): string {
  const points = Array.from(found.slice(0, 2 * MAX_QUOTED_CHARS));
  const shown = found.length > MAX_QUOTED_CHARS ? `${points.slice(0, MAX_QUOTED_CHARS).join("")}…` : found;
  return shown.replace(/[\p{C}\u2028\u2029]/gu, (point) => `\\u{${point.codePointAt(0)?.toString(16)}}`);
}
