/**
 * Where a message goes: usually to the subject of its exchange and key, and JetStream gives it to the queues.
 *
 * A message is stored once if one subject reaches exactly its queues, and otherwise only as one copy for each queue. Never both: a
 * binding that is added meanwhile would give a queue the original and a copy. A message on another subject than its own is stored with
 * its origin, so that clients see the exchange and key of its publisher.
 *
 * Under the RabbitMQ profile every change of routing ends with a barrier, so a gateway that holds its lease routes from its cache.
 */
import type { Topology } from "@amqp/topology";
import { type Fault, isFault, toName, toSubject } from "@amqp/translator";
import type { Log } from "../../logger.ts";
import { TaskStatus } from "../../util/background.ts";
import type { JetStream, Permissions, Publication, PublishSink } from "../jetstream.ts";
import type { MessageContent, PropertyCodec } from "../message.ts";
import type { Profile } from "../profile.ts";
import type { CommitOutcome } from "../transaction.ts";
import type { Route, RoutedMessage } from "../virtual-host.ts";
import { Backlog, type Wait } from "./backlog.ts";
import { ExchangeGraph, type Routes } from "./graph.ts";
import { InFlight } from "./in-flight.ts";
import { PublishRights } from "./publish-rights.ts";

interface Message extends MessageContent {
  /** The message was dead-lettered from a queue. */
  readonly isDeadLetter?: true;
  /** Queues that must not receive it. */
  readonly excluded?: ReadonlySet<string>;
}

/** A message and the sink for its outcome. */
export interface Publish extends Message {
  readonly sink: PublishSink;
  readonly tag: number;
}

export interface RoutingOptions {
  readonly topology: Topology;
  readonly jetstream: JetStream;
  readonly codec: PropertyCodec;
  readonly log: Log;
  readonly profile: Profile;
  readonly permissions: Permissions | undefined;
  holdsLease(): boolean;
  /** {@link Routing.hasCapacity} became true. */
  writable(): void;
}

/** How a message is to be stored. */
interface Plan {
  readonly subjects: readonly string[];
  /** A subject that the login may not publish to; then nothing is stored. */
  readonly denied?: string;
}

/** Octets that every message leaves free for its origin: the longest exchange and routing key, escaped. */
export const ORIGIN_RESERVE_BYTES = 1_100;

export class Routing {
  readonly #options: RoutingOptions;
  readonly #topology: Topology;
  readonly #jetstream: JetStream;
  readonly #graph: ExchangeGraph;
  readonly #backlog: Backlog;
  readonly #rights: PublishRights | undefined;
  readonly #status: TaskStatus;
  readonly #inFlight: InFlight = new InFlight();
  /** Numbers the messages in the order of their arrival. */
  #arrivals = 0;
  /** The last arrival before the start of the latest completed sync. */
  #syncedUpTo = 0;

  constructor(options: RoutingOptions) {
    this.#options = options;
    this.#topology = options.topology;
    this.#jetstream = options.jetstream;
    this.#graph = new ExchangeGraph(options.topology, options.codec);
    this.#backlog = new Backlog(options.writable);
    const permissions = options.profile === "rabbitmq" ? options.permissions : undefined;
    this.#rights = permissions && new PublishRights(permissions);
    this.#status = new TaskStatus({ name: "routing", failure: "a message could not be routed", log: options.log });
  }

  /** False while too many messages wait to be routed or stored. */
  get hasCapacity(): boolean {
    return this.#jetstream.hasCapacity && this.#backlog.hasCapacity;
  }

  /** `exchange` is the subject token of an existing exchange, or empty. */
  toRoute(exchange: string, routingKey: string): Route | Fault {
    const subject = toSubject(toName(exchange), routingKey, this.#topology.root);
    if (isFault(subject)) return subject;
    const { kind = "direct", alternate } = this.#topology.exchange(exchange) ?? {};
    const plain: Route = { kind: "route", exchange, exchangeKind: kind, routingKey, subject };
    const route: Route = alternate === undefined ? plain : { ...plain, hasAlternate: true };
    const readsProperties = !this.#graph.isPlain(route) && this.#graph.reach([route]).readsProperties;
    return readsProperties ? { ...route, readsProperties } : route;
  }

  /** Whether a message that the broker routes itself can be stored with so many octets of properties and body. */
  fits(properties: number, body: number): boolean {
    const { maxPayload } = this.#jetstream;
    const isWithin = this.#jetstream.encodedSize(properties + ORIGIN_RESERVE_BYTES) < Number.POSITIVE_INFINITY;
    return isWithin && this.#jetstream.encodedSize(properties) + body <= maxPayload - ORIGIN_RESERVE_BYTES;
  }

  /** See `VirtualHost.routable`. */
  takes(route: Route, content?: MessageContent, others: readonly Route[] = []): boolean {
    if (others.length === 0 && this.#graph.isPlain(route))
      return this.#topology.routes(route.exchange, route.routingKey, route.subject);
    return this.queuesFor([route, ...others], content).length > 0;
  }

  /** The queues that the routes reach. Certain only after a sync. */
  queuesFor(routes: Routes, content?: MessageContent): readonly string[] {
    return this.#graph.reach(routes, content).queues;
  }

  publish(route: Route, publish: Publish): void {
    const { properties, body, sink, tag, format } = publish;
    if (this.#options.profile === "hip" && route.hasAlternate !== true && !this.#backlog.has(sink.publisher ?? sink))
      this.#jetstream.publish(route.subject, properties, body, sink, tag, format);
    else this.#submit([route], publish, false);
  }

  /** To every queue that one of the routes reaches. To be called after a sync, so that every confirmed binding is known. */
  publishToAll(routes: Routes, publish: Publish): void {
    this.#submit(routes, publish, true);
  }

  /** Routes the messages of a transaction, and calls `store` in the same tick. */
  async commit(
    messages: readonly RoutedMessage[],
    store: (publications: readonly Publication[]) => Promise<CommitOutcome>,
  ): Promise<CommitOutcome> {
    const arrival = ++this.#arrivals;
    await this.#backlog.routed();
    for (;;) {
      const planned = this.#planAll(messages, arrival);
      if (typeof planned === "string") return planned;
      if (planned instanceof Promise) {
        await planned;
        continue;
      }
      const tracked = this.#inFlight.track({ published: () => undefined }, 1);
      return await store(planned).finally(() => tracked.published(0, "stored"));
    }
  }

  /**
   * Resolves when JetStream has answered all messages that the gateway has routed so far. An unbind waits for this, because such a
   * message may rely on the binding to reach a queue that another binding still matches. The deletion of a queue waits so that no late
   * copy enters a new queue of the same name. Messages in the backlog are not routed yet, and are not awaited.
   */
  flushed(): Promise<void> {
    return this.#inFlight.flushed();
  }

  #submit(routes: Routes, publish: Publish, isSynced: boolean): void {
    const arrival = ++this.#arrivals;
    const publisher = publish.sink.publisher ?? publish.sink;
    let wait: Wait | undefined;
    if (!this.#backlog.has(publisher)) {
      wait = this.#attempt(routes, publish, arrival, isSynced);
      if (wait === undefined) return;
    }
    const entry = {
      bytes: publish.properties.length + bodySize(publish),
      since: performance.now(),
      attempt: () => this.#attempt(routes, publish, arrival, isSynced),
      fail: (error: unknown) => {
        this.#status.failed(error);
        publish.sink.published(publish.tag, "unknown");
      },
    };
    this.#backlog.add(publisher, entry, wait);
  }

  #attempt(routes: Routes, publish: Publish, arrival: number, isSynced: boolean): Wait | undefined {
    const plan = (isSynced ? undefined : this.#syncFor(routes[0], arrival)) ?? this.#plan(routes, publish);
    if (plan instanceof Promise) return plan;
    const { properties, body, sink, tag, format, isDeadLetter = false } = publish;
    const { subjects, denied } = plan;
    if (subjects.length === 0) {
      queueMicrotask(() => sink.published(tag, denied === undefined ? "stored" : "denied", denied));
      return undefined;
    }
    const origin = routes[0].subject;
    const tracked = this.#inFlight.track(sink, subjects.length);
    for (const subject of subjects) {
      const routed = isDeadLetter || subject !== origin ? { origin, isDeadLetter } : undefined;
      this.#jetstream.publish(subject, properties, body, tracked, tag, format, routed);
    }
    return undefined;
  }

  #planAll(messages: readonly RoutedMessage[], arrival: number): readonly Publication[] | CommitOutcome | Wait {
    const publications: Publication[] = [];
    for (const { route, ...message } of messages) {
      const plan = this.#syncFor(route, arrival) ?? this.#plan([route], message);
      if (plan instanceof Promise) return plan;
      if (plan.denied !== undefined) return "denied";
      const routed = { origin: route.subject, isDeadLetter: false };
      for (const subject of plan.subjects)
        publications.push(subject === route.subject ? { ...message, subject } : { ...message, subject, routed });
    }
    return publications;
  }

  /** Starts a sync if the cache may lack a confirmed binding that decides where the message is stored. */
  #syncFor({ exchange, routingKey, subject, hasAlternate }: Route, arrival: number): Wait | undefined {
    if (arrival <= this.#syncedUpTo) return undefined;
    const isCertain =
      this.#options.profile === "rabbitmq"
        ? this.#options.holdsLease()
        : hasAlternate !== true || this.#topology.routes(exchange, routingKey, subject);
    return isCertain ? undefined : this.#sync();
  }

  async #sync(): Promise<void> {
    await undefined; // the other messages of this tick share the request
    const upTo = this.#arrivals;
    await this.#topology.sync();
    this.#syncedUpTo = Math.max(this.#syncedUpTo, upTo);
  }

  /** Every message passes here under the RabbitMQ profile, however it was published. Stores nothing, so it can be repeated. */
  #plan(routes: Routes, message: Message): Plan | Wait {
    const origin = routes[0].subject;
    if (!this.#needsQueues(routes, message)) return { subjects: [origin] };
    const reach = this.#graph.reach(routes, message);
    const { excluded } = message;
    const queues = excluded === undefined ? reach.queues : reach.queues.filter((queue) => !excluded.has(queue));
    const subjects = this.#place(queues, queues.length === reach.queues.length ? reach.subject : undefined, message);
    if (subjects instanceof Promise) return subjects;
    if (this.#rights === undefined || message.isDeadLetter === true) return { subjects };
    for (const { subject } of routes) {
      const isPermitted = (subjects.length === 1 && subjects[0] === subject) || this.#rights.permits(subject);
      if (isPermitted !== true) return isPermitted === false ? { subjects: [], denied: subject } : isPermitted;
    }
    return { subjects };
  }

  /** False if the message is stored on its own subject, whichever queues that reaches. */
  #needsQueues(routes: Routes, message: Message): boolean {
    return routes.length > 1 || message.excluded !== undefined || !this.#graph.isPlain(routes[0]);
  }

  /** Maps the target queues of a message to the subjects of its stored copies. `shared` reaches exactly these queues. */
  #place(queues: readonly string[], shared: string | undefined, _message: Message): readonly string[] | Wait {
    return shared === undefined ? queues.map((queue) => this.#graph.queueSubject(queue)) : [shared];
  }
}

function bodySize({ body }: MessageContent): number {
  return body.reduce((bytes, piece) => bytes + piece.length, 0);
}
