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
  /** `line 4: ` for an object or array of the file, or for one of its keys. Empty for other values and in a one-line file. */
  at(container: unknown, key?: string): string;
  /** The digits of an integer at that key, if a JavaScript number rounds it. */
  digits(container: unknown, key: string): string | undefined;
}

interface Position {
  readonly line: number;
  readonly keys: Map<string, number>;
  readonly digits: Map<string, string>;
}

/**
 * Parses JSON with comments.
 * @throws SyntaxError with line, column and cause. It never quotes the text, which may contain secrets.
 */
export function parseJsonFile(text: string): JsonFile {
  const positions = new Map<unknown, Position>();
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
  const begin = (container: object, line: number, column: number): void => {
    if (open.length === MAX_DEPTH) throw invalid(line, column, `more than ${MAX_DEPTH} levels of nesting`);
    add(container);
    open.push(container);
    positions.set(container, { line, keys: new Map(), digits: new Map() });
  };
  const json = text.replace(/^\uFEFF/, "");
  visit(
    json,
    {
      onObjectBegin: (_offset, _length, line, column) => begin({}, line, column),
      onArrayBegin: (_offset, _length, line, column) => begin([], line, column),
      onObjectEnd: () => open.pop(),
      onArrayEnd: () => open.pop(),
      onObjectProperty: (name, _offset, _length, line) => {
        key = name;
        positions.get(open.at(-1))?.keys.set(name, line);
      },
      onLiteralValue: (value, offset, length) => {
        add(value);
        const literal = json.slice(offset, offset + length);
        const { digits } = positions.get(open.at(-1)) ?? {};
        if (/^-?\d+$/.test(literal) && !Number.isSafeInteger(value)) digits?.set(key, literal);
        else digits?.delete(key);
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
  const hasLines = /[\r\n]/.test(text.trimEnd());
  const at: JsonFile["at"] = (container, name) => {
    const position = positions.get(container);
    if (position === undefined || !hasLines) return "";
    return `line ${((name === undefined ? undefined : position.keys.get(name)) ?? position.line) + 1}: `;
  };
  const duplicates = repeated
    .filter((each) => !isDeepStrictEqual(each.earlier, Reflect.get(each.parent, each.key)))
    .map((each) => `${at(each.parent, each.key)}${each.key} replaces an earlier value of the same key`);
  return { value: top[0], duplicates, at, digits: (container, name) => positions.get(container)?.digits.get(name) };
}

function invalid(line: number, column: number, cause: string): SyntaxError {
  return new SyntaxError(`invalid JSON at line ${line + 1}, column ${column + 1}: ${cause}`);
}
