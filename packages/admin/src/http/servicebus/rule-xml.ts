/**
 * Rules of subscriptions as XML, and back. Values keep the type that they were sent with, since clients of other
 * languages read them by it.
 */
import type { CorrelationFilter, Parameters, PropertyValue, RuleDescription } from "@amqp/broker";
import { CORRELATION_FIELDS } from "@amqp/servicebus";
import type { Element } from "@xmldom/xmldom";
import { CONNECT, timeOf } from "./entity-xml.ts";
import { childOf, childrenOf, type Node, node, textOf, typeOf } from "./xml.ts";

/** Filters that take everything or nothing have types of their own. */
const CONSTANT_FILTERS = { TrueFilter: "1=1", FalseFilter: "1=0" } as const;
const PAIR = "KeyValueOfstringanyType";

/** Reads a rule, or returns why it is invalid. @param name the default name */
export function readRule(element: Element, name: string | undefined): RuleDescription | string {
  const own = textOf(childOf(element, "Name")) ?? name;
  if (own === undefined || own === "") return "a rule needs a Name";
  const [filter, action] = [childOf(element, "Filter"), childOf(element, "Action")];
  const actionText = textOf(childOf(action, "SqlExpression"));
  const actionParameters = readPairs(childOf(action, "Parameters"));
  const read = filter === undefined ? { filter: CONSTANT_FILTERS.TrueFilter } : readFilter(filter);
  if (typeof read === "string") return read;
  return {
    name: own,
    ...read,
    ...(actionText !== undefined && { action: actionText }),
    ...(actionParameters !== undefined && { actionParameters }),
    createdAt: Date.now(),
  };
}

function readFilter(element: Element): Pick<RuleDescription, "filter" | "filterParameters"> | string {
  const type = typeOf(element);
  if (type === "TrueFilter" || type === "FalseFilter") return { filter: CONSTANT_FILTERS[type] };
  if (type === "CorrelationFilter") {
    const parts = CORRELATION_FIELDS.flatMap(([name, part]) => {
      const text = textOf(childOf(element, name));
      return text === undefined ? [] : [[part, text] as const];
    });
    const properties = readPairs(childOf(element, "Properties"));
    return { filter: { ...Object.fromEntries(parts), ...(properties !== undefined && { properties }) } };
  }
  const filter = textOf(childOf(element, "SqlExpression"));
  if (type !== "SqlFilter" || filter === undefined)
    return "a Filter must be a SqlFilter with a SqlExpression, or a CorrelationFilter";
  const filterParameters = readPairs(childOf(element, "Parameters"));
  return { filter, ...(filterParameters !== undefined && { filterParameters }) };
}

function readPairs(element: Element | undefined): Parameters | undefined {
  const pairs = childrenOf(element, PAIR).map((pair) => {
    const value = childOf(pair, "Value");
    const isNull = value?.getAttributeNS("http://www.w3.org/2001/XMLSchema-instance", "nil") === "true";
    const [type, text] = [isNull ? "null" : ((value && typeOf(value)) ?? "string"), textOf(value) ?? ""];
    return [textOf(childOf(pair, "Key")) ?? "", type === "string" ? text : { type, value: text }] as const;
  });
  return pairs.length === 0 ? undefined : Object.fromEntries(pairs);
}

export function ruleNode(rule: RuleDescription): Node {
  const { name, filter, filterParameters, action, actionParameters, createdAt } = rule;
  const hasAction = action !== undefined && action.trim() !== "";
  return node(
    "RuleDescription",
    [
      typeof filter === "string" ? sqlFilterNode(filter, filterParameters) : correlationNode(filter),
      hasAction
        ? node("Action", sqlNodes(action, actionParameters), { "i:type": "SqlRuleAction" })
        : node("Action", "", { "i:type": "EmptyRuleAction" }),
      node("CreatedAt", timeOf(createdAt)),
      node("Name", name),
    ],
    CONNECT,
  );
}

function sqlFilterNode(text: string, parameters: Parameters | undefined): Node {
  const [type = "SqlFilter"] = Object.entries(CONSTANT_FILTERS).find(([, constant]) => constant === text) ?? [];
  return node("Filter", sqlNodes(text, parameters), { "i:type": type });
}

function sqlNodes(text: string, parameters: Parameters | undefined): readonly Node[] {
  const pairs = parameters === undefined ? [] : [node("Parameters", pairNodes(parameters))];
  return [node("SqlExpression", text), node("CompatibilityLevel", "20"), ...pairs];
}

function correlationNode(filter: CorrelationFilter): Node {
  const parts = CORRELATION_FIELDS.flatMap(([name, part]) => {
    const text = filter[part];
    return text === undefined ? [] : [node(name, text)];
  });
  const { properties = {} } = filter;
  const pairs = Object.keys(properties).length === 0 ? [] : [node("Properties", pairNodes(properties))];
  return node("Filter", [...parts, ...pairs], { "i:type": "CorrelationFilter" });
}

function pairNodes(values: Parameters): readonly Node[] {
  return Object.entries(values).map(([key, value]) => {
    const [type, text] = typed(value);
    if (type === "null") return node(PAIR, [node("Key", key), node("Value", "", { "i:nil": "true" })]);
    // JavaScript's client cuts off five characters, whatever the prefix is.
    const attributes = { "i:type": `d6p1:${type}`, "xmlns:d6p1": "http://www.w3.org/2001/XMLSchema" };
    return node(PAIR, [node("Key", key), node("Value", text, attributes)]);
  });
}

const INT32_LIMIT = 2 ** 31;

function typed(value: PropertyValue): readonly [type: string, text: string] {
  if (typeof value === "object") return [value.type === "char" ? "string" : value.type, value.value];
  if (typeof value !== "number") return [typeof value, String(value)];
  return [Number.isInteger(value) && Math.abs(value) < INT32_LIMIT ? "int" : "double", String(value)];
}
