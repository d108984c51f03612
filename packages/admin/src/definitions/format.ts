/**
 * The definitions file of RabbitMQ (`rabbitmqctl export_definitions`, `GET /api/definitions`): its parts that concern
 * exchanges, queues and bindings. A file of one virtual host names none. Format errors are reported together.
 */

import { isDeepStrictEqual } from "node:util";
import { type JsonFile, parseJsonFile } from "@amqp/core/ports";
import type { JsonObject } from "@amqp/protocols";
import { Slices } from "@amqp/util";
import * as v from "valibot";
import { describeIssue, text } from "../input/fields.ts";
import { isObject } from "../input/named-file.ts";
import { nearest } from "../input/nearest.ts";
import { Binding, Exchange, Policy, Queue } from "../input/objects.ts";
import { Entity, type FileEntity } from "./entities.ts";

type Definition<Schema extends v.GenericSchema, Names extends string = "name"> = Readonly<
  v.InferOutput<Schema> & Record<"vhost" | Names, string>
>;

export type ExchangeDefinition = Definition<typeof Exchange>;
/** `type` is the type as the file gives it beside the arguments. */
export type QueueDefinition = Definition<typeof Queue> & { readonly type?: string };
export type BindingDefinition = Definition<typeof Binding, "source" | "destination" | "destination_type">;
export type PolicyDefinition = Definition<typeof Policy>;

export interface ParameterDefinition {
  readonly component: string;
  readonly vhost: string;
  readonly name: string;
  readonly value?: unknown;
}

export interface Definitions {
  /** Without the operator policies. */
  readonly parameters: readonly ParameterDefinition[];
  readonly global_parameters: readonly Pick<ParameterDefinition, "name" | "value">[];
  readonly exchanges: readonly ExchangeDefinition[];
  readonly queues: readonly QueueDefinition[];
  readonly bindings: readonly BindingDefinition[];
  readonly policies: readonly PolicyDefinition[];
  readonly operatorPolicies: readonly PolicyDefinition[];
  readonly vhosts: readonly (JsonObject & { readonly name: string })[];
  readonly users: readonly (JsonObject & { readonly name: string })[];
  readonly permissions: readonly (JsonObject & { readonly user: string; readonly vhost: string })[];
  readonly topic_permissions: readonly (JsonObject & { readonly user: string; readonly vhost: string })[];
  readonly servicebus_entities: readonly FileEntity[];
  /** The counts of items that have no effect here. */
  readonly others: ReadonlyMap<string, number>;
}

/** The reasons why a file cannot be imported, one line each. */
export class BadDefinitions extends Error {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(problems.join("\n"));
    this.problems = problems;
  }
}

const MAX_PROBLEMS = 1_000;

/** Keys that only describe the file and its broker, and declare nothing. */
const METADATA_KEYS: ReadonlySet<string> = new Set([
  "rabbit_version",
  "rabbitmq_version",
  "product_name",
  "product_version",
  "rabbitmq_definition_format",
  "original_vhost_name",
  "original_cluster_name",
  "explanation",
  "metadata",
  "description",
  "default_queue_type",
  "limits",
]);

/**
 * Reads a definitions file.
 * @param vhost of definitions that name none
 * @throws BadDefinitions
 */
export function parseDefinitions(source: string, vhost: string): Definitions {
  const steps = check(parseJson(source), vhost);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}

/**
 * Checks a parsed request like {@link parseDefinitions}. It works in slices, because the gateway is serving clients.
 */
export function checkDefinitions(value: unknown, vhost: string): Promise<Definitions> {
  return new Slices().run(check({ value, duplicates: [], at: () => "", digits: () => undefined }, vhost));
}

/** Validates the file, and yields before each item. */
function* check(json: JsonFile, vhost: string): Generator<void, Definitions> {
  checkSectionNames(json);
  const file = json.value;
  const ignored = json.duplicates.map((duplicate) => `a repeated key (${duplicate})`);
  if (
    !isObject(file) ||
    ![...SECTIONS, "topic_permissions", "global_parameters", "servicebus_entities"].some((part) => part in file)
  ) {
    throw new BadDefinitions(["this is not a definitions file: it has no exchanges, queues or bindings"]);
  }
  const problems: string[] = [];
  const refuse = (...found: readonly string[]): [] => {
    problems.push(...found);
    if (problems.length >= MAX_PROBLEMS)
      throw new BadDefinitions([...problems, "the rest of the file was not checked"]);
    return [];
  };
  const items = function* <T>(
    part: string,
    schema: ItemSchema<T>,
    list: unknown = file[part] ?? [],
  ): Generator<void, T[]> {
    if (!Array.isArray(list)) return refuse(`${json.at(file, part)}${part} is not a list`);
    const valid: T[] = [];
    const names = Object.keys(schema.entries);
    for (const [at, item] of list.entries()) {
      yield;
      if (!isObject(item)) {
        refuse(`${part}[${at}] is not an object`);
        continue;
      }
      ignored.push(...misspellings(item, names));
      const { success, output, issues } = v.safeParse(schema, item);
      const place = ({ path }: v.GenericIssue): string => `${json.at(item, String(path?.[0].key))}${part}[${at}]`;
      if (success) valid.push(output);
      else refuse(...issues.map((issue) => `${place(issue)}.${describeIssue(issue, "is not")}`));
    }
    return valid;
  };
  const [inVhost, orEmpty, value] = [v.nullish(text, vhost), v.nullish(text, ""), v.optional(v.unknown())];
  const named = { vhost: inVhost, name: text };
  const ends = { source: text, destination: text, destination_type: v.nullish(text, "queue") };
  const policy = v.object({ ...named, ...Policy.entries });
  const permission = v.looseObject({ user: orEmpty, vhost: inVhost });
  const parameter = v.object({ component: text, vhost: inVhost, name: orEmpty, value });
  const operatorPolicies = [file.parameters]
    .flat()
    .flatMap((item) => (isOperatorPolicy(item) ? { ...item, ...(item.value as object) } : []));
  const definitions = {
    exchanges: yield* items("exchanges", v.object({ ...named, ...Exchange.entries })),
    queues: (yield* items("queues", v.object({ ...named, ...Queue.entries, type: orEmpty }))).map(withType),
    bindings: yield* items("bindings", v.object({ vhost: inVhost, ...ends, ...Binding.entries })),
    users: yield* items("users", v.looseObject({ name: orEmpty })),
    permissions: yield* items("permissions", permission),
    topic_permissions: yield* items("topic_permissions", permission),
    parameters: (yield* items("parameters", parameter)).filter((item) => !isOperatorPolicy(item)),
    global_parameters: yield* items("global_parameters", v.object({ name: text, value })),
    policies: yield* items("policies", policy),
    operatorPolicies: yield* items("operator policies", policy, operatorPolicies),
    servicebus_entities: yield* items("servicebus_entities", Entity),
    // A file of one virtual host has its properties at the top.
    vhosts: yield* items("vhosts", v.looseObject({ name: text }), file.vhosts ?? [{ ...file, name: vhost }]),
  };
  for (const part of ["exchanges", "queues"] as const)
    for (const problem of contradictions(part, definitions[part])) refuse(problem);
  if (problems.length > 0) throw new BadDefinitions(problems);
  const others = countOthers(file, definitions);
  for (const key of ignored) others.set(key, (others.get(key) ?? 0) + 1);
  // RabbitMQ also exports objects that it created or named itself, such as amq.rabbitmq.log and amq.gen-…. Its own
  // import skips such queues.
  const exchanges = definitions.exchanges.filter((exchange) => exchange.name !== "" && isNamedByClient(exchange));
  const queues = definitions.queues.filter(isNamedByClient);
  const portable = definitions.bindings.filter(({ source }) => !source.startsWith("amq.rabbitmq."));
  const internal = definitions.bindings.length - portable.length;
  if (internal > 0) others.set("bindings to RabbitMQ's own trace, log and event exchanges", internal);
  // Every queue is bound to the default exchange by its name.
  const bindings = portable.filter(
    ({ source, destination: name, destination_type: type, routing_key: key }) =>
      type !== "queue" || (isNamedByClient({ name }) && !(source === "" && key === name)),
  );
  const made = definitions.exchanges.length - exchanges.length;
  if (made > 0) others.set("RabbitMQ's internal exchanges", made);
  const generated = definitions.queues.length - queues.length;
  if (generated > 0) others.set("server-named queues, which clients declare again", generated);
  return { ...definitions, exchanges, queues, bindings, others };
}

const SECTIONS = ["queues", "exchanges", "bindings", "policies", "parameters", "vhosts", "users", "permissions"];

function parseJson(source: string): JsonFile {
  try {
    return parseJsonFile(source);
  } catch (error) {
    throw error instanceof SyntaxError ? new BadDefinitions([error.message]) : error;
  }
}

/** @throws BadDefinitions for a misspelled section */
function checkSectionNames(json: JsonFile): void {
  const file = isObject(json.value) ? json.value : {};
  const misspelled = Object.entries(file).flatMap(([key, value]) => {
    const meant = nearest(key.toLowerCase(), SECTIONS);
    const hasItems = typeof value === "object" && Object.keys(value ?? {}).length > 0;
    if (meant === undefined || meant in file || !hasItems) return [];
    return `${json.at(file, key)}unknown section ${key}: did you mean ${meant}?`;
  });
  if (misspelled.length > 0) throw new BadDefinitions(misspelled);
}

function isNamedByClient({ name }: { readonly name: string }): boolean {
  return !name.startsWith("amq.");
}

/**
 * Finds differing definitions of one name. Otherwise the second would fail after much of the file had been imported.
 */
function contradictions(part: string, items: readonly { readonly vhost: string; readonly name: string }[]): string[] {
  const first = new Map<string, object>();
  return items.flatMap((item, at) => {
    const key = JSON.stringify([item.vhost, item.name]);
    if (isDeepStrictEqual(first.getOrInsert(key, item), item)) return [];
    return [`${part}[${at}]: ${item.name} is defined twice, with different properties: remove one`];
  });
}

/** The type need not be among the arguments: it can be the default of its virtual host. */
function withType({ type, ...queue }: QueueDefinition): QueueDefinition {
  if (type === "classic") return { ...queue, type };
  return type ? { ...queue, arguments: { "x-queue-type": type, ...queue.arguments } } : queue;
}

function countOthers(file: JsonObject, known: object): Map<string, number> {
  const others = new Map<string, number>();
  for (const [part, value] of Object.entries(file)) {
    if (part in known || METADATA_KEYS.has(part) || !Array.isArray(value)) continue;
    if (value.length > 0) others.set(part.replaceAll("_", " "), value.length);
  }
  return others;
}

type ItemSchema<T> = v.GenericSchema<unknown, T> & { readonly entries: object };

function misspellings(item: JsonObject, names: readonly string[]): readonly string[] {
  const unknown = Object.keys(item).filter((key) => !names.includes(key));
  if (unknown.length === 0) return [];
  return names.flatMap((name) => {
    const alike = name in item ? undefined : unknown.find((key) => nearest(key.toLowerCase(), [name]));
    return alike === undefined ? [] : `the key ${alike}, which should be ${name}`;
  });
}

function isOperatorPolicy(item: unknown): item is JsonObject {
  return isObject(item) && item.component === "operator_policy";
}
