/** Parses the JSON files that people edit: comments and trailing commas are allowed, and every value keeps its line. */
import { isDeepStrictEqual } from "node:util";
import { printParseErrorCode, visit } from "jsonc-parser";

/** The parser is recursive. */
const MAX_DEPTH = 500;

/** A parsed JSON file. */
export interface JsonFile {
  readonly value: unknown;
  /** One line for each key that is repeated with another value. The last value applies. */
  readonly duplicates: readonly string[];
  /**
   * `line 4: ` for an object or array of the file, or for one of its keys. Empty for other values and in a one-line
   * file.
   */
  at(container: unknown, key?: string): string;
  /** The digits of an integer at that key, if a JavaScript number rounds it. */
  digits(container: unknown, key: string): string | undefined;
}

interface Position {
  readonly line: number;
  readonly offset: number;
}

/**
 * Parses JSON with comments.
 * @throws SyntaxError with line, column and cause. It never quotes the text, which may contain secrets.
 */
export function parseJsonFile(text: string): JsonFile {
  const positions = new Map<unknown, Position>();
  // A file can have a million objects, so these two have entries only for those that need one.
  const keyLines = new Map<unknown, ReadonlyMap<string, number>>();
  const digits = new Map<unknown, Map<string, string>>();
  const hasLines = /[\r\n]/.test(text.trimEnd());
  const repeated: { readonly parent: object; readonly key: string; readonly earlier: unknown }[] = [];
  const top: unknown[] = [];
  const open: object[] = [];
  let key = "";
  const add = (value: unknown): void => {
    const parent = open.at(-1) ?? top;
    if (Array.isArray(parent)) parent.push(value);
    else {
      if (Object.hasOwn(parent, key)) repeated.push({ parent, key, earlier: Reflect.get(parent, key) });
      // An assignment to `__proto__` would replace the prototype.
      Object.defineProperty(parent, key, { value, enumerable: true, writable: true, configurable: true });
    }
  };
  const begin = (container: object, offset: number, line: number, column: number): void => {
    if (open.length === MAX_DEPTH) throw invalid(line, column, `more than ${MAX_DEPTH} levels of nesting`);
    add(container);
    open.push(container);
    if (hasLines) positions.set(container, { line, offset });
  };
  const json = text.replace(/^\uFEFF/, "");
  visit(
    json,
    {
      onObjectBegin: (offset, _length, line, column) => begin({}, offset, line, column),
      onArrayBegin: (offset, _length, line, column) => begin([], offset, line, column),
      onObjectEnd: () => open.pop(),
      onArrayEnd: () => open.pop(),
      onObjectProperty: (name) => {
        key = name;
      },
      onLiteralValue: (value, offset, length) => {
        add(value);
        const literal = json.slice(offset, offset + length);
        const parent = open.at(-1) ?? top;
        if (/^-?\d+$/.test(literal) && !Number.isSafeInteger(value))
          digits.getOrInsertComputed(parent, () => new Map()).set(key, literal);
        else digits.get(parent)?.delete(key);
      },
      onError: (code, _offset, _length, line, column) => {
        throw invalid(
          line,
          column,
          printParseErrorCode(code)
            .replace(/\B[A-Z]/g, " $&")
            .toLowerCase(),
        );
      },
    },
    { allowTrailingComma: true },
  );
  const at: JsonFile["at"] = (container, name) => {
    const position = positions.get(container);
    if (position === undefined) return "";
    if (name === undefined) return `line ${position.line + 1}: `;
    const lines = keyLines.getOrInsertComputed(container, () => readKeyLines(json.slice(position.offset)));
    return `line ${position.line + (lines.get(name) ?? 0) + 1}: `;
  };
  const duplicates = repeated
    .filter((each) => !isDeepStrictEqual(each.earlier, Reflect.get(each.parent, each.key)))
    .map((each) => `${at(each.parent, each.key)}${each.key} replaces an earlier value of the same key`);
  return { value: top[0], duplicates, at, digits: (container, name) => digits.get(container)?.get(name) };
}

/** Like {@link parseJsonFile}, but returns only the value. Plain JSON takes a fraction of the time. */
export function parseJsonValue(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text);
    if (!isDeeperThan(value, MAX_DEPTH)) return value;
  } catch {
    // The other parser accepts comments, and locates the error.
  }
  return parseJsonFile(text).value;
}

function isDeeperThan(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (levels === 0) return true;
  if (Array.isArray(value)) return value.some((each) => isDeeperThan(each, levels - 1));
  for (const key in value) if (isDeeperThan((value as Record<string, unknown>)[key], levels - 1)) return true;
  return false;
}

/** Finds the line of each key of the object with which the text begins. The first line is 0. */
function readKeyLines(text: string): ReadonlyMap<string, number> {
  const lines = new Map<string, number>();
  visit(
    text,
    {
      onObjectProperty: (name, _offset, _length, line, _column, path) => {
        if (path().length === 0) lines.set(name, line);
      },
    },
    { allowTrailingComma: true },
  );
  return lines;
}

function invalid(line: number, column: number, cause: string): SyntaxError {
  return new SyntaxError(`invalid JSON at line ${line + 1}, column ${column + 1}: ${cause}`);
}
