/**
 * Parses expressions and statements with one grammar; a dialect's keywords and functions select its parts. Every error
 * in a text is found here, so compiled functions never fail.
 */
import type { Dialect } from "./dialects.ts";
import { SelectorError } from "./error.ts";
import type { ArithmeticOperator, ComparisonOperator, Expression, Property, Statement } from "./expression.ts";
import { type TextToken, type Token, tokenize } from "./lexer.ts";
import { PATTERN_MAX, toPattern } from "./like.ts";

/** How deep parentheses, signs and NOT may nest. */
export const DEPTH_MAX = 64;

/** Values for the names with @, by name in lower case. */
export type Parameters = ReadonlyMap<string, unknown>;

const COMPARISONS: ReadonlyMap<string, ComparisonOperator> = new Map([
  ["=", "="],
  ["<>", "<>"],
  ["!=", "<>"],
  ["<", "<"],
  ["<=", "<="],
  [">", ">"],
  [">=", ">="],
]);
const SUMS: ReadonlyMap<string, ArithmeticOperator> = new Map([
  ["+", "+"],
  ["-", "-"],
]);
const PRODUCTS: ReadonlyMap<string, ArithmeticOperator> = new Map([
  ["*", "*"],
  ["/", "/"],
  ["%", "%"],
]);

/** The kinds of expression that can be a number or a string. The others are true, false or unknown. */
const VALUES: ReadonlySet<Expression["kind"]> = new Set(["literal", "property", "named", "newid", "arithmetic"]);

/** The condition that the whole text is. Throws {@link SelectorError}. */
export function parseCondition(text: string, dialect: Dialect, parameters: Parameters): Expression {
  return new Parser(tokenize(text, dialect), dialect, parameters).condition();
}

/** The statements that the whole text is. Throws {@link SelectorError}. */
export function parseStatements(text: string, dialect: Dialect, parameters: Parameters): readonly Statement[] {
  return new Parser(tokenize(text, dialect), dialect, parameters).statements();
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #dialect: Dialect;
  readonly #parameters: Parameters;
  #next = 0;
  #depth = 0;

  constructor(tokens: readonly Token[], dialect: Dialect, parameters: Parameters) {
    this.#tokens = tokens;
    this.#dialect = dialect;
    this.#parameters = parameters;
  }

  condition(): Expression {
    const condition = this.#or();
    if (this.#token().kind !== "end") {
      throw this.#unexpected("AND, OR or the end", "join conditions with AND or OR, and put text in single quotes");
    }
    this.#checkParameters();
    return this.#asCondition(condition, 0);
  }

  /** `<action> [;]`, separated by a comma or nothing (action syntax). */
  statements(): readonly Statement[] {
    const statements: Statement[] = [];
    do {
      const removes = this.#accept("REMOVE");
      if (!removes) this.#expect("SET", "begin each statement with SET or REMOVE");
      const property = this.#writable();
      if (!removes) this.#expect("=", "write SET name = value");
      statements.push({ property, value: removes ? undefined : this.#value() });
      this.#accept(";");
      this.#accept(",");
    } while (this.#token().kind !== "end");
    this.#checkParameters();
    return statements;
  }

  #checkParameters(): void {
    if (this.#dialect.isStrict !== true) return;
    const used = this.#tokens.flatMap((token) => (token.kind === "parameter" ? token.value.toLowerCase() : []));
    const unused = [...this.#parameters.keys()].find((name) => !used.includes(name));
    if (unused !== undefined)
      throw new SelectorError(0, "only parameters that the expression uses", unused, "remove it");
  }

  // Logical operators in precedence order: NOT, AND, OR (Jakarta 3.8.1.1).

  #or(): Expression {
    return this.#junction("OR", () => this.#and());
  }

  #and(): Expression {
    return this.#junction("AND", () => this.#not());
  }

  #junction(operator: "AND" | "OR", next: () => Expression): Expression {
    const start = this.#next;
    const first = next();
    if (!this.#is(operator)) return first;
    const operands = [this.#asCondition(first, start)];
    while (this.#accept(operator)) operands.push(this.#expectCondition(next));
    return { kind: "junction", operator, operands };
  }

  #not(): Expression {
    if (!this.#accept("NOT")) return this.#predicate();
    return { kind: "not", operand: this.#nested(() => this.#expectCondition(() => this.#not())) };
  }

  #predicate(): Expression {
    const operand = this.#sum();
    const operator = this.#acceptOne(COMPARISONS);
    if (operator !== undefined) return { kind: "comparison", operator, left: operand, right: this.#sum() };
    if (this.#accept("IS")) {
      if (this.#dialect.isStrict && operand.kind !== "property" && operand.kind !== "named")
        throw this.#unexpected("a comparison", "IS NULL follows only a property", this.#next - 1);
      const negated = this.#accept("NOT");
      this.#expect("NULL", "only IS NULL and IS NOT NULL exist; compare other values with =");
      return negateIf(negated, { kind: "isNull", operand });
    }
    const negated = this.#accept("NOT");
    if (this.#accept("BETWEEN")) {
      const low = this.#sum();
      this.#expect("AND", "write BETWEEN low AND high");
      return { kind: "between", negated, operand, low, high: this.#sum() };
    }
    if (this.#accept("IN")) return negateIf(negated, { kind: "in", operand, list: this.#list() });
    if (this.#accept("LIKE")) return negateIf(negated, this.#like(operand));
    if (negated) throw this.#unexpected("IN or LIKE after NOT", "write any other NOT before the whole condition");
    return operand;
  }

  #list(): readonly Expression[] {
    const list: Expression[] = [];
    this.#expect("(", "write IN ('a', 'b')");
    do list.push(this.#operand());
    while (this.#accept(","));
    this.#expect(")", "separate the values by commas, and close the list");
    return list;
  }

  #like(operand: Expression): Expression {
    const start = this.#next;
    const pattern = this.#operand();
    const escaping = this.#accept("ESCAPE") ? this.#operand() : undefined;
    const constant = pattern.kind === "literal" && (escaping === undefined || escaping.kind === "literal");
    if (
      constant &&
      toPattern(pattern.value, this.#dialect.looseEscapes ? undefined : escaping && (escaping.value ?? null)) ===
        undefined
    ) {
      const remedy = `put at most ${PATTERN_MAX} characters in single quotes; ESCAPE takes one character, which must not end the pattern`;
      throw this.#unexpected("a pattern", remedy, start);
    }
    return { kind: "like", operand, pattern, escaping };
  }

  /**
   * Parses the operand that IN and LIKE take on their right side: "string-literal" (Jakarta 3.8.1.1), or any expression
   * (filter syntax).
   */
  #operand(): Expression {
    const start = this.#next;
    const operand = this.#sum();
    if (this.#dialect.literalOperands && operand.kind !== "literal") {
      throw this.#unexpected("a literal", "put text in single quotes: double quotes are for names", start);
    }
    return operand;
  }

  // Arithmetic operators in precedence order: signs, * and /, + and - (Jakarta 3.8.1.1).

  #sum(): Expression {
    return this.#chain(SUMS, () => this.#chain(PRODUCTS, () => this.#signed()));
  }

  #value(): Expression {
    const start = this.#next;
    return this.#asValue(this.#sum(), start);
  }

  #chain(operators: ReadonlyMap<string, ArithmeticOperator>, next: () => Expression): Expression {
    const start = this.#next;
    const first = next();
    const steps: [ArithmeticOperator, Expression][] = [];
    for (let operator = this.#acceptOne(operators); operator !== undefined; operator = this.#acceptOne(operators)) {
      const from = this.#next;
      steps.push([operator, this.#asValue(next(), from)]);
    }
    return steps.length === 0 ? first : { kind: "arithmetic", first: this.#asValue(first, start), steps };
  }

  #signed(): Expression {
    const sign = this.#acceptOne(SUMS);
    if (sign === undefined) return this.#primary();
    const start = this.#next;
    const token = this.#token();
    if (token.kind === "number") {
      this.#next++;
      const value = sign === "-" ? -token.value : token.value;
      return this.#number(value, token);
    }
    const operand = this.#asValue(
      this.#nested(() => this.#signed()),
      start,
    );
    const one: Expression = { kind: "literal", value: sign === "-" ? -1n : 1n };
    return { kind: "arithmetic", first: one, steps: [["*", operand]] };
  }

  #primary(): Expression {
    const token = this.#token();
    if (this.#accept("(")) {
      const inner = this.#nested(() => this.#or());
      this.#expect(")", "close the parenthesis, or join what follows with an operator");
      return inner;
    }
    if (this.#accept("TRUE")) return { kind: "literal", value: true };
    if (this.#accept("FALSE")) return { kind: "literal", value: false };
    if (this.#dialect.nullLiteral && this.#accept("NULL")) return { kind: "literal", value: undefined };
    if (this.#isName(token)) return this.#tokens[this.#next + 1]?.text === "(" ? this.#call() : this.#property();
    if (token.kind === "symbol" || token.kind === "word" || token.kind === "end") {
      const remedy = this.#is("NULL") ? "write IS NULL" : "write a name, a literal, or an expression in parentheses";
      throw this.#unexpected("a value", remedy);
    }
    this.#next++;
    if (token.kind === "number") return this.#number(token.value, token);
    return { kind: "literal", value: token.kind === "parameter" ? this.#parameter(token) : token.value };
  }

  #call(): Expression {
    const name = this.#token().text.toUpperCase();
    if (!this.#dialect.functions.has(name)) {
      const known = [...this.#dialect.functions].join(", ").toLowerCase();
      const remedy = known === "" ? "a selector has no functions" : `the functions are ${known}`;
      throw this.#unexpected("a function", remedy);
    }
    this.#next += 2;
    const called = this.#called(name);
    this.#expect(")", `close the call of ${name.toLowerCase()}`);
    return called;
  }

  #called(name: string): Expression {
    if (name === "NEWID") return { kind: "newid" };
    if (name === "UTC") return { kind: "property", scope: "sys", name };
    if (name === "EXISTS") return { kind: "exists", property: this.#property() };
    const start = this.#next;
    const argument = this.#asValue(
      this.#nested(() => this.#sum()),
      start,
    );
    if (argument.kind !== "literal") return { kind: "named", name: argument };
    if (typeof argument.value === "string") return { kind: "property", scope: "user", name: argument.value };
    throw this.#unexpected("a property's name", "put the name in single quotes", start);
  }

  /** `[<scope> .] <property_name>` (filter syntax); in JMS a name alone. */
  #property(): Property {
    const token = this.#name();
    const { systemProperties } = this.#dialect;
    if (systemProperties === undefined || !this.#accept(".")) {
      return { kind: "property", scope: "user", name: token.value };
    }
    const scope = token.kind === "word" ? token.value.toLowerCase() : "";
    const member = this.#member();
    if ((scope !== "user" && scope !== "sys") || this.#is(".")) {
      const remedy = "put a name that holds a dot in brackets: [a.b]";
      throw new SelectorError(token.position, "only sys or user before a dot", `${token.text}.${member.text}`, remedy);
    }
    if (scope === "user") return { kind: "property", scope, name: member.value };
    const property = systemProperties.get(member.value.toLowerCase());
    if (this.#dialect.isStrict && property !== undefined && property.name.toLowerCase() !== member.value.toLowerCase())
      throw this.#unexpected("a system property", `write sys.${property.name}`, this.#next - 1);
    if (property !== undefined) return { kind: "property", scope, name: property.name };
    const known = [...new Set([...systemProperties.values()].map(({ name }) => name))].join(", ");
    throw this.#unexpected(
      "a system property",
      `system properties are ${known}; write user. before other names`,
      this.#next - 1,
    );
  }

  #writable(): Property {
    const property = this.#property();
    const readOnly =
      property.scope === "sys" && this.#dialect.systemProperties?.get(property.name.toLowerCase())?.readOnly;
    if (readOnly !== true) return property;
    throw this.#unexpected("a property that can be set", `${property.name} is read-only`, this.#next - 1);
  }

  #name(): TextToken {
    const token = this.#token();
    if (token.kind !== "number" && this.#isName(token)) {
      this.#next++;
      return token;
    }
    const remedy = token.kind === "word" ? "put a name that is a keyword in double quotes" : "name a property";
    throw this.#unexpected("a name", remedy);
  }

  /** After a dot keywords are names. */
  #member(): TextToken {
    const token = this.#token();
    if (token.kind !== "word" && token.kind !== "name")
      throw this.#unexpected("a name", "name a property after the dot");
    this.#next++;
    return token;
  }

  #number(value: bigint | number, token: Token): Expression {
    if (this.#dialect.isStrict && /^\.|\.(?!\d)/.test(token.text))
      throw new SelectorError(token.position, "a number", token.text, "write digits on both sides of the point");
    const fits = typeof value === "bigint" ? BigInt.asIntN(64, value) === value : Number.isFinite(value);
    if (fits) return { kind: "literal", value };
    const remedy = "write a larger one with an exponent, as in 1E20";
    throw new SelectorError(token.position, "a number of 64 bits", token.text, remedy);
  }

  #parameter(token: TextToken): unknown {
    const name = token.value.toLowerCase();
    if (this.#parameters.has(name)) return this.#parameters.get(name) ?? undefined;
    throw new SelectorError(
      token.position,
      "a parameter that has a value",
      token.text,
      "pass its value with the expression",
    );
  }

  #expectCondition(read: () => Expression): Expression {
    const start = this.#next;
    return this.#asCondition(read(), start);
  }

  /** Refuses an expression that is never boolean. A property is accepted, since its type depends on the message. */
  #asCondition(expression: Expression, start: number): Expression {
    const { kind } = expression;
    const truth = kind !== "literal" || typeof expression.value === "boolean" || expression.value === undefined;
    if (this.#dialect.isStrict ? !VALUES.has(kind) : truth && kind !== "arithmetic" && kind !== "newid")
      return expression;
    throw this.#unexpected("a condition", "compare the value with another, as in weight > 2500", start);
  }

  #asValue(expression: Expression, start: number): Expression {
    if (VALUES.has(expression.kind)) return expression;
    throw this.#unexpected("a value", "a condition cannot be used as a value", start);
  }

  #nested(read: () => Expression): Expression {
    if (++this.#depth > DEPTH_MAX) {
      throw this.#unexpected(`at most ${DEPTH_MAX} levels of parentheses, signs and NOT`, "remove the redundant ones");
    }
    const expression = read();
    this.#depth--;
    return expression;
  }

  #token(): Token {
    return this.#tokens[Math.min(this.#next, this.#tokens.length - 1)] as Token;
  }

  #isKeyword(text: string): boolean {
    return this.#dialect.keywords.has(text.toUpperCase());
  }

  #isName(token: Token): boolean {
    return token.kind === "name" || (token.kind === "word" && !this.#isKeyword(token.text));
  }

  /** Whether the next token is this keyword of the dialect, or this symbol. */
  #is(expected: string): boolean {
    const { kind, text } = this.#token();
    return kind === "word"
      ? text.toUpperCase() === expected && this.#isKeyword(text)
      : kind === "symbol" && text === expected;
  }

  #accept(expected: string): boolean {
    const is = this.#is(expected);
    if (is) this.#next++;
    return is;
  }

  #acceptOne<Operator>(operators: ReadonlyMap<string, Operator>): Operator | undefined {
    const token = this.#token();
    const operator = token.kind === "symbol" ? operators.get(token.text) : undefined;
    if (operator !== undefined) this.#next++;
    return operator;
  }

  #expect(expected: string, remedy: string): void {
    if (!this.#accept(expected)) throw this.#unexpected(expected, remedy);
  }

  #unexpected(expected: string, remedy: string, index: number = this.#next): SelectorError {
    const token = this.#tokens[index] ?? this.#token();
    return new SelectorError(token.position, expected, token.text, remedy);
  }
}

function negateIf(negated: boolean, operand: Expression): Expression {
  return negated ? { kind: "not", operand } : operand;
}
