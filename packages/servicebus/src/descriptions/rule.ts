// One rule of a subscription: a filter that selects messages, and an action that may change them. @amqp/selector
// compiles SQL filters and actions; a correlation filter compares properties one by one.
import type { Message } from "@amqp/codec10";
import {
  type Change,
  compileRuleAction,
  compileRuleFilter,
  type Operand,
  type OperandLookup,
  type RuleOptions,
  SelectorError,
} from "@amqp/selector";
import { toOperand } from "./rule-operands.ts";
import { propertiesOf, withChanges } from "./rule-properties.ts";
import {
  checkValue,
  comparableOf,
  originalOf,
  type Parameters,
  type PropertyValue,
  toComparable,
  toParameter,
} from "./rule-values.ts";

/** Each part that is given has to be equal. */
export interface CorrelationFilter {
  readonly correlationId?: string;
  readonly messageId?: string;
  readonly to?: string;
  readonly replyTo?: string;
  readonly label?: string;
  readonly sessionId?: string;
  readonly replyToSessionId?: string;
  readonly contentType?: string;
  readonly properties?: Readonly<Record<string, PropertyValue>>;
}

/** A rule of a subscription of Azure Service Bus: its filter and its action. */
export interface RuleDescription {
  readonly name: string;
  /** A text of SQL, or what has to be equal. */
  readonly filter: string | CorrelationFilter;
  readonly filterParameters?: Parameters;
  readonly action?: string;
  readonly actionParameters?: Parameters;
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
}

/** A property that a correlation filter compares, by its name in SQL. */
export interface Condition {
  readonly scope: Change["scope"];
  readonly name: string;
  readonly value: unknown;
  /** The value with its type, if that is known. It has all digits of a decimal, and the ticks of a time. */
  readonly exact?: Operand;
}

export interface Rule {
  readonly description: RuleDescription;
  /** None for an SQL filter. */
  readonly conditions: readonly Condition[];
  /** @throws EvaluationError */
  matches(message: Message): boolean;
  /** Undefined without an action. After an error, the message has the changes of the earlier statements. */
  readonly act: ((message: Message) => { readonly changed: Message; readonly error: Error | undefined }) | undefined;
}

/** The rule of a subscription that was given none. */
export const DEFAULT_RULE: Omit<RuleDescription, "createdAt"> = { name: "$Default", filter: "1=1" };

/** Compiles a rule, even a stored one that Azure would refuse. @throws SelectorError */
export function compileRule(description: RuleDescription): Rule {
  return compile(description, { isLenient: true });
}

function compile(description: RuleDescription, { isLenient }: { readonly isLenient: boolean }): Rule {
  const { name, filter, action, filterParameters, actionParameters } = description;
  const options = (given: Parameters = {}): RuleOptions => ({
    isLenient,
    parameters: Object.fromEntries(Object.entries(given).map(([key, value]) => [key, toParameter(value)])),
  });
  const conditions = typeof filter === "string" ? [] : conditionsOf(filter);
  const holds =
    typeof filter === "string" ? compileRuleFilter(filter, options(filterParameters)) : correlate(conditions);
  const matches = (message: Message): boolean => holds(propertiesOf(message));
  if (action === undefined || action.trim() === "") return { description, conditions, matches, act: undefined };
  const run = compileRuleAction(action, options(actionParameters));
  const act: Rule["act"] = (message) => {
    const named = withChanges(message, [{ scope: "user", name: "RuleName", value: name }]);
    const { changes, error } = run(propertiesOf(named, message));
    return { changed: withChanges(named, changes), error };
  };
  return { description, conditions, matches, act };
}

/** Why Azure would refuse a rule that {@link compileRule} accepts; undefined if it would not. */
export function azureRefusalOf(rule: RuleDescription): string | undefined {
  try {
    compile(rule, { isLenient: false });
    return undefined;
  } catch (error) {
    if (!(error instanceof SelectorError)) throw error;
    return error.message;
  }
}

/** Further checks for new rules only: stored ones may predate them. @throws SelectorError | DescriptionError */
export function checkRule(rule: RuleDescription): void {
  checkValues(rule);
  compile(rule, { isLenient: false });
}

function checkValues(rule: RuleDescription): void {
  const { filter, filterParameters, actionParameters } = rule;
  const properties = typeof filter === "string" ? {} : filter.properties;
  for (const [name, value] of [properties, filterParameters, actionParameters].flatMap((all) =>
    Object.entries(all ?? {}),
  )) {
    checkValue(name, value);
  }
}

/** The fields of a correlation filter in Azure's order, each with the name of the system property that it compares. */
export const CORRELATION_FIELDS: readonly (readonly [
  name: string,
  part: Exclude<keyof CorrelationFilter, "properties">,
])[] = [
  ["CorrelationId", "correlationId"],
  ["MessageId", "messageId"],
  ["To", "to"],
  ["ReplyTo", "replyTo"],
  ["Label", "label"],
  ["SessionId", "sessionId"],
  ["ReplyToSessionId", "replyToSessionId"],
  ["ContentType", "contentType"],
];

function conditionsOf(filter: CorrelationFilter): readonly Condition[] {
  const system = CORRELATION_FIELDS.flatMap(([name, part]): Condition[] => {
    const value = filter[part];
    return value === undefined ? [] : [{ scope: "sys", name, value }];
  });
  const user = Object.entries(filter.properties ?? {}).map(([name, value]): Condition => {
    const exact = toOperand(originalOf(value) ?? null);
    return { scope: "user", name: name.toLowerCase(), value: toComparable(value), exact };
  });
  return [...system, ...user];
}

function correlate(conditions: readonly Condition[]): (property: OperandLookup) => boolean {
  return (property) => conditions.every((condition) => isMet(condition, property(condition.name, condition.scope)));
}

function isMet({ value: wanted, exact }: Condition, operand: Operand | undefined): boolean {
  if (exact && operand && typeof exact === "object" && typeof operand === "object" && exact.type === operand.type)
    return exact.value === operand.value;
  const value = comparableOf(operand);
  if (value instanceof Date && wanted instanceof Date) return value.getTime() === wanted.getTime();
  // JavaScript's client calls every number of a filter a double, and sends whole ones as integers. JSON has no 2.0
  // either.
  if (!isNumber(value) || !isNumber(wanted)) return value === wanted;
  return value <= wanted && value >= wanted;
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}
