/**
 * The `x-` arguments: which are accepted, and the canonical form in which declarations are compared.
 *
 * Responsibilities: an argument that would change behaviour and is not implemented is refused by its name, never ignored; one
 * that only says where or how a broker stores a queue is accepted, since JetStream decides that here.
 * Used by: methods exchange, queue, basic. Separate because it is pure, and its law is tested alone: two tables with the same
 * meaning have one canonical form, whatever their order and integer widths.
 */
import { type FieldTable, type FieldValue, getField } from "@amqp/codec";
import type { QueuePolicy } from "@amqp/topology";
import { checkKind, isFault, toWord } from "@amqp/translator";
import type { ExchangeSpec } from "../core/virtual-host.ts";
import { isRefusal, type Refusal, refuse, refuseFault } from "../refusals.ts";

/** Placement and storage of a queue: compared for equivalence as RabbitMQ does, otherwise without effect. */
const PLACEMENT: ReadonlySet<string> = new Set([
  "x-queue-mode",
  "x-queue-version",
  "x-queue-master-locator",
  "x-queue-leader-locator",
  "x-quorum-initial-group-size",
]);

const LENGTH = "limit the age of messages with x-message-ttl, or the stream with AMQP_STREAM_MAX_BYTES";

/** What to do instead of asking for it. */
const REMEDIES: Readonly<Record<string, string>> = {
  "x-max-length": LENGTH,
  "x-max-length-bytes": LENGTH,
  "x-overflow": LENGTH,
  "x-max-priority": "use a queue for each priority",
  "x-queue-type=stream": "use quorum, or read the messages from NATS (AMQP_STREAM_KEEP)",
  "x-stream-offset": "read the messages from NATS (AMQP_STREAM_KEEP)",
  "x-consumer-timeout": "set AMQP_CONSUMER_TIMEOUT",
};

function refuseArgument(argument: string): Refusal {
  return refuse("argument", { argument, text: REMEDIES[argument] ?? "leave it out, or do this in the client" });
}

export interface QueueArguments {
  readonly type: "classic" | "quorum";
  readonly canonical: string;
  /** What they ask for; undefined for most queues. */
  readonly policy: QueuePolicy | undefined;
}

/** The arguments of queue.declare; those without `x-` are the client's own, which RabbitMQ does not compare either. */
export function queueArguments(name: string, table: FieldTable): QueueArguments | Refusal {
  const queue = toWord("queue", name);
  const compared: [string, FieldValue][] = [];
  const policy: Policy = {};
  const type = queueType(queue, getField(table, "x-queue-type"));
  if (isRefusal(type)) return type;
  for (const [argument, field] of table) {
    if (argument === "x-queue-type" || !argument.startsWith("x-")) continue;
    const read = POLICY[argument];
    if (read === undefined && !PLACEMENT.has(argument)) return refuseArgument(argument);
    const fault = read?.(field, policy, type, table);
    if (fault !== undefined) return refuse("invalid-argument", { argument, queue, text: fault });
    compared.push([argument, field]);
  }
  const isPlain = Object.keys(policy).length === 0;
  return { type, canonical: canonical(compared), policy: isPlain ? undefined : policy };
}

function queueType(queue: string, field: FieldValue | undefined): QueueArguments["type"] | Refusal {
  if (field === undefined) return "classic";
  if (field.type !== "longstr") {
    return refuse("unacceptable-type", { argument: "x-queue-type", queue, wanted: field.type });
  }
  const wanted = text(field.value);
  if (wanted === "classic" || wanted === "quorum") return wanted;
  if (wanted === "stream") return refuseArgument("x-queue-type=stream");
  return refuse("invalid-queue-type", { queue, wanted });
}

type Policy = { -readonly [K in keyof QueuePolicy]: QueuePolicy[K] };

/** Reads an argument into the policy; returns what is wrong with it, in RabbitMQ's words. */
type ReadArgument = (
  field: FieldValue,
  policy: Policy,
  type: QueueArguments["type"],
  table: FieldTable,
) => string | undefined;

const POLICY: Readonly<Record<string, ReadArgument>> = {
  "x-message-ttl": (field, policy) => readInteger(field, 0, (ttl) => (policy.ttl = ttl)),
  "x-expires": (field, policy) => readInteger(field, 1, (expires) => (policy.expires = expires)),
  "x-delivery-limit": (field, policy, type) => {
    if (type !== "quorum") return "only a quorum queue has a delivery limit";
    // So applications ask RabbitMQ for none, which has one by default.
    if ((toInteger(field) ?? 0) < 0) return undefined;
    return readInteger(field, 0, (limit) => (policy.deliveryLimit = limit));
  },
  "x-single-active-consumer": (field, policy) => {
    if (field.type !== "bool") return `{unacceptable_type,${field.type}}`;
    if (field.value) policy.isSingleActive = true;
    return undefined;
  },
  "x-dead-letter-exchange": (field, policy, _, table) => {
    if (field.type !== "longstr") return `{unacceptable_type,${field.type}}`;
    const key = getField(table, "x-dead-letter-routing-key");
    const routed = key?.type === "longstr" ? { key: text(key.value) } : {};
    policy.deadLetter = { exchange: toWord("exchange", text(field.value)), ...routed };
    return undefined;
  },
  "x-dead-letter-routing-key": (field, _, __, table) => {
    if (field.type !== "longstr") return `{unacceptable_type,${field.type}}`;
    if (Buffer.byteLength(field.value) > KEY_OCTETS) return `a routing key has at most ${KEY_OCTETS} octets`;
    return getField(table, "x-dead-letter-exchange") === undefined ? "routing_key_but_no_dlx_defined" : undefined;
  },
};

const KEY_OCTETS = 255;

/** Ten years, the longest time that RabbitMQ takes. */
const LARGEST = 315_360_000_000;

function readInteger(field: FieldValue, least: number, take: (value: number) => void): string | undefined {
  const number = toInteger(field);
  if (number === undefined) return `{unacceptable_type,${field.type}}`;
  if (number < 0) return `{value_negative,${number}}`;
  if (number < least) return `{value_zero,${number}}`;
  if (number > LARGEST) return `{value_too_large,${number}}`;
  take(number);
  return undefined;
}

function toInteger({ type, value }: FieldValue): number | undefined {
  const isInteger = type !== "timestamp" && (typeof value === "bigint" || Number.isInteger(value));
  return isInteger ? Number(value) : undefined;
}

export interface ExchangeArguments {
  readonly alternate: string | undefined;
  readonly canonical: string;
}

/** The arguments of exchange.declare. A kind that is not implemented is refused before the arguments that go with it. */
export function exchangeArguments(
  { name: exchange, kind }: Pick<ExchangeSpec, "name" | "kind">,
  table: FieldTable,
): ExchangeArguments | Refusal {
  const known = checkKind(kind);
  if (isFault(known)) return refuseFault(known);
  for (const [name] of table) if (name.startsWith("x-")) return refuseArgument(name);
  const found = table.find(([name]) => name === "alternate-exchange");
  if (found === undefined) return { alternate: undefined, canonical: "" };
  const [argument, value] = found;
  if (value.type !== "longstr") {
    return refuse("invalid-type", { argument, wanted: value.type, exchange: toWord("exchange", exchange) });
  }
  return { alternate: text(value.value), canonical: canonical([found]) };
}

/** The arguments of basic.consume. `x-cancel-on-ha-failover` asks for nothing that can happen here. */
export function consumerArguments(name: string, table: FieldTable): { readonly priority: number } | Refusal {
  let priority = 0;
  for (const [argument, field] of table) {
    if (argument === "x-priority") {
      const wanted = toInteger(field);
      const text = `"expected integer, got ${field.type}"`;
      if (wanted === undefined) return refuse("invalid-argument", { argument, queue: toWord("queue", name), text });
      priority = wanted;
    } else if (argument.startsWith("x-") && argument !== "x-cancel-on-ha-failover") return refuseArgument(argument);
  }
  return { priority };
}

/** Sorted by name, the first of a repeated name, integers of every width alike; empty for an empty table. */
export function canonical(table: FieldTable): string {
  if (table.length === 0) return "";
  return JSON.stringify(canonicalTable(table));
}

type Canonical = readonly [type: string, value: unknown];

function canonicalTable(table: FieldTable): readonly (readonly [string, Canonical])[] {
  const first = new Map<string, Canonical>();
  for (const [name, value] of table) if (!first.has(name)) first.set(name, canonicalValue(value));
  return [...first].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

function canonicalValue(field: FieldValue): Canonical {
  switch (field.type) {
    case "int8":
    case "uint8":
    case "int16":
    case "uint16":
    case "int16-standard":
    case "int32":
    case "uint32":
    case "int64":
    case "int64-standard":
      return ["int", String(field.value)];
    case "float":
    case "double":
      return ["float", String(field.value)];
    case "timestamp":
      return ["timestamp", String(field.value)];
    case "longstr":
      return ["longstr", typeof field.value === "string" ? field.value : ["octets", hex(field.value)]];
    case "bytes":
      return ["bytes", hex(field.value)];
    case "decimal":
      return ["decimal", `${field.value.unscaled}e-${field.value.scale}`];
    case "array":
      return ["array", field.value.map(canonicalValue)];
    case "table":
      return ["table", canonicalTable(field.value)];
    case "bool":
    case "void":
      return [field.type, field.value];
  }
}

function hex(octets: Uint8Array): string {
  return Buffer.from(octets.buffer, octets.byteOffset, octets.byteLength).toString("hex");
}

function text(value: string | Uint8Array): string {
  return typeof value === "string" ? value : hex(value);
}
