/** Service Bus messages, entities and sessions in the JSON of the management API and the command line. */
import type { ExploredEntity, ExploredSession, RestMessage, RestValue } from "@amqp/servicebus";
import { isObject } from "../../input/named-file.ts";
import type { Entity, Session } from "../management/responses.ts";

/** Each property with its name in Azure's `BrokerProperties`. */
const BROKER_PROPERTIES: ReadonlyMap<string, string> = new Map([
  ["message_id", "MessageId"],
  ["correlation_id", "CorrelationId"],
  ["session_id", "SessionId"],
  ["subject", "Label"],
  ["to", "To"],
  ["reply_to", "ReplyTo"],
  ["reply_to_session_id", "ReplyToSessionId"],
  ["partition_key", "PartitionKey"],
  ["content_type", "ContentType"],
  ["time_to_live", "TimeToLive"],
  ["scheduled_enqueue_time", "ScheduledEnqueueTimeUtc"],
]);

/** @throws RangeError */
export function toRestMessage(properties: Readonly<Record<string, unknown>>, body: Uint8Array): RestMessage {
  // The broker sets the delivery count, so that of a browsed message is not sent again.
  const { headers = {}, delivery_count: _, ...system } = properties;
  if (!isObject(headers)) throw new RangeError("headers must be a JSON object");
  const named = Object.entries(system).map(([name, value]) => {
    if (BROKER_PROPERTIES.has(name)) return [BROKER_PROPERTIES.get(name), value];
    throw new RangeError(`unknown property '${name}': use headers, ${[...BROKER_PROPERTIES.keys()].join(", ")}`);
  });
  const userProperties = new Map(Object.entries(headers).map(([name, value]) => [name, toValue(name, value)]));
  return { body, brokerProperties: Object.fromEntries(named), userProperties };
}

function toValue(name: string, value: unknown): RestValue {
  if (typeof value === "object" && value !== null)
    throw new RangeError(`the header '${name}' must be a string, number or boolean`);
  return Number.isSafeInteger(value) ? BigInt(value as number) : (value as RestValue);
}

/** An entity as the management API and the command line show it. */
export function entityToJson(entity: ExploredEntity): Entity & Record<string, unknown> {
  const { path: name, kind, active, scheduled, deadLetter, transferDeadLetter, properties, rules } = entity;
  return {
    name,
    kind,
    active,
    scheduled,
    dead_letters: deadLetter,
    transfer_dead_letters: transferDeadLetter,
    properties,
    rules,
  };
}

export function sessionToJson({ id, messages, isLocked, hasState }: ExploredSession): Session {
  return { name: id, messages, locked: isLocked, has_state: hasState };
}
