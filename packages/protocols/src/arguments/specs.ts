/** Turns a declaration of any front end into the core's spec. */
import type { FieldTable } from "@amqp/codec";
import { type ExchangeSpec, isRefusal, type QueueSpec, type Refusal } from "@amqp/core/ports";
import { type ArgumentRules, exchangeArguments, queueArguments, rulesFor } from "./arguments.ts";

export function queueSpec(
  queue: Pick<QueueSpec, "name" | "durable" | "exclusive" | "autoDelete">,
  table: FieldTable,
  rules: ArgumentRules,
): QueueSpec | Refusal {
  const args = queueArguments(queue.name, table, rulesFor(rules, queue));
  return isRefusal(args) ? args : { ...queue, type: args.type, arguments: args.canonical, policy: args.policy };
}

export function exchangeSpec(
  exchange: Pick<ExchangeSpec, "name" | "kind" | "durable" | "autoDelete" | "internal">,
  table: FieldTable,
  rules: ArgumentRules,
): ExchangeSpec | Refusal {
  const args = exchangeArguments(exchange, table, rules);
  if (isRefusal(args)) return args;
  return { ...exchange, arguments: args.canonical, alternate: args.alternate, faultIfNew: args.faultIfNew };
}
