/** The transitions that gateways cause: they join, grant credit, cancel consumers, settle deliveries, and die. */
import { afterSteps } from "@amqp/jetstream/util";
import type { QueuePolicy } from "@amqp/topology";
import { deathBy } from "../../policies/effective.ts";
import { remember, type Times } from "../clock.ts";
import {
  type ConsumerSpec,
  type CreditEvent,
  type DeliveryReport,
  fromBase64,
  type JoinEvent,
  type SettleEvent,
} from "../protocol.ts";
import type { Consumers } from "./consumers.ts";
import { Consumer, Entry, type Gateway, type Level } from "./entities.ts";
import type { RecentAcks } from "./recent-acks.ts";
import type { StorageEffects, UnsettledMap } from "./unsettled-map.ts";

export interface GatewayEventParts {
  readonly unsettled: UnsettledMap;
  readonly consumers: Consumers;
  readonly acks: RecentAcks;
  readonly effects: StorageEffects;
  readonly clock: Times;
  policy(): QueuePolicy | undefined;
  level(name: string): Level | undefined;
  compile(selector: string): (entry: Entry) => boolean;
}

export class GatewayEvents {
  readonly #parts: GatewayEventParts;

  constructor(parts: GatewayEventParts) {
    this.#parts = parts;
  }

  /**
   * Replaces what was known of the gateway with its report. Yields between deliveries, where the caller may end a
   * slice.
   */
  *join(gateway: Gateway, { consumers, held, acknowledged, settled, highest }: JoinEvent): Generator<void> {
    const { unsettled, acks, clock } = this.#parts;
    for (const consumer of [...gateway.consumers.values()]) this.#parts.consumers.remove(consumer);
    for (const spec of consumers) this.subscribe(gateway, spec, Math.min(spec.since, clock.now()));
    const seenUpTo = new Map(highest);
    for (const [name, sequence] of highest) {
      const level = this.#parts.level(name);
      if (level !== undefined) level.highestDelivered = Math.max(level.highestDelivered, sequence);
    }
    // The takeover needs the reports of all gateways, so this one must not displace another.
    acks.makeRoom(
      acknowledged.concat(settled.flatMap(({ outcome, sequence }) => (outcome === "discard" ? sequence : []))),
    );
    for (const sequence of acknowledged) {
      const entry = unsettled.entries.get(sequence);
      if (entry === undefined && !acks.has(sequence)) acks.add(sequence, acknowledged.length);
      else if (entry !== undefined && (entry.isReady || entry.holder === gateway)) this.#complete(entry);
    }
    for (const event of settled) {
      // A ready entry may have failed again since, elsewhere.
      const isNew = !unsettled.entries.has(event.sequence);
      if (isNew || event.outcome === "discard") this.#adopt(gateway, event);
      this.settle(gateway, event);
    }
    const mayHaveLost = gateway.held > 0;
    const kept = new Set<Entry | undefined>();
    for (const report of held) {
      const entry = this.#adopt(gateway, report);
      if (mayHaveLost) kept.add(entry);
      yield;
    }
    for (const entry of mayHaveLost ? unsettled.entries.values() : []) {
      yield;
      if (entry.holder !== gateway || kept.has(entry)) continue;
      // It was lost on its way, or its client's settlement is void.
      entry.isSeen ||= entry.sequence <= (seenUpTo.get(entry.level.name) ?? 0);
      unsettled.restore(entry);
    }
  }

  /** `at` differs from `spec.since` if only one of the two gateways has noticed a step of NATS's clock. */
  subscribe(gateway: Gateway, spec: ConsumerSpec, at: number = afterSteps(spec.since, this.#parts.clock.now())): void {
    const selects = spec.selector === undefined ? undefined : this.#parts.compile(spec.selector);
    this.#parts.consumers.add(new Consumer(gateway, spec, selects, remember(this.#parts.clock, at)));
  }

  credit(gateway: Gateway, { consumer: id, generation, received, capacity, isPaced, hasEnded }: CreditEvent): void {
    const consumer = gateway.consumers.get(id);
    if (consumer === undefined) return;
    this.#confirm(consumer, received, { areVoid: generation !== consumer.generation });
    consumer.generation = generation;
    consumer.allowed = received + capacity;
    consumer.isPaced = isPaced;
    if (hasEnded === true) this.#parts.consumers.creditEnded(consumer);
    if (consumer.wanted > 0) this.#parts.consumers.turns.wake(consumer);
  }

  /** The deliveries that the consumer received stay with its gateway. */
  cancel(gateway: Gateway, id: number, received: number): void {
    const consumer = gateway.consumers.get(id);
    if (consumer === undefined) return;
    this.#confirm(consumer, received, { areVoid: true });
    this.#parts.consumers.remove(consumer);
  }

  acknowledge(gateway: Gateway, sequence: number): void {
    const entry = this.#parts.unsettled.entries.get(sequence);
    if (entry?.holder === gateway) this.#complete(entry);
  }

  /** An operator removes a ready or held message. False if it is neither. */
  remove(sequence: number): boolean {
    const entry = this.#parts.unsettled.entries.get(sequence);
    if (entry === undefined || entry.death !== undefined) return false;
    this.#complete(entry);
    return true;
  }

  settle(gateway: Gateway, { sequence, outcome, failures, properties }: SettleEvent): void {
    const { unsettled, effects } = this.#parts;
    const entry = unsettled.entries.get(sequence);
    if (entry?.holder !== gateway) return;
    const policy = this.#parts.policy();
    const death = deathBy(policy, outcome, failures);
    unsettled.amend(entry, fromBase64(properties));
    if (death !== undefined) {
      unsettled.withdraw(entry);
      if (policy?.deadLetter === undefined) unsettled.remove(entry, "term");
      else unsettled.kill(entry, death);
      return;
    }
    if (outcome === "requeue") failed(entry, failures + 1);
    if (outcome === "release") entry.releases++;
    unsettled.restore(entry);
    if (outcome === "unseen") return;
    entry.isSeen = true;
    // HIP §3. The copy that JetStream then delivers only renews the entry.
    if (entry.level.isSynced) effects.settle(entry, "nak");
  }

  /** The gateway is dead: each of its deliveries counts as failed. Yields as {@link join} does. */
  *evict(gateway: Gateway): Generator<void> {
    for (const consumer of [...gateway.consumers.values()]) this.#parts.consumers.remove(consumer);
    for (const entry of gateway.held > 0 ? this.#parts.unsettled.entries.values() : []) {
      if (entry.holder !== gateway) continue;
      failed(entry, entry.failures + 1);
      entry.isSeen = true;
      this.#parts.unsettled.restore(entry);
      yield;
    }
  }

  #complete(entry: Entry): void {
    this.#parts.unsettled.withdraw(entry);
    this.#parts.unsettled.remove(entry, "ack");
  }

  /** Records a reported delivery as the gateway's, unless the message was settled or went to another one. */
  #adopt(gateway: Gateway, report: DeliveryReport): Entry | undefined {
    const { unsettled, acks } = this.#parts;
    let entry = unsettled.entries.get(report.sequence);
    if (entry === undefined) {
      const level = this.#parts.level(report.level);
      if (level === undefined || acks.has(report.sequence)) return undefined;
      if (level.isSynced && report.sequence <= level.position) return undefined;
      entry = new Entry(level, report.sequence);
    } else if (entry.isReady || entry.holder === gateway) unsettled.withdraw(entry);
    else return undefined;
    entry.failures = Math.max(entry.failures, report.failures);
    if (entry.properties === undefined) unsettled.amend(entry, fromBase64(report.properties));
    entry.group ??= report.group;
    unsettled.addHeld(entry, gateway, gateway.consumers.get(report.consumer));
    return entry;
  }

  /**
   * The gateway has the first `received` deliveries. If the others `areVoid`, they return as if they had not been sent.
   */
  #confirm(consumer: Consumer, received: number, { areVoid }: { areVoid: boolean }): void {
    const { inFlight } = consumer;
    while (inFlight.length > Math.max(0, consumer.sent - received)) inFlight.shift();
    if (!areVoid) return;
    consumer.sent = received;
    for (let entry = inFlight.shift(); entry !== undefined; entry = inFlight.shift())
      if (entry.consumer === consumer) this.#parts.unsettled.restore(entry);
  }
}

function failed(entry: Entry, failures: number): void {
  entry.failures = Math.max(entry.failures, failures);
  entry.level.progress.changes++;
}
