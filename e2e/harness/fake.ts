// Typed fakes. The compiler checks the members that a test gives, and a proxy reports the reads of all others.
// Mistakes are recorded, not thrown, so that the product cannot catch them: each-file.ts fails the test afterwards.

/**
 * Any subset of `T`, at every depth and in the results of its functions. `undefined` declares an optional member
 * absent.
 */
export type Parts<T> = unknown extends T
  ? T
  : T extends string | number | bigint | boolean | symbol | null | undefined | Uint8Array | Date
    ? T
    : T extends (...given: infer Given) => infer Result
      ? (...given: Given) => ResultParts<Result>
      : T extends Promise<infer Value>
        ? Promise<ResultParts<Value>>
        : T extends readonly (infer Item)[]
          ? readonly Parts<Item>[]
          : { readonly [Name in keyof T]?: Parts<T[Name]> | (undefined extends T[Name] ? undefined : never) };

// biome-ignore lint/suspicious/noConfusingVoidType: a function without a result may return anything
type ResultParts<T> = [T] extends [void] ? unknown : Parts<T>;

const LOG_METHOD = /\.(debug|info|warn|error)$/;
/** The product often logs only an error's message. These are V8's messages for a `TypeError`. */
const TYPE_ERROR = /\bTypeError\b|Cannot (read|set) propert|Cannot destructure|is not (a function|(async )?iterable)/;
/** `await` and `JSON.stringify` look for these members on any object. */
const PROBED = new Set(["then", "toJSON"]);
/** Matchers, printers and the product's two type guards probe any value too. */
const PROBERS = /node_modules.(@vitest|vitest|chai)\b|node:internal.util|at (isRefusal|isFault) /;

const guards = new WeakMap<object, object>();
const mistakes = new Map<string, Error>();

/**
 * Returns a `T` that has only these parts. Later changes of `parts` show through, and instances of classes stay as they
 * are.
 */
export function fake<T>(parts: NoInfer<Parts<T>>): T {
  return guard(parts, "fake") as T;
}

/**
 * Exempts a value from the check of reads: a dictionary, a result of the product, or bulk data that a proxy would slow
 * down.
 */
export function real<T extends object>(value: T): T {
  guards.set(value, value);
  return value;
}

/** Records a mistake if a log line contains a `TypeError`. The log of a fake calls this by itself. */
export function checkLogged(...line: unknown[]): void {
  const values = line.flatMap((part) => (isPlain(part) ? Object.values(part) : [part]));
  const cause = values.find(isTypeError);
  if (cause !== undefined) record(new Error(`A TypeError was logged: ${cause}`, { cause }));
}

/** A log that prints nothing, and fails the test on a `TypeError`. */
export const quietLog = { debug: checkLogged, info: checkLogged, warn: checkLogged, error: checkLogged };

/** Throws the mistakes that were recorded since the last call. */
export function checkFakes(): void {
  const errors = [...mistakes.values()];
  mistakes.clear();
  if (errors.length > 0) throw new AggregateError(errors, errors.map(({ message }) => message).join("\n"));
}

function record(mistake: Error): void {
  mistakes.set(mistake.message, mistake);
}

function isTypeError(value: unknown): boolean {
  return (typeof value === "string" || value instanceof Error) && TYPE_ERROR.test(String(value));
}

function isPlain(value: unknown): value is object {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/** Each object has one proxy, so that the product can compare fakes and use them as keys. */
function guard(value: unknown, path: string): unknown {
  if (!(isPlain(value) || Array.isArray(value) || typeof value === "function" || value instanceof Promise))
    return value;
  const known = guards.get(value);
  if (known !== undefined) return known;
  // A proxy must return the members of a frozen object unchanged, so it wraps a copy.
  const target = Object.isFrozen(value) ? Object.assign(Array.isArray(value) ? [] : {}, value) : value;
  const guarded =
    value instanceof Promise ? value.then((result) => guard(result, path)) : new Proxy(target, traps(path));
  guards.set(value, guarded).set(guarded, guarded);
  return guarded;
}

function traps(path: string): ProxyHandler<object> {
  return {
    get: function get(target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof name === "symbol" || typeof target === "function") return member;
      if (Object.hasOwn(target, name)) return guard(member, `${path}.${name}`);
      if (name in target || Array.isArray(target) || PROBED.has(name)) return member;
      const mistake = new Error(`${path}.${name} was read, but is neither given nor declared absent`);
      Error.captureStackTrace(mistake, get);
      const reader = mistake.stack?.split("\n").find((frame) => /:\d+:\d+/.test(frame)) ?? "";
      if (!PROBERS.test(reader)) record(mistake);
      return undefined;
    },
    apply(target: (...given: unknown[]) => unknown, self, given) {
      if (LOG_METHOD.test(path)) checkLogged(...given);
      // A fake may return what the product has passed to it.
      for (const each of given) if ((isPlain(each) || Array.isArray(each)) && !guards.has(each)) real(each);
      return guard(target.apply(self, given), `${path}()`);
    },
  };
}
