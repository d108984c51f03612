/**
 * The hot path of basic.publish, synchronous from the command to the virtual host. It finds the route (cached per exchange and
 * key until the topology changes), applies `CC`, `BCC` and direct reply-to, and returns unroutable mandatory messages.
 *
 * A negative routing result is provisional: the topology cache is synced and the lookup repeated. Publishes that arrived before a
 * sync began share it.
 */

import {
  decodeProperties,
  encodeProperties,
  type FieldsOf,
  type FieldValue,
  peekProperty,
  replaceProperty,
} from "@amqp/codec";
import {
  type Client,
  checkSize,
  checkUserId,
  type Flow,
  isRefusal,
  type PublishOutcome,
  permittedRoute,
  REPLY_TO,
  type Refusal,
  type Route,
  refuse,
  serves,
  type Traffic,
  type VirtualHost,
} from "@amqp/core/ports";
import { sleep } from "@amqp/util";
import { checkExpiration } from "../../message/expiration.ts";
import type { Limits } from "../../server/limits.ts";
import type { Outbox } from "../outbox.ts";
import type { Content, Outcome } from "./command-queue.ts";
import type { Confirms } from "./confirms.ts";

/** The connection that is published on. */
export interface PublisherConnection {
  readonly virtualHost: VirtualHost;
  /** The owner of its exclusive queues. */
  readonly client: Client;
  /** What a message's user-id must equal. */
  readonly user: string;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly traffic: Traffic;
  /** A channel is about to publish for the first time. */
  publisherStarted(): void;
  /** A publish was sent. */
  published(): void;
  /** A publish without confirm was not stored. */
  notStored(outcome: PublishOutcome): void;
}

/** The channel that is published on. */
export interface PublisherChannel {
  readonly number: number;
  readonly isOpen: boolean;
  readonly confirms: Confirms;
  readonly flow: Flow;
  /** Commands that have arrived. */
  readonly arrivals: number;
  /** Where its consumer of direct replies receives them; undefined: it has none. */
  readonly replyAddress: string | undefined;
}

/** The properties of a message after its `CC`, `BCC` and reply-to were applied. */
interface PublishProperties {
  /** As they are stored. */
  readonly properties: Uint8Array;
  /** Of `BCC`. */
  readonly hiddenKeys?: readonly string[];
  /** Of `CC` and `BCC`. */
  readonly keys: readonly string[];
}

type Publish = FieldsOf<"basic.publish">;

// Bits of the property flags, the first octets of the properties (AMQP 4.2.6.1).
const HEADERS = 0x2000;
const WITH_REPLY_TO = 0x0200;
const EXPIRATION = 0x0100;
const USER_ID = 0x0010;
const CHECKED_FLAGS = HEADERS | WITH_REPLY_TO | EXPIRATION | USER_ID;

/** Routes cached per channel. */
const MAX_CACHED_ROUTES = 4096;
const BLOCKED_POLL_INTERVAL_MS = 100;

/** A header's name with its length octet, as it stands in a table. */
const SENDER_SELECTED = ["CC", "BCC"].map((name) => Buffer.from([name.length, ...Buffer.from(name)]));

export class ChannelPublisher {
  /** A publish waits for storage, and the channel's later commands with it. Stays true if the channel ends meanwhile. */
  isBlocked: boolean = false;
  /** After a block, the commands that have piled up are published only as fast as there is capacity. */
  #wasBlocked: boolean = false;
  readonly #channel: PublisherChannel;
  readonly #connection: PublisherConnection;
  readonly #virtualHost: VirtualHost;
  readonly #routes: Map<string, Map<string, Route>> = new Map<string, Map<string, Route>>();
  /** The cached routes that reach no queue. Their messages are counted as unroutable. */
  readonly #unroutable: Set<Route> = new Set<Route>();
  #cachedRoutes = 0;
  #isPublisher: boolean = false;
  #routesVersion = -1;
  /** The topology was synced after all commands up to this arrival number. */
  #upToDate = 0;

  constructor(channel: PublisherChannel, connection: PublisherConnection) {
    this.#channel = channel;
    this.#connection = connection;
    this.#virtualHost = connection.virtualHost;
  }

  /** The channel has ended. */
  end(): void {
    if (this.#isPublisher) this.#connection.traffic.publishers--;
    this.#isPublisher = false;
  }

  /** On the content header, before any body is kept (HIP, Security Considerations). */
  checkSize(propertiesLength: number, bodySize: number): Refusal | undefined {
    const own = this.#connection.limits.messageSize;
    const refusal =
      bodySize > own
        ? refuse("message-too-large", { wanted: `${bodySize}`, present: `${own}` })
        : checkSize(this.#virtualHost, propertiesLength, bodySize);
    const isAsRabbitMq = refusal?.name === "message-too-large" && serves(this.#virtualHost.profile, "rabbitmq-errors");
    return isAsRabbitMq ? { ...refusal, code: 406 } : refusal;
  }

  /** Why {@link publish} would refuse the message, by the cached topology. */
  check(fields: Publish, content: Content): Refusal | undefined {
    if (fields.immediate) return refuse("immediate");
    const asked = this.#read(content.properties);
    const keys = [fields.routingKey, ...(isRefusal(asked) ? [] : (asked?.keys ?? []))];
    return [...keys.map((key) => this.#route(fields.exchange, key)), asked].find(isRefusal);
  }

  publish(fields: Publish, content: Content): Outcome {
    if (fields.immediate) return refuse("immediate");
    const route = this.#route(fields.exchange, fields.routingKey);
    if (isRefusal(route)) return this.#upToDate >= content.arrival ? route : this.#publishAgain(fields, content);
    if (this.#mustWait && route.isReply !== true) return this.#publishWhenUnblocked(fields, content);
    const asked = this.#read(content.properties);
    if (isRefusal(asked)) return asked;
    const properties = asked?.properties ?? content.properties;
    if (asked !== undefined && asked.keys.length > 0)
      return this.#publishToAll(fields, properties, content.body, asked);
    if (fields.mandatory && route.isReply === true) return this.#reply(fields, route, properties, content.body);
    const isRouted =
      route.readsProperties === true
        ? this.#virtualHost.routable(route, { properties, body: content.body })
        : fields.mandatory
          ? this.#virtualHost.routable(route)
          : this.#unroutable.size === 0 || !this.#unroutable.has(route);
    const isProvisional = fields.mandatory && this.#upToDate < content.arrival;
    if (isProvisional && !(this.#virtualHost.isCurrent && isRouted)) return this.#publishAgain(fields, content);
    if (fields.mandatory && !isRouted) this.#return(fields, route, properties, content.body);
    else this.#publish(route, properties, content.body, isRouted);
    return undefined;
  }

  get #mustWait(): boolean {
    if (!this.#channel.confirms.blocksWhenFull) return false;
    return this.#virtualHost.isFull === true || (this.#wasBlocked && !this.#virtualHost.hasCapacity);
  }

  async #publishWhenUnblocked(fields: Publish, content: Content): Promise<Refusal | undefined> {
    this.isBlocked = true;
    this.#wasBlocked = true;
    while (this.#channel.isOpen && this.#mustWait) {
      this.#connection.client.publishBlocked?.();
      await (this.#channel.confirms.settled() ?? sleep(BLOCKED_POLL_INTERVAL_MS));
    }
    if (!this.#channel.isOpen) {
      this.#connection.notStored("full");
      return undefined;
    }
    this.isBlocked = false;
    return this.publish(fields, content);
  }

  #publish(route: Route, properties: Uint8Array, body: Content["body"], isRouted: boolean): void {
    const { confirms } = this.#channel;
    this.#count(route, isRouted ? "routed" : "unroutableDropped");
    if (!isRouted) this.#countDropped(route, properties);
    this.#virtualHost.publish(route, properties, body, confirms, confirms.open());
    this.#connection.published();
  }

  #count(route: Route, where: "routed" | "unroutableDropped" | "unroutableReturned"): void {
    const { traffic, client } = this.#connection;
    client.countPublish?.(route);
    this.#channel.flow.published.add();
    traffic.received++;
    traffic[where]++;
    if (this.#channel.confirms.selected) traffic.receivedConfirm++;
  }

  #countDropped(route: Route, properties: Uint8Array): void {
    this.#channel.flow.dropped.add();
    this.#connection.client.countUnroutable?.(route, { subject: route.subject, properties });
  }

  #return({ exchange, routingKey }: Publish, route: Route, properties: Uint8Array, body: Content["body"]): void {
    const { confirms, number } = this.#channel;
    this.#count(route, "unroutableReturned");
    this.#channel.flow.returned.add();
    this.#connection.client.countUnroutable?.(route);
    this.#connection.outbox.returnUnroutable(number, exchange, routingKey, properties, body);
    confirms.returned(confirms.open());
  }

  /** A mandatory reply, which is returned if its receiver has gone. */
  async #reply(fields: Publish, route: Route, properties: Uint8Array, body: Content["body"]): Promise<undefined> {
    const isHeard = await this.#virtualHost.hearsReplies(route.routingKey);
    if (!this.#channel.isOpen) return;
    if (isHeard) this.#publish(route, properties, body, true);
    else this.#return(fields, route, properties, body);
  }

  /** Publishes under the message's own routing key and `keys`. Each queue gets one copy. */
  async #publishToAll(
    fields: Publish,
    properties: Uint8Array,
    body: Content["body"],
    { keys, hiddenKeys }: PublishProperties,
  ): Promise<Refusal | undefined> {
    await this.#virtualHost.sync();
    if (!this.#channel.isOpen) return undefined;
    const first = permittedRoute(this.#virtualHost, fields.exchange, fields.routingKey);
    if (isRefusal(first)) return first;
    const routes: [Route, ...Route[]] = [first];
    for (const key of keys) {
      const route = permittedRoute(this.#virtualHost, fields.exchange, key);
      if (isRefusal(route)) return route;
      routes.push(route);
    }
    const isRouted = this.#virtualHost.routable(first, { properties, body }, routes.slice(1));
    if (fields.mandatory && !isRouted) {
      this.#return(fields, first, properties, body);
      return undefined;
    }
    const { confirms } = this.#channel;
    this.#count(first, isRouted ? "routed" : "unroutableDropped");
    if (!isRouted) this.#countDropped(first, properties);
    this.#virtualHost.publishToAll(routes, properties, body, confirms, confirms.open(), undefined, hiddenKeys);
    this.#connection.published();
    return undefined;
  }

  /** Brings the topology up to date, for this publish and all that arrived in the same tick, and publishes again. */
  async #publishAgain(fields: Publish, content: Content): Promise<Refusal | undefined> {
    await undefined; // the rest of this tick's commands arrives
    const { arrivals } = this.#channel;
    await this.#virtualHost.sync();
    this.#upToDate = arrivals;
    return this.#channel.isOpen ? this.publish(fields, content) : undefined;
  }

  #route(exchange: string, routingKey: string): Route | Refusal {
    const version = this.#virtualHost.topologyVersion;
    if (version !== this.#routesVersion || this.#cachedRoutes >= MAX_CACHED_ROUTES) {
      this.#routes.clear();
      this.#unroutable.clear();
      this.#cachedRoutes = 0;
      this.#routesVersion = version;
    }
    let routes = this.#routes.get(exchange);
    const cached = routes?.get(routingKey);
    if (cached !== undefined) return cached;
    const route = permittedRoute(this.#virtualHost, exchange, routingKey);
    if (isRefusal(route)) return route;
    if (!this.#isPublisher && this.#channel.isOpen) {
      this.#isPublisher = true;
      this.#connection.traffic.publishers++;
      this.#connection.publisherStarted();
    }
    if (routes === undefined) {
      routes = new Map<string, Route>();
      this.#routes.set(exchange, routes);
    }
    routes.set(routingKey, route);
    if (!this.#virtualHost.routable(route)) this.#unroutable.add(route);
    this.#cachedRoutes++;
    return route;
  }

  /** Checks and applies the properties. Undefined if they need no change or extra routing, as for nearly all messages. */
  #read(properties: Uint8Array): PublishProperties | Refusal | undefined {
    const flags = ((properties[0] ?? 0) << 8) | (properties[1] ?? 0);
    if ((flags & CHECKED_FLAGS) === 0) return undefined;
    if ((flags & USER_ID) !== 0) {
      const user = peekProperty(properties, "userId") ?? "";
      const refusal = checkUserId(this.#virtualHost, user, this.#connection.user);
      if (refusal !== undefined) return refusal;
    }
    if ((flags & EXPIRATION) !== 0) {
      const refusal = checkExpiration(peekProperty(properties, "expiration") ?? "");
      if (refusal !== undefined) return refusal;
    }
    const asked = (flags & HEADERS) === 0 ? undefined : readKeys(properties);
    if (isRefusal(asked) || (flags & WITH_REPLY_TO) === 0) return asked;
    if (peekProperty(properties, "replyTo") !== REPLY_TO) return asked;
    const { replyAddress } = this.#channel;
    if (replyAddress === undefined) return refuse("reply-consumer", { text: "fast reply consumer does not exist" });
    const { keys = [], properties: stored = properties } = asked ?? {};
    return { ...asked, properties: replaceProperty(stored, "replyTo", replyAddress), keys };
  }
}

/** The keys in the headers CC and BCC, and the properties without BCC, which receivers do not see. */
function readKeys(properties: Uint8Array): PublishProperties | Refusal | undefined {
  const octets = Buffer.from(properties.buffer, properties.byteOffset, properties.byteLength);
  // Searching the bytes avoids decoding the headers of nearly every message.
  if (!SENDER_SELECTED.some((name) => octets.includes(name))) return undefined;
  const headers = peekProperty(properties, "headers") ?? [];
  const keys: string[] = [];
  const hiddenKeys: string[] = [];
  for (const [name, value] of headers) {
    if (name !== "CC" && name !== "BCC") continue;
    if (value.type !== "array") return refuse("routing-header", { argument: name, wanted: value.type });
    keys.push(...value.value.flatMap(textOf));
    if (name === "BCC") hiddenKeys.push(...value.value.flatMap(textOf));
  }
  if (!headers.some(([name]) => name === "BCC")) return { properties, keys };
  const visible = headers.filter(([name]) => name !== "BCC");
  return { properties: encodeProperties({ ...decodeProperties(properties), headers: visible }), keys, hiddenKeys };
}

/** A value that is not a string names no queue, as in RabbitMQ. */
function textOf(field: FieldValue): readonly string[] {
  return field.type === "longstr" && typeof field.value === "string" ? [field.value] : [];
}
