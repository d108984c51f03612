/**
 * Reads the entities of a namespace, in Azure or on another gateway, and writes them as the Config.json that the
 * gateway and Microsoft's emulator read.
 */
import { createHmac } from "node:crypto";
import type { Parameters, PropertyValue, RuleDescription } from "@amqp/broker";
import { SEND_DEFAULTS } from "@amqp/servicebus";
import { BootError } from "@amqp/util";
import type { Element } from "@xmldom/xmldom";
import { NAMESPACE } from "./atom.ts";
import { readRule } from "./rule-xml.ts";
import { childOf, childrenOf, readXml, textOf } from "./xml.ts";

export interface Exported {
  /** The file's content. */
  readonly config: unknown;
  /** Details that the file cannot express, one line each. */
  readonly notes: readonly string[];
}

/** Entities that one answer holds. */
const PAGE_SIZE = 100;
const REQUEST_TIMEOUT_MS = 60_000;
/** How .NET writes "never". */
const NEVER = "P10675199DT2H48M5.4775807S";

/** In the file, a subscription without rules gets every message. */
const NO_MATCH = { name: "$Default", filter: "1=0", createdAt: 0 } as const;

const COMMON = ["DefaultMessageTimeToLive", "AutoDeleteOnIdle", "Status", "UserMetadata"];
const SENT_TO = ["RequiresDuplicateDetection", "DuplicateDetectionHistoryTimeWindow", "MaxSizeInMegabytes"];
const RECEIVED = [
  ...["LockDuration", "MaxDeliveryCount", "DeadLetteringOnMessageExpiration", "RequiresSession"],
  ...["ForwardTo", "ForwardDeadLetteredMessagesTo"],
];
const FLAGS = ["RequiresDuplicateDetection", "DeadLetteringOnMessageExpiration", "RequiresSession"];

/** @throws BootError where the namespace does not answer, or the connection string is none */
export async function exportNamespace(connection: string): Promise<Exported> {
  const read = reader(connection);
  const notes: string[] = [];
  const queues = ((await read("$Resources/Queues")) ?? []).map(({ name, description }) => ({
    Name: name,
    Properties: propertiesOf(description, [...COMMON, ...SENT_TO, ...RECEIVED]),
  }));
  const topics: unknown[] = [];
  for (const { name: topic, description } of (await read("$Resources/Topics")) ?? []) {
    const subscriptions: unknown[] = [];
    for (const { name, description: own } of (await read(`${topic}/Subscriptions`)) ?? []) {
      if (name.includes("$")) {
        notes.push(`${topic}/${name} is left out: its JMS client creates it`);
        continue;
      }
      const rules = (await read(`${topic}/Subscriptions/${name}/Rules`))?.map((entry) => {
        const rule = readRule(entry.description, entry.name);
        if (typeof rule === "string") throw new BootError(`${topic}/${name}: ${rule}`, "export another namespace");
        const { filterParameters, actionParameters } = rule;
        if (filterParameters !== undefined || actionParameters !== undefined) {
          notes.push(`rule ${rule.name} of ${topic}/${name} has parameters, which Microsoft's emulator does not read`);
        }
        const values = typeof rule.filter === "string" ? [] : Object.values(rule.filter.properties ?? {});
        if (values.some((value) => typeof plain(value) === "object"))
          notes.push(
            `rule ${rule.name} of ${topic}/${name} has a value with a type, which Microsoft's emulator does not read`,
          );
        return rule;
      });
      if (rules === undefined) continue;
      const [first] = rules;
      const isDefault = rules.length === 1 && first?.name === "$Default" && first.filter === "1=1" && !first.action;
      subscriptions.push({
        Name: name,
        Properties: propertiesOf(own, [...COMMON, ...RECEIVED]),
        Rules: isDefault ? [] : (rules.length === 0 ? [NO_MATCH] : rules).map(toEntry),
      });
    }
    topics.push({
      Name: topic,
      Properties: propertiesOf(description, [...COMMON, ...SENT_TO]),
      Subscriptions: subscriptions,
    });
  }
  const namespace = { Name: NAMESPACE, Queues: queues, Topics: topics };
  return { config: { UserConfig: { Namespaces: [namespace], Logging: { Type: "File" } } }, notes };
}

interface Entry {
  readonly name: string;
  readonly description: Element;
}

/** Reads a list, page after page. Undefined if its topic or subscription does not exist. */
function reader(connection: string): (path: string) => Promise<readonly Entry[] | undefined> {
  const fields = new Map(connection.split(";").map((field) => [field.split("=", 1)[0], field.replace(/^[^=]*=/, "")]));
  const [endpoint, name, key] = ["Endpoint", "SharedAccessKeyName", "SharedAccessKey"].map((each) => fields.get(each));
  const host = URL.parse((endpoint ?? "").replace(/^sb:/, "https:"))?.host;
  if (host === undefined || name === undefined || key === undefined) {
    const remedy = 'copy it from Azure: "Endpoint=sb://<host>/;SharedAccessKeyName=<name>;SharedAccessKey=<key>"';
    throw new BootError("this is not a connection string of a Service Bus namespace", remedy);
  }
  const base = `${fields.get("UseDevelopmentEmulator") === "true" ? "http" : "https"}://${host}`;
  const resource = encodeURIComponent(`${base}/`);
  const expiry = Math.round(Date.now() / 1_000) + 3_600;
  const signature = encodeURIComponent(createHmac("sha256", key).update(`${resource}\n${expiry}`).digest("base64"));
  const headers = { Authorization: `SharedAccessSignature sr=${resource}&sig=${signature}&se=${expiry}&skn=${name}` };
  const readPage = async (path: string, skip: number): Promise<readonly Entry[] | undefined> => {
    const url = `${base}/${encodeURI(path)}?api-version=2021-05&$skip=${skip}&$top=${PAGE_SIZE}`;
    let text: string;
    try {
      const response = await fetch(url, { headers, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
      text = await response.text();
      // The entity that owns this list was deleted during the export.
      if (response.status === 404 && !path.startsWith("$")) return undefined;
      if (!response.ok) throw new Error(`${response.status} ${textOf(childOf(readXml(text), "Detail")) ?? ""}`);
    } catch (error) {
      const { message, cause } = error as Error;
      const why = cause instanceof Error ? cause.message : message;
      throw new BootError(`cannot list the entities of ${host} (${why.trim()})`, "use a key with the Manage right", {
        cause: error,
      });
    }
    return childrenOf(readXml(text), "entry").flatMap((entry) => {
      const description = childrenOf(childOf(entry, "content"))[0];
      return description === undefined ? [] : [{ name: textOf(childOf(entry, "title")) ?? "", description }];
    });
  };
  return async (path) => {
    const entries: Entry[] = [];
    for (;;) {
      const page = await readPage(path, entries.length);
      if (page === undefined) return undefined;
      entries.push(...page);
      if (page.length < PAGE_SIZE) return entries;
    }
  };
}

/** The properties that the file format has, without empty and default values. */
function propertiesOf(description: Element, names: readonly string[]): Readonly<Record<string, unknown>> {
  const properties: Record<string, unknown> = {};
  // The file has no partitions, and without them Azure allows no such size.
  const isPartitioned = textOf(childOf(description, "EnablePartitioning")) === "true";
  for (const name of names) {
    const text = textOf(childOf(description, name)) ?? "";
    if (["", NEVER].includes(text) || (name === "Status" && text === "Active")) continue;
    if (name === "MaxSizeInMegabytes" && (text === SEND_DEFAULTS.MaxSizeInMegabytes || isPartitioned)) continue;
    if (name === "MaxDeliveryCount" || name === "MaxSizeInMegabytes") properties[name] = Number(text);
    else if (FLAGS.includes(name)) properties[name] = text === "true";
    else properties[name] = name.startsWith("Forward") ? text.replace(/^[^:]+:\/\/[^/]+\//, "") : text;
  }
  return properties;
}

function toEntry({ name, filter, action, filterParameters, actionParameters }: RuleDescription): unknown {
  const Action = action === undefined || action === "" ? {} : { Action: toSql(action, actionParameters) };
  if (typeof filter === "string") {
    return { Name: name, Properties: { FilterType: "Sql", SqlFilter: toSql(filter, filterParameters), ...Action } };
  }
  const { properties = {}, ...parts } = filter;
  const texts = Object.entries(parts).map(([part, text]) => [part.charAt(0).toUpperCase() + part.slice(1), text]);
  const Properties = Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, plain(value)]));
  const CorrelationFilter = { ...Object.fromEntries(texts), ...(Object.keys(Properties).length > 0 && { Properties }) };
  return { Name: name, Properties: { FilterType: "Correlation", CorrelationFilter, ...Action } };
}

function toSql(SqlExpression: string, parameters: Parameters | undefined): unknown {
  if (parameters === undefined) return { SqlExpression };
  const values = Object.entries(parameters).map(([name, value]) => [
    name,
    // SQL computes in the type of a number, and JSON's whole numbers are longs.
    typeof value === "object" && /^(int|double)$/.test(value.type)
      ? { Type: value.type, Value: value.value }
      : plain(value),
  ]);
  return { SqlExpression, Parameters: Object.fromEntries(values) };
}

/** A value that JSON would change is written with its type. */
function plain(value: PropertyValue): string | number | boolean | { readonly Type: string; readonly Value: string } {
  if (typeof value !== "object") return value;
  const { type, value: text } = value;
  if (type === "boolean") return /^(true|1)$/i.test(text.trim());
  if (type === "double" || (/^(int|long)$/.test(type) && Number.isSafeInteger(Number(text)))) return Number(text);
  // Python's SDK labels every whole number as an int.
  if (type === "int") return { Type: "long", Value: text };
  return /^(long|decimal|dateTime|duration|null)$/.test(type) ? { Type: type, Value: text } : text;
}
