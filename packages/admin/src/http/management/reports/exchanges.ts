/** The reports on exchanges and bindings. */
import { unescape as unescapeQuery } from "node:querystring";
import type { Management } from "@amqp/protocols";
import { listedBindings } from "../../../definitions/bindings.ts";
import type * as shown from "../responses.ts";
import type { Session } from "../sessions.ts";
import { ALLOW_UNCOUNTED, exchangeNamed, type Item, type Listed, missing, ofEach, shownArguments } from "./reports.ts";
import { exchangeToStats } from "./totals.ts";

/** With `only`, the other exchanges may be missing. */
export function listExchanges(session: Session, vhost?: string, only?: string): Listed<shown.Exchange> {
  return ofEach(session, vhost, async (management, name) => {
    const publishes = Map.groupBy((await management.inspector.publishes(only)).items, ({ exchange }) => exchange);
    const kind = {
      kind: "direct",
      durable: true,
      autoDelete: false,
      internal: false,
      arguments: {},
      applied: undefined,
      alternate: undefined,
    };
    return [{ name: "", ...kind }, ...management.exchanges(only)].map((exchange) => ({
      name: exchange.name,
      vhost: name,
      type: exchange.kind,
      durable: exchange.durable,
      auto_delete: exchange.autoDelete,
      internal: exchange.internal,
      arguments: shownArguments(exchange.arguments),
      policy: exchange.applied?.policy ?? null,
      alternate_exchange: exchange.alternate,
      ...(publishes.has(exchange.name) && { message_stats: exchangeToStats(publishes.get(exchange.name) ?? []) }),
    }));
  });
}

/** Counting reads the messages. */
const MAX_COUNTED_DELAYED = 10_000;

export async function showExchange(session: Session, vhost: string, name: string): Promise<Item> {
  const only = exchangeNamed(name);
  const found = (await listExchanges(session, vhost, only)).find((exchange) => exchange.name === only);
  if (found === undefined) throw missing(await session.manage(vhost), "exchange", name, vhost);
  if (found.type !== "x-delayed-message") return found;
  // As in RabbitMQ, the count needs no right to read the exchange.
  const management = await (session.record === undefined ? session : session.unrestricted).manage(vhost);
  const delayed = await management.readDelayed({ kind: "exchange", name, limit: MAX_COUNTED_DELAYED });
  if (!("count" in delayed)) return found;
  const { count, scanned, total, isComplete } = delayed;
  const estimate = total === undefined ? count : Math.round((count / scanned) * total);
  return { ...found, messages_delayed: estimate, messages_delayed_complete: isComplete };
}

export interface BindingFilter {
  readonly exchange?: string;
  readonly queue?: string;
  /** The name of the destination exchange. */
  readonly destination?: string;
}

export function bindingsBetween(management: Management, filter: BindingFilter): ReturnType<typeof listedBindings> {
  const { exchange, queue, destination: to } = filter;
  // The default exchange has no bindings, so a question about a destination exchange lists those of no queue.
  return listedBindings(management, queue, to === undefined ? exchange && exchangeNamed(exchange) : "")
    .filter(({ source }) => exchange === undefined || source === exchangeNamed(exchange))
    .filter((each) => to === undefined || (each.destination_type === "exchange" && each.destination === to));
}

export function listBindings(filter: BindingFilter & { session: Session; vhost?: string }): Listed<shown.Binding> {
  const { session, vhost, exchange, queue, destination } = filter;
  return ofEach(session, vhost, async (management, name) => {
    // Each queue is bound to the default exchange by its name.
    const isWithDefault = destination === undefined && exchangeNamed(exchange ?? "") === "";
    const names = isWithDefault ? (queue === undefined ? await queueNames(management) : [queue]) : [];
    const implicit = names.map((each) => ({
      source: "",
      destination: each,
      destination_type: "queue",
      routing_key: each,
      arguments: {},
    }));
    return [...implicit, ...bindingsBetween(management, filter)].map(({ source, ...binding }) => ({
      source,
      vhost: name,
      ...binding,
      arguments: shownArguments(binding.arguments),
      properties_key: propertiesKey(binding.routing_key, binding.arguments),
    }));
  });
}

async function queueNames(management: Management): Promise<readonly string[]> {
  return (await management.queues(ALLOW_UNCOUNTED)).items.map(({ name }) => name);
}

/** Identifies a binding between an exchange and a queue: its key, and its arguments if it has any. */
export function propertiesKey(key: string, args: object): string {
  const isPlain = Object.keys(args).length === 0;
  const escaped = encodeURIComponent(key)
    .replace(/[~*!'()]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll("%20", "+");
  if (isPlain) return escaped === "" ? "~" : escaped;
  return `${escaped}~${Buffer.from(JSON.stringify(args, sortKeys)).toString("base64url")}`;
}

/** A key of a request as {@link propertiesKey} spells it. Tools send the routing key itself, or escape it otherwise. */
export function toListedKey(given: string): string {
  const [key = "", ...digest] = given.split("~");
  return [key && propertiesKey(unescapeQuery(key.replaceAll("+", " ")), {}), ...digest].join("~");
}

/** Stored arguments are sorted, so the key must not depend on the order in a request. */
function sortKeys(_: string, value: unknown): unknown {
  // The keys are sorted, as they are in the reports of stored arguments.
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
}
