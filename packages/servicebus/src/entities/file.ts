// Parses the entity file, which is the unchanged Config.json of Microsoft's emulator. Keys may have any case, and null
// means absent. Each unknown key yields a warning; an invalid value is an error.

import { type JsonFile, parseJsonFile } from "@amqp/core/ports";
import { SelectorError } from "@amqp/selector";
import { pathOf, splitSubscription, subscriptionPath } from "../descriptions/addresses.ts";
import {
  checkLimits,
  checkName,
  checkSubscriptionName,
  type EntityDescription,
  type Properties,
  readOptions,
} from "../descriptions/description.ts";
import { DescriptionError } from "../descriptions/description-error.ts";
import { checkForwarding, type Described } from "../descriptions/forwarding.ts";
import {
  CORRELATION_FIELDS,
  type CorrelationFilter,
  compileRule,
  DEFAULT_RULE,
  type RuleDescription,
} from "../descriptions/rule.ts";
import { checkValue, type Parameters, type PropertyValue } from "../descriptions/rule-values.ts";

/** The content of an entity file. Topics come before their subscriptions. */
export interface EntityFile {
  readonly entities: readonly EntityDescription[];
  /** The name of the first namespace, which is the default one. */
  readonly name?: string;
  /** The namespaces after the first. A client selects one by using its name as the key's name. */
  readonly otherNamespaces?: readonly { readonly name: string; readonly entities: readonly EntityDescription[] }[];
  /** One line for each key that was ignored. */
  readonly warnings?: readonly string[];
}

/** Reports in one line what is wrong with an entity file. */
export class EntityFileError extends Error {
  override readonly name: string = "EntityFileError";
}

/** Its message begins with the line. */
class LocatedError extends EntityFileError {}

type Fields = Readonly<Record<string, unknown>>;

interface Source {
  readonly json: JsonFile;
  readonly warnings: string[];
}

/** Reads the file. @throws EntityFileError */
export function parseEntityFile(text: string): EntityFile {
  try {
    return read(text);
  } catch (error) {
    if (error instanceof DescriptionError || error instanceof SyntaxError) throw new EntityFileError(error.message);
    throw error;
  }
}

function read(text: string): EntityFile {
  const json = parseJsonFile(text);
  const warnings = [...json.duplicates];
  const source = { json, warnings };
  const { UserConfig: user } = fieldsOf(json.value, "the file", ["UserConfig"], source);
  const { Namespaces: namespaces } = fieldsOf(user, "UserConfig", ["Namespaces", "Logging"], source);
  const [first, ...others] = listOf(namespaces, "Namespaces");
  if (first === undefined) throw new EntityFileError("Namespaces is empty: list at least one namespace");
  const main = toNamespace(first, source);
  const taken = new Set([main.name?.toLowerCase(), "rootmanagesharedaccesskey"]);
  const otherNamespaces = others.map((each) => {
    const { name = "", entities } = toNamespace(each, source);
    if (!/^[a-z0-9][\w-]{0,49}$/i.test(name))
      throw new EntityFileError(`${json.at(each)}a further namespace needs a Name of 1 to 50 letters, digits, - and _`);
    if (taken.has(name.toLowerCase())) throw new EntityFileError(`${json.at(each)}the namespace name ${name} is taken`);
    taken.add(name.toLowerCase());
    return { name, entities };
  });
  return { ...main, warnings, ...(others.length > 0 && { otherNamespaces }) };
}

function toNamespace(namespace: unknown, source: Source): Pick<EntityFile, "entities" | "name"> {
  const known = ["Name", "Queues", "Topics"];
  const { Name: name, Queues: queues = [], Topics: topics = [] } = fieldsOf(namespace, "the namespace", known, source);
  const entities = [
    ...listOf(queues, "Queues").map((each) => locating(each, source, () => toQueue(each, source))),
    ...listOf(topics, "Topics").flatMap((each) => locating(each, source, () => toTopic(each, source))),
  ];
  const byPath = new Map<string, EntityDescription>();
  const byTopic = new Map<string, EntityDescription[]>();
  for (const entity of entities) {
    const path = pathOf(entity.path);
    if (byPath.has(path))
      throw new EntityFileError(`two entities have the name ${entity.path} (names are case-insensitive)`);
    byPath.set(path, entity);
    const [topic] = splitSubscription(path) ?? [];
    if (topic !== undefined) byTopic.getOrInsert(topic, []).push(entity);
  }
  const described: Described = {
    get: (path) => byPath.get(path),
    subscriptions: (topic) => byTopic.get(topic) ?? [],
  };
  for (const entity of entities) checkForwarding(entity, described);
  return { entities, ...(typeof name === "string" && { name }) };
}

function toQueue(value: unknown, source: Source): EntityDescription {
  const { Name: name, Properties: given = {} } = fieldsOf(value, "a queue", ["Name", "Properties"], source);
  const path = checkName(withSlashes(name));
  return checked({ kind: "queue", path, properties: toProperties(given, path, QUEUE_PROPERTIES, source), rules: [] });
}

function toTopic(value: unknown, source: Source): readonly EntityDescription[] {
  const known = ["Name", "Properties", "Subscriptions"];
  const { Name, Properties: given = {}, Subscriptions = [] } = fieldsOf(value, "a topic", known, source);
  const path = checkName(withSlashes(Name));
  const properties = toProperties(given, path, TOPIC_PROPERTIES, source);
  const subscriptions = listOf(Subscriptions, `Subscriptions of ${path}`).map((each) =>
    locating(each, source, () => toSubscription(each, path, source)),
  );
  return [checked({ kind: "topic", path, properties, rules: [] }), ...subscriptions];
}

function toSubscription(value: unknown, topic: string, source: Source): EntityDescription {
  const known = ["Name", "Properties", "Rules"];
  const { Name, Properties: given = {}, Rules = [] } = fieldsOf(value, `a subscription of ${topic}`, known, source);
  const path = subscriptionPath(topic, checkSubscriptionName(Name));
  const rules = listOf(Rules, `Rules of ${path}`).map((each) =>
    locating(each, source, () => toRule(each, path, source)),
  );
  const names = new Set<string>();
  for (const { name } of rules) {
    if (names.has(name.toLowerCase())) throw new EntityFileError(`${path} has two rules ${name}`);
    names.add(name.toLowerCase());
  }
  return checked({
    kind: "subscription",
    path,
    properties: toProperties(given, path, SUBSCRIPTION_PROPERTIES, source),
    rules: rules.length > 0 ? rules : [{ ...DEFAULT_RULE, createdAt: Date.now() }],
  });
}

function checked(description: EntityDescription): EntityDescription {
  readOptions(description);
  checkLimits(description);
  return description;
}

/** An empty text stands for none, as in the emulator's sample. */
function toProperties(value: unknown, entity: string, known: readonly string[], source: Source): Properties {
  const given = Object.entries(fieldsOf(value, entity, known, source)).filter(([, each]) => each !== "");
  for (const [name, each] of given) {
    if (["string", "number", "boolean"].includes(typeof each)) continue;
    throw new DescriptionError(`${entity}: ${name} must be a string, number or boolean`, { property: name });
  }
  return Object.fromEntries(
    given.map(([name, each]) => [name, String(name.startsWith("Forward") ? withSlashes(each) : each)]),
  );
}

/** Azure's portal, ARM and Terraform write `~` for `/` in the name of an entity. */
function withSlashes(name: unknown): unknown {
  return typeof name === "string" ? name.replaceAll("~", "/") : name;
}

function toRule(value: unknown, subscription: string, source: Source): RuleDescription {
  const { Name: name, Properties: properties } = fieldsOf(
    value,
    `a rule of ${subscription}`,
    ["Name", "Properties"],
    source,
  );
  if (typeof name !== "string" || name === "") throw new EntityFileError(`a rule of ${subscription} has no name`);
  const place = `the rule ${name} of ${subscription}`;
  const known = ["FilterType", "SqlFilter", "CorrelationFilter", "Action"];
  const {
    FilterType: type,
    SqlFilter,
    CorrelationFilter: correlation,
    Action,
  } = fieldsOf(properties, place, known, source);
  if (type !== "Sql" && type !== "Correlation")
    throw new EntityFileError(`${place}: FilterType must be Sql or Correlation`);
  const [filter, filterParameters] =
    type === "Sql" ? toSql(SqlFilter, `${place}: SqlFilter`, source) : [toCorrelation(correlation, place, source)];
  const [action, actionParameters] = Action === undefined ? [] : toSql(Action, `${place}: Action`, source);
  const rule = {
    name,
    filter,
    ...(action !== undefined && { action }),
    ...(filterParameters && { filterParameters }),
    ...(actionParameters && { actionParameters }),
    createdAt: Date.now(),
  };
  try {
    // A rule that only Azure refuses must not prevent the start. Its subscription logs a warning.
    compileRule(rule);
  } catch (error) {
    if (error instanceof SelectorError) throw new EntityFileError(`${place}: ${error.message}`);
    throw error;
  }
  return rule;
}

function toSql(value: unknown, place: string, source: Source): readonly [text: string, parameters?: Parameters] {
  const { SqlExpression: text, Parameters: given } = fieldsOf(
    value,
    place,
    ["SqlExpression", "Parameters", "RequiresPreprocessing"],
    source,
  );
  if (typeof text !== "string") throw new EntityFileError(`${place} has no SqlExpression`);
  return given === undefined ? [text] : [text, toValues(given, "Parameters", place, source)];
}

/** Warnings list the known keys of a correlation filter in this order. */
const SORTED_FIELDS = CORRELATION_FIELDS.toSorted(([one], [other]) => (one < other ? -1 : 1));

function toCorrelation(value: unknown, rule: string, source: Source): CorrelationFilter {
  const place = `${rule}: CorrelationFilter`;
  const known = [...SORTED_FIELDS.map(([name]) => name), "Properties", "RequiresPreprocessing"];
  const given = fieldsOf(value, place, known, source);
  const { Properties: properties = {} } = given;
  const parts = SORTED_FIELDS.flatMap(([name, part]) => {
    const text = given[name];
    if (text === undefined) return [];
    if (typeof text !== "string") throw new EntityFileError(`${place}: ${name} must be a string`);
    return [[part, text] as const];
  });
  return { ...Object.fromEntries(parts), properties: toValues(properties, "Properties", place, source) };
}

function toValues(values: unknown, key: string, place: string, source: Source): Parameters {
  if (typeof values !== "object" || values === null) throw new EntityFileError(`${place}: ${key} is not an object`);
  return Object.fromEntries(Object.keys(values).map((name) => [name, toPropertyValue(values, name, place, source)]));
}

/** The types of the administration API. The file spells out those that JSON lacks. */
const VALUE_TYPES: readonly unknown[] = ["int", "long", "double", "decimal", "boolean", "dateTime", "duration", "null"];

function toPropertyValue(properties: object, name: string, place: string, source: Source): PropertyValue {
  const value: unknown = Reflect.get(properties, name);
  const digits = source.json.digits(properties, name);
  if (digits !== undefined) return { type: "long", value: digits };
  if (typeof value === "string" || typeof value === "number" || typeof value === "boolean") return value;
  const { Type: type, Value: text } = (value ?? {}) as Fields;
  if (!VALUE_TYPES.includes(type) || typeof text !== "string") {
    const example = '{ "Type": "dateTime", "Value": "2030-01-01T00:00:00Z" }';
    throw new EntityFileError(`${place}: ${name} must be a string, a number, a boolean, or a value such as ${example}`);
  }
  const typed = { type: String(type), value: text };
  checkValue(`${place}: ${name}`, typed);
  return typed;
}

const QUEUE_PROPERTIES = [
  "LockDuration",
  "MaxDeliveryCount",
  "DefaultMessageTimeToLive",
  "DeadLetteringOnMessageExpiration",
  "RequiresSession",
  "RequiresDuplicateDetection",
  "DuplicateDetectionHistoryTimeWindow",
  "ForwardTo",
  "ForwardDeadLetteredMessagesTo",
  "AutoDeleteOnIdle",
  "Status",
  "UserMetadata",
  "MaxSizeInMegabytes",
];
/** Nobody receives from a topic, and nobody sends to a subscription. */
const TOPIC_PROPERTIES = QUEUE_PROPERTIES.filter((name) => !/Lock|Delivery|DeadLetter|Session|Forward/.test(name));
const SUBSCRIPTION_PROPERTIES = QUEUE_PROPERTIES.filter((name) => !/Duplicate|MaxSize/.test(name));

function fieldsOf(value: unknown, place: string, known: readonly string[], source: Source): Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new EntityFileError(`${place} is missing, or not an object`);
  }
  const named = "Name" in value && typeof value.Name === "string" ? `${place} (${value.Name})` : place;
  const fields: Record<string, unknown> = {};
  for (const [key, each] of Object.entries(value)) {
    if (each === null || key === "$schema") continue;
    const name = known.find((candidate) => candidate.toLowerCase() === key.toLowerCase());
    const ignored = `${source.json.at(value, key)}${named}: ${key} is ignored`;
    if (name === undefined) source.warnings.push(`${ignored}; the known keys here are ${known.join(", ")}`);
    else if (name !== key && (name in value || name in fields)) source.warnings.push(`${ignored}; ${name} is set too`);
    else fields[name] = each;
  }
  return fields;
}

function listOf(value: unknown, name: string): readonly unknown[] {
  if (Array.isArray(value)) return value as unknown[];
  throw new EntityFileError(`${name} is missing, or not a list`);
}

/** Adds the line to an error in `item`: that of the property which the error names, or else the item's own. */
function locating<T>(item: unknown, { json }: Source, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const isInvalid = error instanceof DescriptionError || error instanceof EntityFileError;
    if (!isInvalid || error instanceof LocatedError) throw error;
    const [, properties] = Object.entries(item ?? {}).find(([key]) => key.toLowerCase() === "properties") ?? [];
    const property = error instanceof DescriptionError ? error.property?.toLowerCase() : undefined;
    const key = Object.keys(properties ?? {}).find((name) => name.toLowerCase() === property);
    throw new LocatedError(json.at(key === undefined ? item : properties, key) + error.message);
  }
}
