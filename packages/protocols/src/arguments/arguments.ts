/** Applies the table of arguments to queue, exchange and consumer declarations. */

import { type FieldTable, type FieldValue, getField } from "@amqp/codec";
import {
  checkExchangeKind,
  DELAYED_KIND,
  type ExchangeSpec,
  isRefusal,
  type QueueSpec,
  type Refusal,
  refuse,
  refuseFault,
  serves,
  type VirtualHost,
} from "@amqp/core/ports";
import { type QueuePolicy, toQueuePolicy } from "@amqp/topology";
import { isFault, toWord } from "@amqp/translator";
import { canonical, toText } from "./canonical.ts";
import {
  type ConsumerSettings,
  findArgument,
  findConsumerArgument,
  type QueueType,
  type Settings,
  toInteger,
  typeFault,
} from "./table.ts";

/** The virtual host's settings that decide how arguments are read. */
export type ArgumentRules = Pick<VirtualHost, "profile" | "defaultQueueType">;

/** As in RabbitMQ, the default type applies only to a queue that can be a quorum queue. */
export function rulesFor(
  { profile = "hip", defaultQueueType }: ArgumentRules,
  { durable, exclusive, autoDelete }: Pick<QueueSpec, "durable" | "exclusive" | "autoDelete">,
): ArgumentRules {
  return durable && !exclusive && !autoDelete ? { profile, defaultQueueType } : { profile };
}

/**
 * Whether the profile accepts an argument that does not apply. One with a remedy has an effect in RabbitMQ, and stays
 * refused.
 */
function isIgnored(argument: string, { profile }: ArgumentRules): boolean {
  const row = findArgument(argument, profile);
  return serves(profile, "all-arguments") && (row === undefined || row.appliesTo !== undefined);
}

function refuseArgument(argument: string): Refusal {
  const row = findArgument(argument);
  const text = row !== undefined && "remedy" in row ? row.remedy : "leave it out, or set AMQP_PROFILE=rabbitmq";
  return refuse("argument", { argument, text });
}

/** This argument only names a server-named queue, and is not stored with it. */
export const NAME_PREFIX = "x-name-prefix";

export interface QueueArguments {
  readonly type: QueueType;
  readonly canonical: string;
  /** The behaviour that the arguments request; undefined for most queues. */
  readonly policy: QueuePolicy | undefined;
}

/** The arguments of queue.declare; those without `x-` are the client's own, which RabbitMQ does not compare either. */
export function queueArguments(name: string, table: FieldTable, rules: ArgumentRules = {}): QueueArguments | Refusal {
  const queue = toWord("queue", name);
  const compared: [string, FieldValue][] = [];
  const settings: Settings = {};
  const type = queueType(queue, getField(table, "x-queue-type"), rules);
  if (isRefusal(type)) return type;
  const ignored: [string, FieldValue][] = [];
  for (const [argument, field] of table) {
    if (argument === "x-queue-type" || argument === NAME_PREFIX) continue;
    const row = findArgument(argument, rules.profile);
    if (row?.appliesTo !== "queue") {
      if (isIgnored(argument, rules)) ignored.push([argument, field]);
      else if (argument.startsWith("x-")) return refuseArgument(argument);
      continue;
    }
    const fault = typeFault(argument, type) ?? row.read?.(field, settings, type);
    if (fault !== undefined) return refuse("invalid-argument", { argument, queue, text: fault });
    compared.push([argument, field]);
  }
  if (settings.deadLetterKey !== undefined && settings.deadLetterExchange === undefined)
    return refuse("invalid-argument", {
      argument: "x-dead-letter-routing-key",
      queue,
      text: "routing_key_but_no_dlx_defined",
    });
  // RabbitMQ's quorum queues accept this value and fall back to the default.
  if (type === "quorum" && settings.overflow === "reject-publish-dlx") settings.overflow = "drop-head";
  const policy = toQueuePolicy(settings);
  const isPlain = Object.keys(policy).length === 0;
  return { type, canonical: canonical(compared, ignored), policy: isPlain ? undefined : policy };
}

function queueType(queue: string, field: FieldValue | undefined, rules: ArgumentRules): QueueType | Refusal {
  if (field === undefined) return rules.defaultQueueType ?? "classic";
  if (field.type !== "longstr") {
    return refuse("unacceptable-type", { argument: "x-queue-type", queue, wanted: field.type });
  }
  const wanted = toText(field.value);
  if (wanted === "classic" || wanted === "quorum") return wanted;
  if (wanted === "stream")
    return serves(rules.profile, "stream-queues") ? wanted : refuseArgument("x-queue-type=stream");
  return refuse("invalid-queue-type", { queue, wanted });
}

/** The arguments by which these types of exchange route. */
const OWN_ARGUMENTS: Readonly<Record<string, readonly string[]>> = {
  "x-consistent-hash": ["hash-header", "hash-property"],
  "x-federation-upstream": ["x-max-hops", "x-downstream-name", "x-downstream-vhost"],
};
const HASH_PROPERTIES: readonly unknown[] = ["message_id", "correlation_id", "timestamp"];

export interface ExchangeArguments {
  readonly alternate: string | undefined;
  readonly canonical: string;
  readonly faultIfNew?: ExchangeSpec["faultIfNew"];
}

/**
 * The arguments of exchange.declare. A kind that is not implemented is refused before the arguments that go with it.
 */
export function exchangeArguments(
  { name: exchange, kind }: Pick<ExchangeSpec, "name" | "kind">,
  table: FieldTable,
  rules: ArgumentRules = {},
): ExchangeArguments | Refusal {
  const isDelayed = kind === DELAYED_KIND && serves(rules.profile, "delayed-messages");
  const delayedType = isDelayed ? getField(table, "x-delayed-type") : undefined;
  const known = checkExchangeKind(delayedType?.type === "longstr" ? toText(delayedType.value) : kind, rules.profile);
  if (isFault(known) && !isDelayed) return refuseFault(known);
  const own = OWN_ARGUMENTS[isFault(known) ? "" : known] ?? [];
  const compared = new Map<string, FieldValue>(table.filter(([name]) => own.includes(name)));
  const faultIfNew = isFault(known) ? refuse("invalid-delayed-type") : checkOwnArguments(exchange, known, compared);
  if (delayedType !== undefined) compared.set("x-delayed-type", delayedType);
  const foreign = table.filter(
    ([name]) => !compared.has(name) && findArgument(name, rules.profile)?.appliesTo !== "exchange",
  );
  const ignored = serves(rules.profile, "all-arguments") ? foreign : [];
  for (const [name] of foreign) if (ignored.length === 0 && name.startsWith("x-")) return refuseArgument(name);
  const settings: { alternate: string | undefined } = { alternate: undefined };
  for (const [argument, field] of table) {
    const row = findArgument(argument, rules.profile);
    if (row?.appliesTo !== "exchange" || compared.has(argument)) continue;
    const wanted = row.read(field, settings);
    if (wanted !== undefined)
      return refuse("invalid-type", { argument, wanted, exchange: toWord("exchange", exchange) });
    compared.set(argument, field);
  }
  return { ...settings, canonical: canonical([...compared], ignored), ...(faultIfNew && { faultIfNew }) };
}

function checkOwnArguments(exchange: string, kind: string, own: ReadonlyMap<string, FieldValue>): Refusal | undefined {
  if (kind === "x-federation-upstream") {
    const hops = own.get("x-max-hops") ?? ({ type: "void", value: null } as const);
    if (toInteger(hops) !== undefined) return undefined;
    return refuse("invalid-type", {
      argument: "x-max-hops",
      wanted: hops.type,
      exchange: toWord("exchange", exchange),
    });
  }
  for (const [name, { type, value }] of own) {
    const isKnown = name === "hash-header" ? type === "longstr" : HASH_PROPERTIES.includes(value);
    if (!isKnown || own.size > 1) return refuse("invalid-hash-source");
  }
  return undefined;
}

/** The arguments of basic.consume. */
export function consumerArguments(
  name: string,
  table: FieldTable,
  rules: ArgumentRules = {},
): Readonly<ConsumerSettings> | Refusal {
  const settings: ConsumerSettings = { priority: 0 };
  for (const [argument, field] of table) {
    if (!argument.startsWith("x-")) continue;
    const row = findConsumerArgument(argument, rules.profile);
    if (row?.appliesTo !== "consumer") {
      if (isIgnored(argument, rules)) continue;
      return refuseArgument(argument);
    }
    const text = row.read?.(field, settings);
    if (text !== undefined) return refuse("invalid-argument", { argument, queue: toWord("queue", name), text });
  }
  return settings;
}

/** Refuses the arguments of basic.consume that are for another type of queue. */
export function checkConsumerArguments(name: string, table: FieldTable, type: QueueType): Refusal | undefined {
  for (const [argument] of table) {
    const text = findArgument(argument, "rabbitmq")?.appliesTo === "consumer" ? typeFault(argument, type) : undefined;
    if (text !== undefined) return refuse("invalid-argument", { argument, queue: toWord("queue", name), text });
  }
  return undefined;
}
