/** Turns a declaration of any front end into the core's spec. */
import { type FieldTable, getField } from "@amqp/codec";
import { type ExchangeSpec, isRefusal, type QueueSpec, type Refusal, refuse } from "@amqp/core/ports";
import { type ArgumentRules, exchangeArguments, NAME_PREFIX, queueArguments, rulesFor } from "./arguments.ts";

const MAX_NAME_PREFIX_BYTES = 64;

export function queueSpec(
  queue: Pick<QueueSpec, "name" | "durable" | "exclusive" | "autoDelete">,
  table: FieldTable,
  rules: ArgumentRules,
): QueueSpec | Refusal {
  const args = queueArguments(queue.name, table, rulesFor(rules, queue));
  if (isRefusal(args)) return args;
  const namePrefix = queue.name === "" ? readNamePrefix(table) : undefined;
  if (isRefusal(namePrefix)) return namePrefix;
  return {
    ...queue,
    ...(namePrefix && { namePrefix }),
    type: args.type,
    arguments: args.canonical,
    policy: args.policy,
  };
}

/** As in RabbitMQ, line breaks are removed, and a value that is not a string leaves the default prefix. */
function readNamePrefix(table: FieldTable): string | Refusal | undefined {
  const field = getField(table, NAME_PREFIX);
  if (field?.type !== "longstr") return undefined;
  if (typeof field.value === "string" && Buffer.byteLength(field.value) <= MAX_NAME_PREFIX_BYTES)
    return field.value.replace(/[\r\n]/g, "");
  const text = `use at most ${MAX_NAME_PREFIX_BYTES} bytes of UTF-8`;
  return refuse("invalid-argument", { argument: NAME_PREFIX, queue: "", text });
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
