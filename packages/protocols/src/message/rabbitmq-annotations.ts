/**
 * The annotations that RabbitMQ adds to each AMQP 1.0 delivery: its route, its further routing keys, and its deaths.
 */
import { type FieldTable, type FieldValue, getField } from "@amqp/codec";
import { arrayOf, type Entries, fields, lookup, symbol, textOf, typed, type Value } from "@amqp/codec10";
import type { Delivery } from "@amqp/core/ports";
import { COPIES, EXCHANGE, nestedHeaderAnnotation, ROUTING_KEY, toField } from "./convert.ts";

/** Adds RabbitMQ's annotations, which replace the message's own annotations of the same names. */
export function withRabbitMqAnnotations(own: Entries, delivery: Delivery): Entries {
  const { exchange, routingKey, format, isDeadLetter, time } = delivery;
  const copies = format === "amqp-0-9-1" ? lookup(own, nestedHeaderAnnotation("CC")) : undefined;
  const deaths = isDeadLetter === true ? toDeaths(toField(lookup(own, "x-death") ?? null), time) : [];
  const added = fields({
    [EXCHANGE]: exchange,
    [ROUTING_KEY]: routingKey,
    ...(copies !== undefined && { [COPIES]: copies }),
    ...(deaths.length > 0 && { "x-opt-deaths": arrayOf("map", deaths) }),
  });
  const names = new Set(added.map(([name]) => textOf(name)));
  return [...own.filter(([name]) => !names.has(textOf(name))), ...added];
}

/**
 * `x-death` has only the second of each first death. The latest death of all is the time at which the letter was
 * stored.
 */
function toDeaths(history: FieldValue, storedAt: number): readonly Entries[] {
  const tables =
    history.type === "array" ? history.value.flatMap((each) => (each.type === "table" ? [each.value] : [])) : [];
  return tables.map((death, at) => {
    const count = integerIn(death, "count");
    const firstTime = integerIn(death, "time") * 1000n;
    const keys = getField(death, "routing-keys");
    const ttl = getField(death, "original-expiration");
    return fields({
      ...(ttl !== undefined && { ttl: typed("uint", Math.min(Number(ttl.value) || 0, 2 ** 32 - 1)) }),
      queue: textIn(death, "queue"),
      reason: symbol(textIn(death, "reason").replace(/[^ -~]/g, "?")),
      count: typed("ulong", count),
      "first-time": typed("timestamp", BigInt.asIntN(64, firstTime)),
      "last-time": typed(
        "timestamp",
        at === 0 && count > 1n ? BigInt(Math.floor(storedAt)) : BigInt.asIntN(64, firstTime),
      ),
      exchange: textIn(death, "exchange"),
      "routing-keys": arrayOf("string", keys?.type === "array" ? keys.value.map(({ value }) => String(value)) : []),
    } satisfies Record<string, Value>);
  });
}

function textIn(table: FieldTable, name: string): string {
  const { value } = getField(table, name) ?? {};
  return typeof value === "string" ? value : "";
}

/** A migrated message brings its history from elsewhere, so the value may be anything. */
function integerIn(table: FieldTable, name: string): bigint {
  const { value } = getField(table, name) ?? {};
  return (typeof value === "bigint" || Number.isInteger(value)) && Number(value) > 0 ? BigInt(value as bigint) : 0n;
}
