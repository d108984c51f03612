// The rules of a subscription: adding, removing and listing them.
// Listen suffices, unlike over HTTP: that is what Azure's rule manager is for.
// The descriptors of filters have one digit less than those of rules and actions, and clients insist on it.
import { type Described, type Entries, ErrorCondition, typed, type Value } from "@amqp/codec10";
import { SelectorError } from "@amqp/selector";
import { DescriptionError, TooManyEntities } from "../descriptions/description-error.ts";
import { CORRELATION_FIELDS, DEFAULT_RULE, type RuleDescription } from "../descriptions/rule.ts";
import { type PropertyValue, toListed, toPropertyValue } from "../descriptions/rule-values.ts";
import { missing } from "../entities/entities.ts";
import type { Answer } from "./operation.ts";
import { type Arguments, BadArgument, notFound, OK, type Operation } from "./operation.ts";

const Descriptor = {
  sqlFilter: 0x1370000006n,
  trueFilter: 0x1370000007n,
  correlationFilter: 0x1370000009n,
  rule: 0x13700000004n,
  emptyAction: 0x13700000005n,
  sqlAction: 0x13700000006n,
} as const;
/** The version of the SQL. */
const SQL_COMPATIBILITY_LEVEL = 20;

export const addRule: Operation = {
  right: "Listen",
  isFinal: true,
  async run(body, { rules }) {
    if (rules === undefined) return NO_SUBSCRIPTION;
    const name = body.text("rule-name");
    if (name === undefined || name === "") throw new BadArgument("rule-name is missing");
    const description = body.arguments("rule-description");
    const action = description.has("sql-rule-action")
      ? description.arguments("sql-rule-action").text("expression")
      : undefined;
    const rule: RuleDescription = {
      name,
      filter: filterOf(description),
      ...(action !== undefined && { action }),
      createdAt: Date.now(),
    };
    try {
      if (await rules.add(rule)) return OK;
    } catch (error) {
      if (error instanceof TooManyEntities)
        return { status: 403, description: error.message, condition: ErrorCondition.RESOURCE_LIMIT_EXCEEDED };
      if (error instanceof SelectorError || error instanceof DescriptionError) throw new BadArgument(error.message);
      throw error;
    }
    const text = `The messaging entity '${name}' already exists. Remove that rule first, or use another name.`;
    return { status: 409, description: text, condition: "com.microsoft:entity-already-exists" };
  },
};

export const removeRule: Operation = {
  right: "Listen",
  isFinal: true,
  async run(body, { rules }) {
    if (rules === undefined) return NO_SUBSCRIPTION;
    const name = body.text("rule-name") ?? "";
    if (await rules.remove(name)) return OK;
    return { ...notFound(missing(name)), condition: "amqp:not-found" };
  },
};

export const enumerateRules: Operation = {
  right: "Listen",
  run(body, { rules }) {
    if (rules === undefined) return Promise.resolve(NO_SUBSCRIPTION);
    const skip = body.number("skip", 0);
    const page = rules.list.slice(skip, skip + body.number("top", 0));
    if (page.length === 0) return Promise.resolve({ status: 204, description: "there are no more rules" });
    const listed = page.map((rule): Value => typed("map", [["rule-description", encode(rule)]]));
    return Promise.resolve({ ...OK, body: [["rules", listed]] });
  },
};

const NO_SUBSCRIPTION: Answer = {
  status: 400,
  description: "only a subscription has rules",
  condition: "amqp:not-allowed",
};

function filterOf(description: Arguments): RuleDescription["filter"] {
  if (description.has("sql-filter")) {
    const expression = description.arguments("sql-filter").text("expression");
    if (expression === undefined) throw new BadArgument("sql-filter has no expression");
    return expression;
  }
  if (!description.has("correlation-filter")) throw new BadArgument("a rule needs sql-filter or correlation-filter");
  const given = description.arguments("correlation-filter");
  const parts = CORRELATION_FIELDS.flatMap(([, part]) => {
    // A request writes `replyTo` as `reply-to`.
    const name = part.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    const text = given.text(name);
    // A filter that ignored the field could take all messages.
    if (text === undefined && given.has(name)) throw new BadArgument(`${name} is not a string`);
    return text === undefined ? [] : [[part, text] as const];
  });
  const properties = given.map("properties").map(([key, value]) => [String(key), toProperty(value)] as const);
  return { ...Object.fromEntries(parts), ...(properties.length > 0 && { properties: Object.fromEntries(properties) }) };
}

function toProperty(value: Value): PropertyValue {
  const property = toPropertyValue(value);
  if (property !== undefined) return property;
  throw new BadArgument("a property of a correlation filter must be a string, a number, a boolean or a time");
}

function encode({ name, filter, action, createdAt }: RuleDescription): Value {
  return described(Descriptor.rule, [
    name === DEFAULT_RULE.name && filter === DEFAULT_RULE.filter
      ? described(Descriptor.trueFilter, [])
      : encodeFilter(filter),
    action === undefined
      ? described(Descriptor.emptyAction, [])
      : described(Descriptor.sqlAction, [action, SQL_COMPATIBILITY_LEVEL]),
    name,
    typed("timestamp", BigInt(createdAt)),
  ]);
}

function encodeFilter(filter: RuleDescription["filter"]): Value {
  if (typeof filter === "string") return described(Descriptor.sqlFilter, [filter, SQL_COMPATIBILITY_LEVEL]);
  const properties = Object.entries(filter.properties ?? {}).map(([key, value]): Entries[number] => [
    key,
    toListed(value),
  ]);
  const parts = CORRELATION_FIELDS.map(([, part]): Value => filter[part] ?? null);
  return described(Descriptor.correlationFilter, [...parts, typed("map", properties)]);
}

function described(descriptor: bigint, value: readonly Value[]): Described {
  return { type: "described", descriptor: typed("ulong", descriptor), value };
}
