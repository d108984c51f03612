/**
 * The output of commands: tables, JSON, colours where the terminal has them (NO_COLOR turns them off), and progress on
 * whatever takes longer than a second. Results go to standard output, all else to standard error.
 */
import process from "node:process";
import { styleText } from "node:util";

/** The command that users type. Without `-s` npm would add its own lines to the output. */
export const PROGRAM: string = process.env.npm_lifecycle_event === "start" ? "npm -s start --" : "amqp-gateway";

/** Control characters, line separators, and the characters that reorder text. */
const CONTROLS = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;

/** Escapes all control characters. The notation is JSON's, so a line of JSON keeps its value. */
export function escapeLine(text: string): string {
  return text.replace(CONTROLS, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Like {@link escapeLine}, but keeps tabs and line breaks. */
function escapeText(text: string): string {
  return text.replaceAll("\r\n", "\n").replace(/[^\t\n]+/g, escapeLine);
}

/** Text for standard output. On a terminal it is escaped, and styled if the terminal has colours. */
export function render(text: string, style?: Style): string {
  const safe = process.stdout.isTTY ? escapeText(text) : text;
  return style === undefined ? safe : styleText(style, safe, { stream: process.stdout, validateStream: true });
}

export function print(text: string, style?: Style): void {
  process.stdout.write(`${render(text, style)}\n`);
}

export function printError(text: string): void {
  process.stderr.write(`${escapeText(text)}\n`);
}

export function warn(text: string): void {
  printError(`warning: ${text}`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, undefined, 2));
}

type Style = "bold" | "green" | "red" | "yellow" | "dim";

/** Columns below their heads; numbers are aligned to the right. */
export function printTable(heads: readonly string[], cells: readonly (readonly (string | number)[])[]): void {
  const rows = cells.map((row) => row.map((cell) => (typeof cell === "string" ? escapeLine(cell) : cell)));
  const widths = heads.map((head, column) =>
    rows.reduce((width, row) => Math.max(width, `${row[column] ?? ""}`.length), head.length),
  );
  const isNumber = heads.map((_, column) => rows.length > 0 && rows.every((row) => typeof row[column] === "number"));
  const toLine = (row: readonly (string | number)[]): string =>
    row
      .map((cell, column) => {
        const width = widths[column] ?? 0;
        return isNumber[column] ? `${cell}`.padStart(width) : `${cell}`.padEnd(width);
      })
      .join("  ")
      .trimEnd();
  print(toLine(heads), "bold");
  for (const row of rows) print(toLine(row));
}

const PROGRESS_DELAY_MS = 1_000;
const PROGRESS_INTERVAL_MS = 200;

/** Erases the line of {@link withProgress}, so that other output can take its place. */
export function clearProgress(): void {
  if (process.stderr.isTTY) process.stderr.write("\r\x1b[K");
}

/** Shows progress once `work` has taken a second, if standard error is a terminal. */
export async function withProgress<T>(what: string, work: (told: (text: string) => void) => Promise<T>): Promise<T> {
  if (!process.stderr.isTTY) return await work(() => undefined);
  const start = Date.now();
  let text = "";
  let isShown = false;
  const timer = setInterval(() => {
    const passed = Date.now() - start;
    if (passed < PROGRESS_DELAY_MS) return;
    isShown = true;
    process.stderr.write(`\r\x1b[K${what} ${text} (${Math.round(passed / 1000)} s)`);
  }, PROGRESS_INTERVAL_MS);
  try {
    return await work((told) => {
      text = told;
    });
  } finally {
    clearInterval(timer);
    if (isShown) clearProgress();
  }
}
