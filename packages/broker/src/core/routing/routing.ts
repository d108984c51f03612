/**
 * Where a message goes: usually to the subject of its exchange and key, and JetStream gives it to the queues.
 *
 * - A message that no queue of its exchange takes goes to the exchange's alternate exchange, if it has one.
 * - A message with several routing keys is stored once under its first key if that key reaches all of its queues, and otherwise only as
 *   one copy for each queue. Never both: a binding that is added meanwhile would give a queue the original and a copy.
 *
 * What the broker has routed itself is stored with its origin, so that clients are told the exchange and key of its publisher.
 */
import type { Topology } from "@amqp/topology";
import { type Fault, implicitFilter, isFault, toName, toSubject } from "@amqp/translator";
import type { JetStream, PublishOutcome, PublishSink, Routed } from "../jetstream.ts";
import type { MessageFormat, Properties } from "../message.ts";
import type { Route } from "../virtual-host.ts";

/** A message and the sink for its outcome. */
export interface Publish {
  readonly properties: Properties;
  readonly body: readonly Uint8Array[];
  readonly sink: PublishSink;
  readonly tag: number;
  readonly format: MessageFormat | undefined;
  /** The message was dead-lettered from a queue. */
  readonly isDeadLetter?: true;
}

/** Octets that every message leaves free for its origin: the longest exchange and routing key, escaped. */
export const ORIGIN_RESERVE_BYTES = 1_100;

const NO_QUEUES: ReadonlySet<string> = new Set();

export class Routing {
  readonly #topology: Topology;
  readonly #jetstream: JetStream;
  /** Messages of {@link publishToAll} that JetStream has not answered yet. */
  readonly #inFlight: Set<Promise<void>> = new Set<Promise<void>>();

  constructor(topology: Topology, jetstream: JetStream) {
    this.#topology = topology;
    this.#jetstream = jetstream;
  }

  /** `exchange` is the subject token of an existing exchange, or empty. */
  toRoute(exchange: string, routingKey: string): Route | Fault {
    const subject = toSubject(toName(exchange), routingKey, this.#topology.root);
    if (isFault(subject)) return subject;
    const { kind = "direct", alternate } = this.#topology.exchange(exchange) ?? {};
    const route: Route = { kind: "route", exchange, exchangeKind: kind, routingKey, subject };
    return alternate === undefined ? route : { ...route, hasAlternate: true };
  }

  /** Whether a message that the broker routes itself can be stored with so many octets of properties and body. */
  fits(properties: number, body: number): boolean {
    const { maxPayload } = this.#jetstream;
    const isWithin = this.#jetstream.encodedSize(properties + ORIGIN_RESERVE_BYTES) < Number.POSITIVE_INFINITY;
    return isWithin && this.#jetstream.encodedSize(properties) + body <= maxPayload - ORIGIN_RESERVE_BYTES;
  }

  /** Whether the route reaches a queue. `false` is provisional until a sync. */
  takes(route: Route): boolean {
    return this.#isTaken(route) || (route.hasAlternate === true && this.#alternate(route) !== undefined);
  }

  /** The queues that the route reaches. Certain only after a sync. */
  queuesFor(route: Route): ReadonlySet<string> {
    const taken = this.#queuesOf(route);
    const alternate = taken.size === 0 && route.hasAlternate === true ? this.#alternate(route) : undefined;
    return alternate === undefined ? taken : this.#queuesOf({ ...route, subject: alternate });
  }

  publish(route: Route, publish: Publish): void {
    if (route.hasAlternate === true && !this.#isTaken(route)) void this.#publishToAlternate(route, publish);
    else this.#store(route.subject, publish);
  }

  /** Where {@link publish} stores it. To be called after a sync if the exchange has an alternate exchange. */
  place(route: Route): { readonly subject: string; readonly routed?: Routed } {
    const isElsewhere = route.hasAlternate === true && !this.#isTaken(route);
    const alternate = isElsewhere ? this.#alternate(route) : undefined;
    if (alternate === undefined) return { subject: route.subject };
    return { subject: alternate, routed: { origin: route.subject, isDeadLetter: false } };
  }

  /**
   * To every queue that one of the routes reaches, but for the excluded ones. To be called after a sync, so that
   * every confirmed binding is known.
   */
  publishToAll(
    routes: readonly [Route, ...Route[]],
    publish: Publish,
    excluded: ReadonlySet<string> = NO_QUEUES,
  ): void {
    const [first] = routes;
    const reached = new Set(routes.flatMap((route) => [...this.#queuesOf(route)]));
    const queues = [...reached].filter((queue) => !excluded.has(queue));
    const tracked = this.#track(publish);
    if (queues.length === reached.size && this.#queuesOf(first).size === reached.size) {
      this.publish(first, tracked);
      return;
    }
    const copy = { ...tracked, sink: new AllStored(tracked, queues.length) };
    for (const queue of queues) this.#store(implicitFilter(toName(queue), this.#topology.root), copy, first.subject);
  }

  /**
   * Resolves when JetStream has answered all messages that {@link publishToAll} has routed so far. An unbind waits for this, because
   * such a message may rely on the binding to reach a queue that another of its keys still matches. The deletion of a queue waits so
   * that no late copy enters a new queue of the same name.
   */
  async flushed(): Promise<void> {
    await Promise.all(this.#inFlight);
  }

  #track(publish: Publish): Publish {
    let resolveAnswered = (): void => undefined;
    const answered = new Promise<void>((resolve) => {
      resolveAnswered = resolve;
    });
    this.#inFlight.add(answered);
    const published: PublishSink["published"] = (tag, outcome, subject) => {
      this.#inFlight.delete(answered);
      resolveAnswered();
      publish.sink.published(tag, outcome, subject);
    };
    return { ...publish, sink: { published } };
  }

  #isTaken({ exchange, routingKey, subject }: Route): boolean {
    return this.#topology.routes(exchange, routingKey, subject);
  }

  #queuesOf({ exchange, routingKey, subject }: Route): ReadonlySet<string> {
    return this.#topology.queuesOf(exchange, routingKey, subject);
  }

  #store(subject: string, publish: Publish, origin: string = subject): void {
    const { properties, body, sink, tag, format, isDeadLetter = false } = publish;
    const routed = isDeadLetter || origin !== subject ? { origin, isDeadLetter } : undefined;
    this.#jetstream.publish(subject, properties, body, sink, tag, format, routed);
  }

  /** For a message that the cache shows as unroutable, which is certain only after a sync. */
  async #publishToAlternate(route: Route, publish: Publish): Promise<void> {
    try {
      await this.#topology.sync();
    } catch {
      publish.sink.published(publish.tag, "unknown");
      return;
    }
    const alternate = this.#isTaken(route) ? undefined : this.#alternate(route);
    this.#store(alternate ?? route.subject, publish, route.subject);
  }

  /** The subject of the first alternate exchange that has a queue for it: an alternate exchange may have one of its own. */
  #alternate({ exchange, routingKey }: Route): string | undefined {
    const seen = new Set([exchange]);
    for (let next = this.#topology.exchange(exchange)?.alternate; next !== undefined && !seen.has(next); ) {
      const subject = toSubject(toName(next), routingKey, this.#topology.root);
      if (isFault(subject)) return undefined;
      if (this.#topology.routes(next, routingKey, subject)) return subject;
      seen.add(next);
      next = this.#topology.exchange(next)?.alternate;
    }
    return undefined;
  }
}

/** The outcome of several messages as that of one: the worst. */
class AllStored implements PublishSink {
  readonly #publish: Publish;
  #left: number;
  #worst: PublishOutcome = "stored";
  #denied: string | undefined;

  constructor(publish: Publish, count: number) {
    this.#publish = publish;
    this.#left = count;
    if (count === 0) queueMicrotask(() => publish.sink.published(publish.tag, "stored"));
  }

  published(_: number, outcome: PublishOutcome, subject?: string): void {
    if (outcome !== "stored") this.#worst = outcome;
    if (outcome === "denied") this.#denied = subject;
    if (--this.#left === 0) this.#publish.sink.published(this.#publish.tag, this.#worst, this.#denied);
  }
}
