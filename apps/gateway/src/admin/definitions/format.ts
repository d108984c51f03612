/**
 * The definitions file of RabbitMQ (`rabbitmqctl export_definitions`, `GET /api/definitions`): its parts that concern
 * exchanges, queues and bindings. A file of one virtual host names none. All format errors are reported together.
 */
import { isDeepStrictEqual } from "node:util";
import { type JsonFile, type JsonObject, parseJsonFile } from "@amqp/broker/internal";
import { isObject } from "../../config/named-file.ts";
import { nearest } from "../../config/nearest.ts";

export interface ExchangeDefinition {
  readonly vhost: string;
  readonly name: string;
  readonly type: string;
  readonly durable: boolean;
  readonly auto_delete: boolean;
  readonly internal: boolean;
  readonly arguments: JsonObject;
}

export interface QueueDefinition {
  /** The type as the file gives it beside the arguments. */
  readonly type?: string;
  readonly vhost: string;
  readonly name: string;
  readonly durable: boolean;
  readonly auto_delete: boolean;
  readonly arguments: JsonObject;
}

export interface BindingDefinition {
  readonly vhost: string;
  readonly source: string;
  readonly destination: string;
  readonly destination_type: string;
  readonly routing_key: string;
  readonly arguments: JsonObject;
}

export interface PolicyDefinition {
  readonly vhost: string;
  readonly name: string;
  readonly pattern: string;
  readonly "apply-to": string;
  readonly definition: JsonObject;
  readonly priority: number;
}

export interface ParameterDefinition {
  readonly component: string;
  readonly vhost: string;
  readonly name: string;
  readonly value: unknown;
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
export function parseDefinitions(text: string, vhost: string): Definitions {
  const json = parseSections(text);
  const file = json.value;
  const ignored = json.duplicates.map((duplicate) => `a repeated key (${duplicate})`);
  if (!isObject(file) || ![...SECTIONS, "topic_permissions", "global_parameters"].some((part) => part in file)) {
    throw new BadDefinitions(["this is not a definitions file: it has no exchanges, queues or bindings"]);
  }
  const problems: string[] = [];
  const items = <T>(part: string, read: (item: Reader) => T, list: unknown = file[part] ?? []): T[] => {
    if (!Array.isArray(list)) {
      problems.push(`${json.at(file, part)}${part} is not a list`);
      return [];
    }
    return list.map((item: unknown, at) => read(new Reader(item, `${part}[${at}]`, { json, problems, ignored })));
  };
  const readPolicy = (item: Reader): PolicyDefinition => ({
    vhost: item.text("vhost", vhost),
    name: item.text("name"),
    pattern: item.text("pattern"),
    "apply-to": item.text("apply-to", "all"),
    definition: item.object("definition"),
    priority: item.number("priority", 0),
  });
  const operatorPolicies = Array.isArray(file.parameters) ? file.parameters.filter(isOperatorPolicy) : [];
  const definitions = {
    exchanges: items("exchanges", (item) => ({
      vhost: item.text("vhost", vhost),
      name: item.text("name"),
      type: item.text("type", "direct"),
      durable: item.flag("durable", true),
      auto_delete: item.flag("auto_delete", false),
      internal: item.flag("internal", false),
      arguments: item.object("arguments"),
    })),
    queues: items("queues", (item) => ({
      vhost: item.text("vhost", vhost),
      name: item.text("name"),
      durable: item.flag("durable", true),
      auto_delete: item.flag("auto_delete", false),
      ...(item.text("type", "") === "classic" && { type: "classic" }),
      arguments: withType(item.text("type", "classic"), item.object("arguments")),
    })),
    bindings: items("bindings", (item) => ({
      vhost: item.text("vhost", vhost),
      source: item.text("source"),
      destination: item.text("destination"),
      destination_type: item.text("destination_type", "queue"),
      routing_key: item.text("routing_key", ""),
      arguments: item.object("arguments"),
    })),
    users: items("users", (item) => ({ ...item.fields, name: item.text("name", "") })),
    permissions: items("permissions", (item) => ({
      ...item.fields,
      user: item.text("user", ""),
      vhost: item.text("vhost", vhost),
    })),
    topic_permissions: items("topic_permissions", (item) => ({
      ...item.fields,
      user: item.text("user", ""),
      vhost: item.text("vhost", vhost),
    })),
    parameters: items("parameters", (item) => ({
      component: item.text("component"),
      vhost: item.text("vhost", vhost),
      name: item.text("name", ""),
      value: item.fields.value,
    })).filter((item) => !isOperatorPolicy(item)),
    global_parameters: items("global_parameters", (item) => ({ name: item.text("name"), value: item.fields.value })),
    policies: items("policies", readPolicy),
    operatorPolicies: items(
      "operator policies",
      readPolicy,
      operatorPolicies.map((item) => ({ ...item, ...(item.value as object) })),
    ),
    // A file of one virtual host has its properties at the top.
    vhosts: items(
      "vhosts",
      (item) => ({ ...item.fields, name: item.text("name") }),
      file.vhosts ?? [{ ...file, name: vhost }],
    ),
  };
  problems.push(...contradictions("exchanges", definitions.exchanges), ...contradictions("queues", definitions.queues));
  if (problems.length > 0) throw new BadDefinitions(problems);
  const others = countOthers(file, definitions);
  for (const key of ignored) others.set(key, (others.get(key) ?? 0) + 1);
  // RabbitMQ also exports objects that it created or named itself, such as amq.rabbitmq.log and amq.gen-…. Its own import skips
  // such queues.
  const exchanges = definitions.exchanges.filter((exchange) => exchange.name !== "" && isNamedByClient(exchange));
  const queues = definitions.queues.filter(isNamedByClient);
  // Every queue is bound to the default exchange by its name.
  const bindings = definitions.bindings.filter(
    ({ source, destination: name, destination_type: type, routing_key: key }) =>
      type !== "queue" || (isNamedByClient({ name }) && !(source === "" && key === name)),
  );
  const made = definitions.exchanges.length - exchanges.length;
  if (made > 0) others.set("exchanges that only RabbitMQ makes", made);
  const named = definitions.queues.length - queues.length;
  if (named > 0) others.set("queues that the server named, which clients declare anew", named);
  return { ...definitions, exchanges, queues, bindings, others };
}

const SECTIONS = ["queues", "exchanges", "bindings", "policies", "parameters", "vhosts", "users", "permissions"];

/** @throws BadDefinitions for invalid JSON or a misspelled section */
function parseSections(text: string): JsonFile {
  let json: JsonFile;
  try {
    json = parseJsonFile(text);
  } catch (error) {
    throw error instanceof SyntaxError ? new BadDefinitions([error.message]) : error;
  }
  const file = isObject(json.value) ? json.value : {};
  const misspelled = Object.entries(file).flatMap(([key, value]) => {
    const meant = nearest(key.toLowerCase(), SECTIONS);
    const hasItems = typeof value === "object" && Object.keys(value ?? {}).length > 0;
    if (meant === undefined || meant in file || !hasItems) return [];
    return `${json.at(file, key)}unknown section ${key}: did you mean ${meant}?`;
  });
  if (misspelled.length > 0) throw new BadDefinitions(misspelled);
  return json;
}

function isNamedByClient({ name }: { readonly name: string }): boolean {
  return !name.startsWith("amq.");
}

/** Finds differing definitions of one name. Otherwise the second would fail after much of the file had been imported. */
function contradictions(part: string, items: readonly { readonly vhost: string; readonly name: string }[]): string[] {
  const first = new Map<string, object>();
  return items.flatMap((item, at) => {
    const key = JSON.stringify([item.vhost, item.name]);
    const other = first.get(key);
    if (other === undefined) first.set(key, item);
    if (other === undefined || isDeepStrictEqual(other, item)) return [];
    return [`${part}[${at}]: ${item.name} is there twice, with different properties: remove one`];
  });
}

/** The type need not be among the arguments: it can be the default of its virtual host. */
function withType(type: string, args: JsonObject): JsonObject {
  return type === "classic" || "x-queue-type" in args ? args : { "x-queue-type": type, ...args };
}

function countOthers(file: JsonObject, known: object): Map<string, number> {
  const others = new Map<string, number>();
  for (const [part, value] of Object.entries(file)) {
    if (part in known || METADATA_KEYS.has(part) || !Array.isArray(value)) continue;
    if (value.length > 0) others.set(part.replaceAll("_", " "), value.length);
  }
  return others;
}

interface Source {
  readonly json: JsonFile;
  readonly problems: string[];
  /** Keys without effect. */
  readonly ignored: string[];
}

/** Reads one definition and records its problems. */
class Reader {
  readonly #item: JsonObject;
  readonly #place: string;
  readonly #source: Source;

  constructor(item: unknown, place: string, source: Source) {
    if (!isObject(item)) source.problems.push(`${place} is not an object`);
    this.#item = isObject(item) ? item : {};
    this.#place = place;
    this.#source = source;
  }

  get fields(): JsonObject {
    return this.#item;
  }

  text(name: string, fallback?: string): string {
    return this.#read(name, fallback, "", (value) => typeof value === "string", "a string");
  }

  flag(name: string, fallback: boolean): boolean {
    return this.#read(name, fallback, false, (value) => typeof value === "boolean", "true or false");
  }

  number(name: string, fallback: number): number {
    return this.#read(name, fallback, 0, (value) => typeof value === "number", "a number");
  }

  object(name: string): JsonObject {
    // Some versions export a table as a list of pairs, and an empty one as [].
    const value = this.#item[name];
    if (Array.isArray(value) && value.every((pair) => Array.isArray(pair) && pair.length === 2))
      return Object.fromEntries(value);
    return this.#read<JsonObject>(name, {}, {}, isObject, "an object");
  }

  #read<T>(name: string, fallback: T | undefined, empty: T, fits: (value: unknown) => boolean, what: string): T {
    const { json, problems, ignored } = this.#source;
    const alike = name in this.#item ? undefined : Object.keys(this.#item).find((key) => isMisspelling(key, name));
    if (alike !== undefined) ignored.push(`the key ${alike}, which should be ${name}`);
    const value = this.#item[name] ?? fallback;
    if (value !== undefined && fits(value)) return value as T;
    problems.push(
      `${json.at(this.#item, name)}${this.#place}.${name} is ${value === undefined ? "missing" : `not ${what}`}`,
    );
    return empty;
  }
}

function isMisspelling(key: string, name: string): boolean {
  return nearest(key.toLowerCase(), [name]) !== undefined;
}

function isOperatorPolicy(item: unknown): item is JsonObject {
  return isObject(item) && item.component === "operator_policy";
}
