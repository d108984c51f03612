/**
 * The public API of @amqp/selector: compiles a condition in one of several SQL dialects into a function that runs for
 * each message. Everything not listed here is internal.
 */
import { type Change, compile, compileStatements, type Lookup } from "./compile.ts";
import { AMQP_SQL, type Dialect, JMS, RULE_FILTER, SERVICE_BUS_ACTION, SERVICE_BUS_FILTER } from "./dialects.ts";
import type { Operand } from "./operands.ts";
import { type Parameters, parseCondition, parseStatements } from "./parser.ts";
import { type ActionResult, compileExpression, compileRuleStatements, type OperandLookup } from "./rules.ts";

export type { Change, Lookup } from "./compile.ts";
export { EvaluationError, SelectorError } from "./error.ts";
export type { Scope } from "./expression.ts";
export type { Operand, TypedOperand } from "./operands.ts";
export type { ActionResult, OperandLookup } from "./rules.ts";

/**
 * A message selector of JMS 2.0 and Jakarta Messaging 3 (section 3.8.1). The function tells whether a message is
 * selected; it asks for header fields and properties by their names. A blank text selects every message.
 *
 * @throws SelectorError where the text is no selector
 */
export function compileSelector(text: string): (property: (name: string) => unknown) => boolean {
  return text.trim() === "" ? () => true : condition(text, JMS, new Map());
}

/**
 * The SQL filter of AMQP Filter Expressions 1.0, as RabbitMQ's streams take it. The function tells whether a message
 * matches. It asks for fields as the text names them, such as `p.subject`; bytes compare as the string `0x…` in upper
 * case.
 *
 * @throws SelectorError where the text is no filter
 */
export function compileSqlFilter(text: string): (field: (name: string) => unknown) => boolean {
  const holds = condition(text, AMQP_SQL, new Map());
  // The only name in the scope `sys` is the function UTC().
  return (field) => holds((name, scope) => (scope === "sys" ? BigInt(Date.now()) : field(name)));
}

/**
 * The SQL filter of an Azure Service Bus rule, on untyped values and without errors; {@link compileRuleFilter} gives
 * Azure's results. The function tells whether a message matches. It asks for the application's properties in lower
 * case, since their names are case-insensitive.
 *
 * @param parameters the values of names like `@least`, by these names
 * @throws SelectorError where the text is no filter, or a parameter has no value
 */
export function compileFilter(
  text: string,
  parameters: Readonly<Record<string, unknown>> = {},
): (property: Lookup) => boolean {
  return condition(text, SERVICE_BUS_FILTER, byName(parameters));
}

/**
 * The SQL action of an Azure Service Bus rule, on untyped values and without errors; {@link compileRuleAction} gives
 * Azure's results. The function tells what the action changes, and changes nothing itself; it asks for properties as a
 * filter does.
 *
 * @param parameters the values of names like `@least`, by these names
 * @throws SelectorError where the text is no action, or a parameter has no value
 */
export function compileAction(
  text: string,
  parameters: Readonly<Record<string, unknown>> = {},
): (property: Lookup) => Change[] {
  const statements = parseStatements(text, SERVICE_BUS_ACTION, byName(parameters));
  return compileStatements(statements, SERVICE_BUS_ACTION);
}

/** How the filter or action of a rule is compiled. */
export interface RuleOptions {
  /** The values of names like `@least`, by these names. */
  readonly parameters?: Readonly<Record<string, Operand>>;
  /** Whether to accept also the texts that Azure refuses and {@link compileFilter} or {@link compileAction} accepts. */
  readonly isLenient?: boolean;
}

/**
 * The SQL filter of an Azure Service Bus rule, with Azure's results. The function tells whether a message matches, and
 * throws an {@link EvaluationError} where Azure dead-letters the message. It asks for application properties in lower
 * case.
 *
 * @throws SelectorError if Azure refuses the text or its parameters
 */
export function compileRuleFilter(text: string, options: RuleOptions = {}): (property: OperandLookup) => boolean {
  const dialect = { ...RULE_FILTER, isStrict: options.isLenient !== true };
  const evaluate = compileExpression(parseCondition(text, dialect, byName(options.parameters ?? {})));
  return (property) => evaluate(property) === true;
}

/**
 * The SQL action of an Azure Service Bus rule, with Azure's results. The function returns the changes, and makes none
 * itself.
 *
 * @throws SelectorError if Azure refuses the text or its parameters
 */
export function compileRuleAction(text: string, options: RuleOptions = {}): (property: OperandLookup) => ActionResult {
  const dialect = { ...SERVICE_BUS_ACTION, isStrict: options.isLenient !== true };
  return compileRuleStatements(parseStatements(text, dialect, byName(options.parameters ?? {})));
}

/** "A selector that evaluates to false or unknown does not match" (Jakarta 3.8.1.1). */
function condition(text: string, dialect: Dialect, parameters: Parameters): (property: Lookup) => boolean {
  const evaluate = compile(parseCondition(text, dialect, parameters), dialect);
  return (property) => evaluate(property) === true;
}

function byName(parameters: Readonly<Record<string, unknown>>): Parameters {
  return new Map(Object.entries(parameters).map(([name, value]) => [name.toLowerCase(), value]));
}
