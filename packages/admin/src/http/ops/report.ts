/**
 * The health and statistics that a serving process reports. They are plain data, so a worker can send them to its
 * parent.
 */

import type { BrokerStatistics, DiscardTotal, EntityStatus, ExchangeTraffic } from "@amqp/broker";
import type { ManagedBroker, StreamStatus, VirtualHostStatus } from "@amqp/broker/managed";
import type { QueueSize } from "@amqp/core/ports";
import { within } from "@amqp/util";
import type { Registry } from "@prometheus-io/client";
import type { HealthWatch } from "../../health/watch.ts";
import { readFreeStorage } from "../free-storage.ts";

/** A scrape goes without sizes rather than wait for them. */
const SIZES_TIMEOUT_MS = 2_000;

/** A metric in the form in which the Prometheus client hands it from process to process. */
export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  /** How the values of several workers are combined. */
  readonly aggregator: "sum" | "max" | "first";
  readonly values: readonly MetricValue[];
}

export interface MetricValue {
  readonly value: number;
  readonly labels: Readonly<Record<string, string | number>>;
  /** A value of a histogram has the metric's name with a suffix, such as `_sum`. */
  readonly metricName?: string;
}

/** The health and statistics of one gateway process. */
export interface Report {
  /** Why the process cannot serve clients now; empty if it can. */
  readonly problems: readonly string[];
  /** Absent if only problems were requested. */
  readonly troubles?: readonly { readonly kind: string; readonly labels: Readonly<Record<string, string>> }[];
  readonly statistics: BrokerStatistics;
  /** Empty where JetStream does not answer. */
  readonly streams: readonly StreamStatus[];
  /** The virtual hosts that this process leads; empty if JetStream does not answer, or only problems were requested. */
  readonly virtualHosts: readonly VirtualHostCounts[];
  /** The Service Bus entities, likewise; only for the detail `queues`. */
  readonly entities: readonly (EntityStatus & { readonly bytes?: number | undefined })[];
  /** The discards that this process has counted for each object; only for the detail `queues`. */
  readonly discards?: readonly (DiscardTotal & { readonly vhost: string; readonly name: string })[];
  /** The publishes of this process to each exchange, likewise. */
  readonly publishes?: readonly (ExchangeTraffic & { readonly vhost: string })[];
  /** The bytes that the message stream can still take; absent if no limit is known. */
  readonly freeBytes?: number | undefined;
  /** The part of `freeBytes` that publishers cannot use. */
  readonly reserveBytes?: number | undefined;
  /** The metrics of the process: memory, CPU time and lag of the event loop. */
  readonly process: readonly object[];
}

/** The exchange and queue counts of one virtual host. */
export interface VirtualHostCounts {
  readonly vhost: string;
  readonly exchanges: number;
  readonly queues: readonly QueueCounts[];
}

/** One queue, or all of a virtual host together. */
export interface QueueCounts {
  /** The queue's name; undefined for the sum of all queues. */
  readonly name?: string;
  readonly count: number;
  /** How many of them cannot be counted, and are missing from `ready`. */
  readonly uncounted: number;
  readonly ready: number;
  readonly unacked: number;
  readonly consumers: number;
  /** The messages that have reached a named queue, as far as the running gateways have counted those that left. */
  readonly published?: number | undefined;
  /** Absent until the queue is measured. */
  readonly readyBytes?: number | undefined;
  readonly unackedBytes?: number | undefined;
}

/** The detail of a report: only problems, also totals, or also the numbers of each queue. */
export type Detail = "problems" | "totals" | "queues";

/** The numbers of this process as every Node.js program exports them. Gathered from the first call on. */
export async function processMetrics(): Promise<readonly object[]> {
  own ??= startProcessMetrics();
  const metrics = await (await own).getMetricsAsJSON();
  // The library omits metrics that cannot be summed. The start time of several processes is the earliest one.
  return metrics.map((metric) => (metric.aggregator === "omit" ? { ...metric, aggregator: "min" } : metric));
}

let own: Promise<Registry> | undefined;

async function startProcessMetrics(): Promise<Registry> {
  // Loaded on the first request, since many gateways never get one.
  const { collectDefaultMetrics, Registry } = await import("@prometheus-io/client");
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  // Gauges that are named like counters: the same numbers are there by type.
  for (const what of ["handles", "requests", "resources"]) registry.removeSingleMetric(`nodejs_active_${what}_total`);
  // Prometheus refuses a type in a metric's name.
  for (const type of ["summary", "histogram"]) registry.removeSingleMetric(`nodejs_eventloop_utilization_${type}`);
  return registry;
}

export async function report(broker: ManagedBroker, detail: Detail, health: HealthWatch): Promise<Report> {
  const unread = { streams: [], virtualHosts: [], entities: [] };
  if (detail === "problems")
    return { ...unread, problems: await broker.problems(), statistics: broker.statistics(), process: [] };
  let outage = await health.outage.find();
  const statistics = broker.statistics();
  if (outage?.isLost !== true) {
    const reading = read(broker, detail, health);
    outage ??= await health.outage.findBehind(reading);
    if (outage?.isLost !== true) {
      const { troubles, ...found } = await reading;
      const { problems = [], troubles: ofOutage = [] } = outage ?? {};
      return { ...found, problems, troubles: [...ofOutage, ...troubles], statistics };
    }
  }
  const troubles = [...outage.troubles, ...health.own()];
  return { ...unread, problems: outage.problems, troubles, statistics, process: await processMetrics() };
}

type Reading = Omit<Report, "problems" | "statistics"> & Required<Pick<Report, "troubles">>;

async function read(broker: ManagedBroker, detail: Detail, health: HealthWatch): Promise<Reading> {
  const [streams, led, entities, ofProcess, storage, troubles] = await Promise.all([
    broker.streams().catch(() => []),
    broker.led().catch(() => []),
    detail === "queues" ? readEntities(broker).catch(() => []) : [],
    processMetrics(),
    readFreeStorage(broker),
    health.forMetrics(),
  ]);
  const inspectors = new Map(broker.inspectors().map(({ vhost, inspector }) => [vhost, inspector]));
  const virtualHosts = await Promise.all(
    led.map(async (status) =>
      toCounts(status, await ifInTime(inspectors.get(status.vhost)?.sizes(status.queues)), detail),
    ),
  );
  const discards = (detail === "queues" ? [...inspectors] : []).flatMap(([vhost, inspector]) =>
    inspector.ownDiscardCounts().map((count) => ({ ...count, vhost })),
  );
  const publishes = (detail === "queues" ? [...inspectors] : []).flatMap(([vhost, inspector]) =>
    inspector.ownPublishes().map((traffic) => ({ ...traffic, vhost })),
  );
  return { troubles, streams, discards, publishes, virtualHosts, entities, ...storage, process: ofProcess };
}

async function ifInTime<T>(sizes: Promise<T> | undefined): Promise<T | undefined> {
  return (
    sizes &&
    (await within(
      SIZES_TIMEOUT_MS,
      sizes.catch(() => undefined),
    ))
  );
}

async function readEntities(broker: ManagedBroker): Promise<Report["entities"]> {
  const entities = await broker.entities();
  const sizes = entities.length === 0 ? undefined : await ifInTime(broker.serviceBus?.explorer.sizes());
  return entities.map((entity) => ({ ...entity, bytes: sizes?.get(entity.path)?.bytes }));
}

function toCounts(
  { vhost, exchanges, queues }: VirtualHostStatus,
  sizes: ReadonlyMap<string, QueueSize> | undefined,
  detail: Detail,
): VirtualHostCounts {
  const each = queues.map(({ name, ready, unacked, consumers, counters, waitingDeadLetters }) => ({
    ...{ name, count: 1, unacked, consumers },
    published: counters && ready + unacked + counters.removed + (waitingDeadLetters?.count ?? 0),
    ...sizes?.get(name),
    ...(Number.isNaN(ready) ? { uncounted: 1, ready: 0 } : { uncounted: 0, ready }),
  }));
  if (detail === "queues") return { vhost, exchanges, queues: each };
  const sum = (field: Exclude<keyof QueueCounts, "name">): number =>
    each.reduce((total, queue) => total + (queue[field] ?? 0), 0);
  const all = {
    count: queues.length,
    uncounted: sum("uncounted"),
    ready: sum("ready"),
    unacked: sum("unacked"),
    consumers: sum("consumers"),
    readyBytes: sum("readyBytes"),
    unackedBytes: sum("unackedBytes"),
  };
  return { vhost, exchanges, queues: [all] };
}
