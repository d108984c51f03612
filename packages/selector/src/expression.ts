/**
 * The syntax tree: expressions and, in an action, statements. A chain of equal operators is one node, so that a tree is
 * never deeper than its text is nested.
 */

/** Where a property lives: `user` are the application's own, `sys` those that Service Bus defines. */
export type Scope = "user" | "sys";

export interface Property {
  readonly kind: "property";
  readonly scope: Scope;
  readonly name: string;
}

export type ComparisonOperator = "=" | "<>" | "<" | "<=" | ">" | ">=";
export type ArithmeticOperator = "+" | "-" | "*" | "/" | "%";

/** `undefined` is NULL wherever a value is meant. */
export type Expression =
  | Property
  | { readonly kind: "literal"; readonly value: unknown }
  | { readonly kind: "named"; readonly name: Expression } // property(name), the name only known with the message
  | { readonly kind: "newid" }
  | {
      readonly kind: "arithmetic";
      readonly first: Expression;
      readonly steps: readonly (readonly [operator: ArithmeticOperator, operand: Expression])[];
    }
  | {
      readonly kind: "comparison";
      readonly operator: ComparisonOperator;
      readonly left: Expression;
      readonly right: Expression;
    }
  | {
      readonly kind: "between";
      readonly negated: boolean;
      readonly operand: Expression;
      readonly low: Expression;
      readonly high: Expression;
    }
  | { readonly kind: "in"; readonly operand: Expression; readonly list: readonly Expression[] }
  | {
      readonly kind: "like";
      readonly operand: Expression;
      readonly pattern: Expression;
      readonly escaping: Expression | undefined;
    }
  | { readonly kind: "isNull"; readonly operand: Expression }
  | { readonly kind: "exists"; readonly property: Property }
  | { readonly kind: "not"; readonly operand: Expression }
  | { readonly kind: "junction"; readonly operator: "AND" | "OR"; readonly operands: readonly Expression[] };

/** SET with a value, REMOVE without. */
export interface Statement {
  readonly property: Property;
  readonly value: Expression | undefined;
}
