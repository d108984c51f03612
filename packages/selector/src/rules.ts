/**
 * Evaluates the filters and actions of Service Bus rules as Azure does: from left to right, with C#'s operators. Only a
 * missing application property is unknown (`undefined`); null is a value.
 */
import { decide, keyOf } from "./compile.ts";
import { RULE_FILTER } from "./dialects.ts";
import { EvaluationError } from "./error.ts";
import type { Expression, Scope, Statement } from "./expression.ts";
import { PATTERN_MAX, type Pattern, toPattern } from "./like.ts";
import { compareOperands, computeOperands, convertOperand, GUID, type Operand, textOf, typeOf } from "./operands.ts";
import { negate } from "./values.ts";

/**
 * A message's property: `undefined` for a missing application property, `null` for a system property that is not set.
 */
export type OperandLookup = (name: string, scope: Scope) => Operand | undefined;

/** The effect of an action on a message. */
export interface ActionResult {
  /** One for each property; the value `undefined` removes it. The message may have the name in another case. */
  readonly changes: readonly { readonly scope: Scope; readonly name: string; readonly value: Operand | undefined }[];
  /** Set if a statement has failed. The changes are then those of the earlier statements. */
  readonly error?: EvaluationError;
}

type Evaluate = (lookup: OperandLookup) => Operand | undefined;

/** The system properties that can be set and are not strings. */
const SYSTEM_TYPES: Readonly<Record<string, string>> = {
  TimeToLive: "System.TimeSpan",
  ScheduledEnqueueTimeUtc: "System.DateTime",
};

export function compileExpression(expression: Expression): Evaluate {
  switch (expression.kind) {
    case "literal":
      return () => (expression.value ?? null) as Operand;
    case "property": {
      const name = keyOf(expression, RULE_FILTER);
      return (lookup) => lookup(name, expression.scope);
    }
    case "named": {
      const name = compileExpression(expression.name);
      return (lookup) => {
        const called = name(lookup);
        return typeof called === "string" ? lookup(called.toLowerCase(), "user") : undefined;
      };
    }
    case "newid":
      return () => ({ type: GUID, value: crypto.randomUUID() });
    case "arithmetic": {
      const first = compileExpression(expression.first);
      const steps = expression.steps.map(([operator, operand]) => ({ operator, operand: compileExpression(operand) }));
      return (lookup) =>
        steps.reduce(
          (value, { operator, operand }) => ifKnown(computeOperands, operator, value, operand(lookup)),
          first(lookup),
        );
    }
    case "comparison": {
      const [left, right] = [compileExpression(expression.left), compileExpression(expression.right)];
      return (lookup) => ifKnown(compareOperands, expression.operator, left(lookup), right(lookup));
    }
    case "in": {
      const [operand, list] = [compileExpression(expression.operand), expression.list.map(compileExpression)];
      return (lookup) => {
        const value = operand(lookup);
        return decide(list, { decides: true }, (item) => ifKnown(compareOperands, "=", value, item(lookup)));
      };
    }
    case "like":
      return compileLike(expression);
    case "isNull": {
      const operand = compileExpression(expression.operand);
      return (lookup) => (operand(lookup) ?? null) === null;
    }
    case "exists": {
      const property = compileExpression(expression.property);
      return (lookup) => property(lookup) !== undefined;
    }
    case "not": {
      const operand = compileExpression(expression.operand);
      return (lookup) => negate(operand(lookup));
    }
    case "junction": {
      const operands = expression.operands.map(compileExpression);
      return (lookup) => decide(operands, { decides: expression.operator === "OR" }, (operand) => operand(lookup));
    }
    case "between":
      throw new Error("the grammar of rules has no BETWEEN");
  }
}

function ifKnown<Operator>(
  apply: (operator: Operator, left: Operand, right: Operand) => Operand,
  operator: NoInfer<Operator>,
  left: Operand | undefined,
  right: Operand | undefined,
): Operand | undefined {
  return left === undefined || right === undefined ? undefined : apply(operator, left, right);
}

function compileLike(like: Extract<Expression, { kind: "like" }>): Evaluate {
  const parts = [like.operand, like.pattern, like.escaping ?? { kind: "literal" as const, value: "" }].map(
    compileExpression,
  );
  let latest: { readonly pattern: Operand; readonly escaping: Operand; readonly matches: Pattern } | undefined;
  return (lookup) => {
    const [value, pattern, escaping] = parts.map((part) => part(lookup));
    if (value === undefined || pattern === undefined || escaping === undefined) return undefined;
    if (value === null || pattern === null) return false;
    if (latest?.pattern !== pattern || latest.escaping !== escaping)
      latest = { pattern, escaping, matches: toLinePattern(textOf(pattern), textOf(escaping)) };
    return latest.matches(textOf(value));
  };
}

/**
 * Azure's wildcards match no line feed. It uses the first character of ESCAPE, and ignores that at the end of a
 * pattern.
 */
function toLinePattern(pattern: string, [escaping]: string): Pattern {
  if (pattern.length > PATTERN_MAX) throw new EvaluationError(`A LIKE pattern has at most ${PATTERN_MAX} characters.`);
  const lines = pattern
    .split("\n")
    .map((line) => toPattern(line, escaping) ?? toPattern(line.slice(0, -(escaping ?? "").length), escaping));
  return (value) => {
    const given = value.split("\n", lines.length + 1);
    return given.length === lines.length && given.every((line, at) => lines[at]?.(line));
  };
}

export function compileRuleStatements(statements: readonly Statement[]): (lookup: OperandLookup) => ActionResult {
  const compiled = statements.map(({ property, value }) => ({
    ...property,
    key: keyOf(property, RULE_FILTER),
    evaluate: value && compileExpression(value),
  }));
  return (lookup) => {
    const changes = new Map<string, ActionResult["changes"][number]>();
    // A statement sees the changes of the earlier ones.
    const changed: OperandLookup = (key, scope) =>
      (changes.get(`${scope}.${key}`) ?? { value: lookup(key, scope) }).value;
    try {
      for (const { scope, name, key, evaluate } of compiled) {
        const given = evaluate && (evaluate(changed) ?? null);
        if (scope === "sys" && given === null) continue;
        const value = scope === "sys" ? toSystemValue(name, given) : inTypeOf(changed(key, scope), given);
        changes.set(`${scope}.${key}`, { scope, name, value });
      }
    } catch (error) {
      if (!(error instanceof EvaluationError)) throw error;
      return { changes: [...changes.values()], error };
    }
    return { changes: [...changes.values()] };
  };
}

function toSystemValue(name: string, value: Operand | undefined): Operand {
  if (value !== undefined && value !== null) return convertOperand(value, SYSTEM_TYPES[name] ?? "string");
  throw new EvaluationError(`A system property cannot be removed. The system property specified was '${name}'.`);
}

/** An application property keeps its type. */
function inTypeOf(present: Operand | undefined, value: Operand | undefined): Operand | undefined {
  if (present === undefined || present === null || value === undefined || value === null) return value;
  return convertOperand(value, typeOf(present));
}
