/** Converts declarations of exchanges, queues and bindings, with arguments as JSON, into the core's specs. */
import { type FieldTable, fromPlain, type PlainTable } from "@amqp/codec";
import {
  type BindingSpec,
  type ExchangeBindingSpec,
  type ExchangeSpec,
  isRefusal,
  type QueueReport,
  type QueueSpec,
  type Refusal,
} from "@amqp/core/ports";
import { toName } from "@amqp/translator";
import type { ArgumentRules } from "../arguments/arguments.ts";
import { canonical } from "../arguments/canonical.ts";
import { exchangeSpec, queueSpec } from "../arguments/specs.ts";
import type { JsonObject } from "../message/json.ts";

/** The fields of an exchange declaration. An absent field has the default of AMQP. */
export interface ExchangeDeclaration {
  readonly type?: string;
  readonly durable?: boolean;
  readonly autoDelete?: boolean;
  readonly internal?: boolean;
  readonly arguments?: JsonObject;
  /**
   * Arguments that apply though they are not declared, as a policy of RabbitMQ does: a client's declaration need not
   * have them.
   */
  readonly policy?: JsonObject;
}

/** The fields of a queue declaration. An absent field has the default of AMQP. */
export interface QueueDeclaration extends Pick<QueueSpec, "nameSuffix"> {
  readonly durable?: boolean;
  /** Whether the queue is deleted when the {@link Management} is closed. */
  readonly exclusive?: boolean;
  readonly autoDelete?: boolean;
  readonly arguments?: JsonObject;
  /** See {@link ExchangeDeclaration.policy}. */
  readonly policy?: JsonObject;
}

/** A binding to make or to remove, with its arguments as JSON. */
export interface BindingDeclaration {
  readonly exchange: string;
  readonly queue: string;
  readonly key?: string;
  readonly arguments?: JsonObject;
}

/** A binding between two exchanges, with its arguments as JSON. */
export interface ExchangeBindingDeclaration {
  readonly source: string;
  readonly destination: string;
  readonly key?: string;
  readonly arguments?: JsonObject;
}

export function toExchangeBindingSpec({
  source,
  destination,
  key = "",
  arguments: args,
}: ExchangeBindingDeclaration): ExchangeBindingSpec {
  return { source, destination, key, arguments: canonical(toTable(args)) };
}

export function toExchangeSpec(
  name: string,
  declaration: ExchangeDeclaration,
  rules: ArgumentRules,
): ExchangeSpec | Refusal {
  const { type: kind = "direct", durable = true, autoDelete = false, internal = false } = declaration;
  const exchange = { name, kind, durable, autoDelete, internal };
  const declared = exchangeSpec(exchange, toTable(declaration.arguments), rules);
  if (isRefusal(declared)) return declared;
  const applied = exchangeSpec(exchange, toTable({ ...declaration.arguments, ...declaration.policy }), rules);
  return isRefusal(applied) ? applied : { ...applied, arguments: declared.arguments };
}

/** An empty name asks for a generated one. */
export function toQueueSpec(name: string, declaration: QueueDeclaration, rules: ArgumentRules): QueueSpec | Refusal {
  const { durable = true, exclusive = false, autoDelete = false } = declaration;
  const queue = { name, durable, exclusive, autoDelete };
  const declared = queueSpec(queue, toTable(declaration.arguments), rules);
  if (isRefusal(declared)) return declared;
  const applied = queueSpec(queue, toTable({ ...declaration.arguments, ...declaration.policy }), rules);
  return isRefusal(applied) ? applied : { ...declared, policy: applied.policy, nameSuffix: declaration.nameSuffix };
}

export function toBindingSpec({ exchange, queue, key = "", arguments: args }: BindingDeclaration): BindingSpec {
  return { exchange, queue, key, arguments: canonical(toTable(args)) };
}

export function toTable(args: JsonObject = {}): FieldTable {
  return fromPlain(args as PlainTable);
}

/** The arguments that apply to a queue but were not declared: the inverse of {@link QueueDeclaration.policy}. */
export function queuePolicy(queue: Pick<QueueReport, "policy"> & { readonly arguments: JsonObject }): JsonObject {
  const { policy, arguments: declared } = queue;
  const { ttl, expires, deadLetter, deliveryLimit } = policy ?? {};
  const applied = {
    "x-message-ttl": ttl,
    "x-expires": expires,
    "x-dead-letter-exchange": deadLetter && toName(deadLetter.exchange),
    "x-dead-letter-routing-key": deadLetter?.key,
    "x-delivery-limit": deliveryLimit,
  };
  return Object.fromEntries(
    Object.entries(applied).filter(([name, value]) => value !== undefined && value !== declared[name]),
  );
}
