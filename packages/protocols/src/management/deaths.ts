/**
 * Reads from a message's headers where and why it has failed. Any client can write these headers, so their values may
 * have any type.
 */

import { unescape as unescapeQuery } from "node:querystring";
import type { Delivery } from "@amqp/core/ports";
import type { DeathSummary } from "../message/explorer.ts";
import type { JsonObject } from "../message/json.ts";

/**
 * MassTransit and NServiceBus publish a failed message to an error queue themselves. Such a message may still have the
 * `x-death` of an earlier delay, and a dead letter may still have the headers of an earlier failure.
 */
export function deathOf(
  properties: JsonObject,
  { isDeadLetter }: Pick<Delivery, "isDeadLetter">,
): DeathSummary | undefined {
  const headers = (properties.headers ?? {}) as JsonObject;
  const { queue, reason } = lastDeath(properties);
  const byBroker = toSummary(queue, reason);
  const byFramework =
    toSummary(queueOfAddress(headers["MT-Fault-InputAddress"]), headers["MT-Fault-Message"]) ??
    toSummary(headers["NServiceBus.FailedQ"], headers["NServiceBus.ExceptionInfo.Message"]);
  return isDeadLetter === true ? (byBroker ?? byFramework) : (byFramework ?? byBroker);
}

/** A message in the queue where it has failed, last or first, was sent back or retried: it is live work there. */
export function isBackIn(queue: string, { headers }: JsonObject, death: DeathSummary | undefined): boolean {
  return death?.origin === queue || (headers as JsonObject | undefined)?.["x-first-death-queue"] === queue;
}

/** The exchange and the routing key with which a dead letter was published. */
export function addressBeforeDeath(properties: JsonObject): Pick<Delivery, "exchange" | "routingKey"> | undefined {
  const { exchange, "routing-keys": keys } = lastDeath(properties);
  const routingKey: unknown = Array.isArray(keys) ? keys[0] : undefined;
  return typeof exchange === "string" && typeof routingKey === "string" ? { exchange, routingKey } : undefined;
}

function lastDeath({ headers }: JsonObject): JsonObject {
  const deaths = (headers as JsonObject | undefined)?.["x-death"];
  return (Array.isArray(deaths) ? deaths[0] : undefined) ?? {};
}

function toSummary(origin: unknown, reason: unknown): DeathSummary | undefined {
  return typeof origin === "string" && typeof reason === "string" ? { reason, origin } : undefined;
}

/** MassTransit writes `rabbitmq://host/vhost/queue?options`. */
function queueOfAddress(address: unknown): string | undefined {
  const name = typeof address === "string" ? URL.parse(address)?.pathname.split("/").at(-1) : undefined;
  return name ? unescapeQuery(name) : undefined;
}
