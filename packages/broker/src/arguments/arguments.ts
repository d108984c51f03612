/** Applies the table of arguments to queue, exchange and consumer declarations. */
import { type FieldTable, type FieldValue, getField } from "@amqp/codec";
import type { QueuePolicy } from "@amqp/topology";
import { checkKind, isFault, toWord } from "@amqp/translator";
import type { ExchangeSpec } from "../core/virtual-host.ts";
import { isRefusal, type Refusal, refuse, refuseFault } from "../refusals.ts";
import { canonical, toText } from "./canonical.ts";
import { findArgument, type Policy, type QueueType } from "./table.ts";

function refuseArgument(argument: string): Refusal {
  const row = findArgument(argument);
  const text = row !== undefined && "remedy" in row ? row.remedy : "leave it out, or do this in the client";
  return refuse("argument", { argument, text });
}

export interface QueueArguments {
  readonly type: QueueType;
  readonly canonical: string;
  /** The behaviour that the arguments request; undefined for most queues. */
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
    const row = findArgument(argument);
    if (row?.appliesTo !== "queue") return refuseArgument(argument);
    const fault = row.read?.(field, policy, type, table);
    if (fault !== undefined) return refuse("invalid-argument", { argument, queue, text: fault });
    compared.push([argument, field]);
  }
  const isPlain = Object.keys(policy).length === 0;
  return { type, canonical: canonical(compared), policy: isPlain ? undefined : policy };
}

function queueType(queue: string, field: FieldValue | undefined): QueueType | Refusal {
  if (field === undefined) return "classic";
  if (field.type !== "longstr") {
    return refuse("unacceptable-type", { argument: "x-queue-type", queue, wanted: field.type });
  }
  const wanted = toText(field.value);
  if (wanted === "classic" || wanted === "quorum") return wanted;
  if (wanted === "stream") return refuseArgument("x-queue-type=stream");
  return refuse("invalid-queue-type", { queue, wanted });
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
  for (const [name] of table)
    if (name.startsWith("x-") && findArgument(name)?.appliesTo !== "exchange") return refuseArgument(name);
  const settings: { alternate: string | undefined } = { alternate: undefined };
  const compared = new Map<string, FieldValue>();
  for (const [argument, field] of table) {
    const row = findArgument(argument);
    if (row?.appliesTo !== "exchange" || compared.has(argument)) continue;
    const wanted = row.read(field, settings);
    if (wanted !== undefined)
      return refuse("invalid-type", { argument, wanted, exchange: toWord("exchange", exchange) });
    compared.set(argument, field);
  }
  return { ...settings, canonical: canonical([...compared]) };
}

/** The arguments of basic.consume. */
export function consumerArguments(name: string, table: FieldTable): { readonly priority: number } | Refusal {
  const settings = { priority: 0 };
  for (const [argument, field] of table) {
    if (!argument.startsWith("x-")) continue;
    const row = findArgument(argument);
    if (row?.appliesTo !== "consumer") return refuseArgument(argument);
    const text = row.read?.(field, settings);
    if (text !== undefined) return refuse("invalid-argument", { argument, queue: toWord("queue", name), text });
  }
  return settings;
}
