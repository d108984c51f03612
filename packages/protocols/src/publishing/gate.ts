/**
 * Checks and counts every publish: the rights, the size, the user id, the expiration, further routing keys and the
 * delivery time.
 *
 * `prepare` applies all rules to a whole message. The two AMQP front ends call the same steps one by one, because they
 * cache routes, and because AMQP 0-9-1 refuses a size before it has the body. Those steps allocate nothing for an
 * ordinary message. Dead letters and retries are routed inside the core, and are not checked again.
 */
import { peekProperty } from "@amqp/codec";
import {
  type Client,
  checkSize,
  checkUserId,
  DEATH_RESERVE_BYTES,
  type Flow,
  isRefusal,
  type MessageContent,
  type MessageFormat,
  type PublishOutcome,
  type PublishSink,
  permittedRoute,
  type Refusal,
  type Route,
  type RoutedMessage,
  refuse,
  serves,
  type Traffic,
  type VirtualHost,
} from "@amqp/core/ports";
import { toName } from "@amqp/translator";
import { checkExpiration } from "../message/expiration.ts";
import { type RoutingHeaders, readRoutingHeaders } from "./routing-headers.ts";

/**
 * Every source needs the right to publish on its route, and a size that NATS can store. The other rules depend on the
 * source.
 */
interface Rules {
  /** Only a new message obeys the port's size limit, and leaves room for `x-death`. Others may be dead letters. */
  readonly isNew: boolean;
  /** Whether the user id and the expiration are checked. */
  readonly checksProperties: boolean;
  /**
   * `all` refuses a message with a malformed or forbidden key. `usable` skips that key, because a refusal would block a
   * shovel.
   */
  readonly furtherKeys: "all" | "usable" | "none";
  /** Whether `x-opt-delivery-time` delays the message. It is read together with the further keys. */
  readonly obeysDeliveryTime: boolean;
  readonly isCounted: boolean;
}

/**
 * A stored message was routed and counted when it was published. Its properties are new here only after a migration or
 * an edit.
 */
const RULES: Readonly<Record<PublishSource, Rules>> = {
  client: { isNew: true, checksProperties: true, furtherKeys: "all", obeysDeliveryTime: true, isCounted: true },
  shovel: { isNew: false, checksProperties: true, furtherKeys: "usable", obeysDeliveryTime: true, isCounted: true },
  migration: { isNew: false, checksProperties: true, furtherKeys: "none", obeysDeliveryTime: false, isCounted: false },
  move: { isNew: false, checksProperties: false, furtherKeys: "none", obeysDeliveryTime: false, isCounted: false },
};

export type PublishSource = "client" | "shovel" | "migration" | "move";

/** Whether a message reached a queue. If not, it was dropped, or returned to its sender. */
export type Fate = "routed" | "dropped" | "returned";

export interface PublishGateOptions {
  readonly source: PublishSource;
  readonly virtualHost: VirtualHost;
  readonly client: Client;
  /** The user id that messages may have. Undefined for the operator's own programs. */
  readonly user?: string | undefined;
  /** The size limit of the port on which the messages arrive. */
  readonly maxBodyBytes?: number | undefined;
  /** The counts of the connection, and the meters of its channel or session. */
  readonly traffic?: Traffic;
  readonly flow?: Flow;
}

export interface AddressedMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly mandatory: boolean;
  readonly properties: Uint8Array;
  readonly body: Uint8Array;
  /** Only a move may give another format than AMQP 0-9-1. */
  readonly format?: MessageFormat;
}

// Bits of the property flags, the first octets of the properties (AMQP 4.2.6.1).
const HEADERS = 0x2000;
const EXPIRATION = 0x0100;
const USER_ID = 0x0010;

export class PublishGate {
  readonly #rules: Rules;
  readonly #virtualHost: VirtualHost;
  readonly #client: Client;
  readonly #user: string | undefined;
  readonly #maxBodyBytes: number;
  readonly #traffic: Traffic;
  readonly #flow: Flow | undefined;

  constructor({ source, virtualHost, client, user, maxBodyBytes, traffic, flow }: PublishGateOptions) {
    this.#rules = RULES[source];
    this.#virtualHost = virtualHost;
    this.#client = client;
    this.#user = user;
    this.#maxBodyBytes = (this.#rules.isNew ? maxBodyBytes : undefined) ?? Number.POSITIVE_INFINITY;
    this.#traffic = traffic ?? client.traffic;
    this.#flow = flow;
  }

  /** Applies every rule. Sync the topology first. A commit counts the result by itself. */
  prepare(message: AddressedMessage): RoutedMessage | Refusal {
    const { exchange, routingKey, mandatory, body, format = "amqp-0-9-1" } = message;
    const route = this.route(exchange, routingKey);
    if (isRefusal(route)) return route;
    const headers = this.checkSize(message.properties.length, body.length) ?? this.readProperties(message.properties);
    if (isRefusal(headers)) return headers;
    const others = this.furtherRoutes(route, headers?.keys ?? []);
    if (isRefusal(others)) return others;
    const properties = headers?.properties ?? message.properties;
    // A dead letter follows the hidden keys, so a skipped one is not stored.
    const routedKeys = new Set(others.map((other) => other.routingKey));
    const hiddenKeys = headers?.hiddenKeys?.filter((key) => routedKeys.has(key));
    const content = { properties, body: [body], format };
    const timed = this.withDeliveryTime([route, ...others], content, headers?.deliveryTime);
    return isRefusal(timed) ? timed : this.forCommit({ ...content, route: timed, others, hiddenKeys, mandatory });
  }

  /**
   * Returns the first route with the delivery time. Without the RabbitMQ profile, it refuses a message that would have
   * to wait. Sync the topology first.
   */
  withDeliveryTime(
    routes: readonly [Route, ...Route[]],
    content: MessageContent,
    deliveryTime: number | undefined,
  ): Route | Refusal {
    const [first] = routes;
    if (deliveryTime === undefined || !this.#rules.obeysDeliveryTime) return first;
    if (serves(this.#virtualHost.profile, "delayed-messages")) return { ...first, deliveryTime };
    return this.#virtualHost.reachesQuorumQueue(routes, content) ? refuse("delivery-time") : first;
  }

  /** Finds the route and checks the right to use it. A refusal is provisional until the topology is synced. */
  route(exchange: string, routingKey: string): Route | Refusal {
    return permittedRoute(this.#virtualHost, exchange, routingKey);
  }

  /** Checks the right to use a route that the caller has resolved or cached. */
  checkRoute(route: Route): Refusal | undefined {
    return this.#virtualHost.rights?.checkRoute(route);
  }

  /** Finds the routes of further keys on the exchange of `first`. */
  furtherRoutes(first: Route, keys: readonly string[]): Route[] | Refusal {
    const routes: Route[] = [];
    for (const key of keys) {
      const route = this.route(toName(first.exchange), key);
      if (!isRefusal(route)) routes.push(route);
      else if (this.#rules.furtherKeys === "all") return route;
    }
    return routes;
  }

  checkSize(propertiesBytes: number, bodyBytes: number): Refusal | undefined {
    return bodyBytes > this.#maxBodyBytes
      ? refuse("message-too-large", { wanted: `${bodyBytes}`, present: `${this.#maxBodyBytes}` })
      : checkSize(this.#virtualHost, propertiesBytes, bodyBytes, this.#rules.isNew ? DEATH_RESERVE_BYTES : 0);
  }

  checkUserId(userId: string): Refusal | undefined {
    return checkUserId(this.#virtualHost, userId, this.#user ?? userId);
  }

  /** Checks the user id and the expiration in properties of AMQP 0-9-1, whatever the source. */
  checkProperties(properties: Uint8Array): Refusal | undefined {
    const flags = flagsOf(properties);
    const foreign = (flags & USER_ID) === 0 ? undefined : this.checkUserId(peekProperty(properties, "userId") ?? "");
    if (foreign !== undefined || (flags & EXPIRATION) === 0) return foreign;
    return checkExpiration(peekProperty(properties, "expiration") ?? "");
  }

  /**
   * Checks properties of AMQP 0-9-1 as the source requires, and returns their routing headers. Undefined for most
   * messages.
   */
  readProperties(properties: Uint8Array): RoutingHeaders | Refusal | undefined {
    const { checksProperties, furtherKeys } = this.#rules;
    const refusal = checksProperties ? this.checkProperties(properties) : undefined;
    if (refusal !== undefined || furtherKeys === "none" || (flagsOf(properties) & HEADERS) === 0) return refusal;
    const headers = readRoutingHeaders(properties);
    return furtherKeys === "usable" && isRefusal(headers) ? undefined : headers;
  }

  /**
   * Counts and stores a checked message with one route. A dropped one is stored too, because NATS clients may read it.
   */
  publish(
    fate: Exclude<Fate, "returned">,
    route: Route,
    properties: Uint8Array,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
  ): void {
    this.count(fate, { route, properties, body, format });
    this.#virtualHost.publish(route, properties, body, sink, tag, format);
  }

  /** Counts and stores a checked message with any number of routes. Each queue gets one copy. */
  publishToAll(
    fate: Exclude<Fate, "returned">,
    message: Omit<RoutedMessage, "mandatory">,
    sink: PublishSink,
    tag: number,
  ): void {
    this.count(fate, message);
    store(this.#virtualHost, message, sink, tag);
  }

  /** Returns the checked message for a transaction. It is counted when the transaction is stored. */
  forCommit(message: RoutedMessage): RoutedMessage {
    return { ...message, committed: (fate) => this.count(fate, message) };
  }

  /**
   * Counts a message for its exchange, channel and client. A front end calls it only for a message that it does not
   * store.
   */
  count(fate: Fate, message: MessageContent & Pick<RoutedMessage, "route" | "others">): void {
    if (!this.#rules.isCounted) return;
    const { route, others, properties, format } = message;
    const client = this.#client;
    const traffic = this.#traffic;
    client.countPublish(route, fate === "routed" ? this.#virtualHost.countQueues(route, message, others) : 0);
    this.#flow?.published.add();
    traffic.received++;
    if (fate === "routed") traffic.routed++;
    else if (fate === "dropped") traffic.unroutableDropped++;
    else traffic.unroutableReturned++;
    if (fate === "routed") return;
    this.#flow?.[fate].add();
    client.countUnroutable(route, fate === "dropped" ? { subject: route.subject, properties, format } : undefined);
  }
}

/**
 * Stores prepared messages that no transaction can take, such as those for stream queues. Calls `stored` with the index
 * of each, and resolves to the first failure.
 */
export async function storeSeparately(
  virtualHost: VirtualHost,
  messages: readonly RoutedMessage[],
  stored: (index: number) => void,
): Promise<Exclude<PublishOutcome, "stored"> | undefined> {
  const outcomes: PublishOutcome[] = [];
  await new Promise<void>((resolve) => {
    const published = (index: number, outcome: PublishOutcome): void => {
      const message = messages[index] as RoutedMessage;
      if (outcome === "stored") {
        message.committed?.(virtualHost.routable(message.route, message, message.others) ? "routed" : "dropped");
        stored(index);
      }
      if (outcomes.push(outcome) === messages.length) resolve();
    };
    const sink = { published };
    for (const [index, message] of messages.entries()) store(virtualHost, message, sink, index);
  });
  return outcomes.find((outcome) => outcome !== "stored");
}

function store(
  virtualHost: VirtualHost,
  message: Omit<RoutedMessage, "mandatory">,
  sink: PublishSink,
  tag: number,
): void {
  const { route, others = [], properties, body, format, hiddenKeys } = message;
  const isPlain = others.length === 0 && message.routed === undefined && message.accepted === undefined;
  if (isPlain) virtualHost.publish(route, properties, body, sink, tag, format);
  else virtualHost.publishToAll([route, ...others], properties, body, sink, tag, format, hiddenKeys, message);
}

function flagsOf(properties: Uint8Array): number {
  return ((properties[0] ?? 0) << 8) | (properties[1] ?? 0);
}
