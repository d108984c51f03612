/**
 * Compiles an expression once into a function that runs for every message and returns a value, or `undefined` for SQL's
 * unknown. Nothing here throws: the parser has refused every expression that cannot be evaluated.
 */
import type { Dialect } from "./dialects.ts";
import type { Expression, Property, Scope, Statement } from "./expression.ts";
import { type Pattern, toPattern } from "./like.ts";
import { compare, compute, convert, join, negate } from "./values.ts";

/** A message's property: `undefined` where it has none of that name, `null` where its value is null. */
export type Lookup = (name: string, scope: Scope) => unknown;

/**
 * An action's change to one property: `value` is the new one, `null` for NULL, `undefined` where it is removed. The
 * name is as the action writes it; the message may have the property in another case.
 */
export interface Change {
  readonly scope: Scope;
  readonly name: string;
  readonly value: unknown;
}

type Evaluate = (lookup: Lookup) => unknown;

export function compile(expression: Expression, dialect: Dialect): Evaluate {
  const sub = (part: Expression): Evaluate => compile(part, dialect);
  switch (expression.kind) {
    case "literal": {
      const { value } = expression;
      return () => value;
    }
    case "property": {
      const name = keyOf(expression, dialect);
      return (lookup) => lookup(name, expression.scope) ?? undefined;
    }
    case "named": {
      const name = sub(expression.name);
      return (lookup) => {
        const called = name(lookup);
        return typeof called === "string" ? (lookup(called.toLowerCase(), "user") ?? undefined) : undefined;
      };
    }
    case "newid":
      return () => crypto.randomUUID();
    case "arithmetic": {
      const first = sub(expression.first);
      const steps = expression.steps.map(([operator, operand]) => ({ operator, operand: sub(operand) }));
      return (lookup) => {
        let value = first(lookup);
        for (const { operator, operand } of steps) value = compute(operator, value, operand(lookup), dialect);
        return value;
      };
    }
    case "comparison": {
      const { operator } = expression;
      const [left, right] = [sub(expression.left), sub(expression.right)];
      return (lookup) => compare(operator, left(lookup), right(lookup), dialect);
    }
    case "between": {
      // "age NOT BETWEEN 15 AND 19" is "age < 15 OR age > 19": false, not true, where age is a string (Jakarta
      // 3.8.1.1).
      const { negated } = expression;
      const [operand, low, high] = [sub(expression.operand), sub(expression.low), sub(expression.high)];
      return (lookup) => {
        const value = operand(lookup);
        const above = compare(negated ? "<" : ">=", value, low(lookup), dialect);
        return join(negated, above, compare(negated ? ">" : "<=", value, high(lookup), dialect));
      };
    }
    case "in": {
      const operand = sub(expression.operand);
      const list = expression.list.map(sub);
      return (lookup) => {
        const value = operand(lookup);
        return decide(list, { decides: true }, (item) => compare("=", value, item(lookup), dialect));
      };
    }
    case "like": {
      const operand = sub(expression.operand);
      const pattern = patternOf(expression, dialect);
      return (lookup) => {
        const value = operand(lookup);
        const matches = pattern(lookup);
        if (value === undefined || matches === undefined) return undefined;
        return typeof value === "string" ? matches(value) : dialect.unlikeTypes;
      };
    }
    case "isNull": {
      const operand = sub(expression.operand);
      return (lookup) => operand(lookup) === undefined;
    }
    case "exists": {
      const { scope } = expression.property;
      const name = keyOf(expression.property, dialect);
      return (lookup) => lookup(name, scope) !== undefined;
    }
    case "not": {
      const operand = sub(expression.operand);
      return (lookup) => negate(operand(lookup));
    }
    case "junction": {
      const operands = expression.operands.map(sub);
      const decides = expression.operator === "OR";
      return (lookup) => decide(operands, { decides }, (operand) => operand(lookup));
    }
  }
}

/** One change for each property that the statements name, in the order in which they first name it. */
export function compileStatements(statements: readonly Statement[], dialect: Dialect): (lookup: Lookup) => Change[] {
  const compiled = statements.map(({ property, value }) => ({
    scope: property.scope,
    name: property.name,
    key: keyOf(property, dialect),
    value: value && compile(value, dialect),
  }));
  return (lookup) => {
    const changes = new Map<string, Change>();
    // A statement sees the changes of the earlier ones.
    const changed: Lookup = (key, scope) => {
      const change = changes.get(`${scope}.${key}`);
      return change === undefined ? lookup(key, scope) : change.value;
    };
    for (const { scope, name, key, value } of compiled) {
      const set = value && (convert(value(changed), changed(key, scope)) ?? null);
      changes.set(`${scope}.${key}`, { scope, name, value: set });
    }
    return [...changes.values()];
  };
}

/** "Property names are case-insensitive" (filter syntax): messages are asked for the application's in lower case. */
export function keyOf({ scope, name }: Property, dialect: Dialect): string {
  return scope === "sys" || dialect.systemProperties === undefined ? name : name.toLowerCase();
}

/** A constant pattern is made once, any other for each message. */
function patternOf(
  { pattern, escaping }: Extract<Expression, { kind: "like" }>,
  dialect: Dialect,
): (lookup: Lookup) => Pattern | undefined {
  const text = compile(pattern, dialect);
  const character = escaping && compile(escaping, dialect);
  const make = (lookup: Lookup) => toPattern(text(lookup), character && (character(lookup) ?? null));
  if (pattern.kind !== "literal" || (escaping !== undefined && escaping.kind !== "literal")) return make;
  const constant = make(() => undefined);
  return () => constant;
}

/** AND or OR over all items, up to the first that decides. */
export function decide<Item>(
  items: readonly Item[],
  { decides }: { decides: boolean },
  truth: (item: Item) => unknown,
): boolean | undefined {
  let result: boolean | undefined = !decides;
  for (const item of items) {
    result = join(decides, result, truth(item));
    if (result === decides) return result;
  }
  return result;
}
