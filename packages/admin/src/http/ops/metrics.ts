/**
 * Reports as metrics in Prometheus's text format. The names are RabbitMQ's with another prefix, and with `rabbitmq`
 * they are its own, so that dashboards for it work. Values that all gateways on a stream share are reported only by the
 * topology leader, so every metric can be summed over gateways or workers.
 */

import { hostname } from "node:os";
import type { BrokerStatistics, EntityStatus, LatencyCounts, TrafficCounts } from "@amqp/broker";
import type { StreamStatus } from "@amqp/broker/managed";
import { processResources } from "@amqp/core";
import { Slices } from "@amqp/util";
import { matchNames } from "../../util/patterns.ts";
import { ofDiscards } from "./discard-metrics.ts";
import type { Metric, MetricValue, QueueCounts, Report } from "./report.ts";

/** The prefix of the names of the gateway's own metrics. */
export const PREFIX = "amqp";

type MetricType = "counter" | "gauge";
type Labels = MetricValue["labels"];

/** Counters of messages, by RabbitMQ's names. */
const MESSAGES: readonly (readonly [string, string, (traffic: TrafficCounts) => number])[] = [
  ["received", "Messages received from publishers", ({ received }) => received],
  ["received_confirm", "Messages received from publishers that expect a confirm", (t) => t.receivedConfirm],
  ["confirmed", "Messages confirmed to publishers", ({ confirmed }) => confirmed],
  ["routed", "Messages that went to a queue", ({ routed }) => routed],
  ["unroutable_dropped", "Unroutable messages that were dropped", (t) => t.unroutableDropped],
  ["unroutable_returned", "Unroutable messages that were returned to their publisher", (t) => t.unroutableReturned],
  ["delivered", "Messages delivered to consumers, or fetched", deliveredOf],
  ["delivered_consume_manual_ack", "Messages delivered, to be acknowledged", (t) => t.deliveredConsumeManualAck],
  ["delivered_consume_auto_ack", "Messages delivered without acknowledgement", (t) => t.deliveredConsumeAutoAck],
  ["delivered_get_manual_ack", "Messages fetched, to be acknowledged", (t) => t.deliveredGetManualAck],
  ["delivered_get_auto_ack", "Messages fetched without acknowledgement", (t) => t.deliveredGetAutoAck],
  ["get_empty", "Fetches that found the queue empty", ({ getEmpty }) => getEmpty],
  ["redelivered", "Messages delivered that a client may have received before", ({ redelivered }) => redelivered],
  ["acknowledged", "Messages acknowledged by consumers", ({ acknowledged }) => acknowledged],
];

/** Gauges of Service Bus entities, named as Azure Monitor names them. */
const ENTITIES: readonly (readonly [string, string, (entity: EntityStatus) => number])[] = [
  ["active", "Messages of the entity, locked and deferred ones included", ({ active }) => active],
  ["scheduled", "Scheduled messages of the entity that are not due yet", ({ scheduled }) => scheduled],
  ["deadlettered", "Messages in the dead-letter queue of the entity", ({ deadLetter }) => deadLetter],
];

const BYTES: readonly (readonly [string, string, (queue: QueueCounts) => number])[] = [
  ["messages_bytes", "Size of the bodies in queues, ready or not", (q) => (q.readyBytes ?? 0) + (q.unackedBytes ?? 0)],
  ["messages_ready_bytes", "Size of the bodies that can be delivered", (q) => q.readyBytes ?? 0],
  ["messages_unacked_bytes", "Size of the bodies delivered and not acknowledged", (q) => q.unackedBytes ?? 0],
];

const ALARMS = [
  ["queue-stalled", "1 while a queue with ready messages and a consumer with credit has delivered nothing for 30 s"],
  ["due-message-late", "1 while a delayed or scheduled message is more than 30 s late"],
  ["stream-unavailable", "1 while a stream that this gateway uses does not answer"],
] as const;

function deliveredOf(traffic: TrafficCounts): number {
  const { deliveredConsumeManualAck, deliveredConsumeAutoAck, deliveredGetManualAck, deliveredGetAutoAck } = traffic;
  return deliveredConsumeManualAck + deliveredConsumeAutoAck + deliveredGetManualAck + deliveredGetAutoAck;
}

/** The gateway's state beside the reports. */
export interface Gateway {
  readonly version: string;
  /** The metrics of a process that serves no clients itself. */
  readonly own: readonly object[];
  /** No process is missing or about to stop. */
  readonly isReady: boolean;
  /** Each metric appears once with each of these. */
  readonly prefixes: readonly string[];
}

/** The text for these processes together. */
export function toText(reports: readonly Report[], { own, isReady, prefixes, version }: Gateway): Promise<string> {
  // RabbitMQ has the metrics of the process only under its prefix.
  const renamed = (metrics: readonly object[]): readonly object[] => [
    ...metrics,
    ...prefixes
      .filter((prefix) => prefix !== PREFIX)
      .flatMap((prefix) =>
        (metrics as Metric[])
          .filter(({ name }) => name.startsWith("process_"))
          .map((metric) => ({ ...metric, name: `${prefix}_${metric.name}` })),
      ),
  ];
  return aggregate([
    ...reports.map((report) => [
      ...prefixes.flatMap((prefix) => [...toMetrics(report, prefix), ...ofDiscards(report, prefix)]),
      ...renamed(report.process),
    ]),
    [
      ...prefixes.flatMap((prefix) => [...identity(reports, version, prefix), ...ready(reports, isReady, prefix)]),
      ...renamed(own),
    ],
  ]);
}

/** The families of RabbitMQ's `/metrics/detailed` that have measured values here. */
const FAMILIES: ReadonlyMap<string, readonly string[]> = new Map([
  ["queue_coarse_metrics", ["queue_messages", "queue_messages_ready", "queue_messages_unacked"]],
  ["queue_consumer_count", ["queue_consumers"]],
  ["queue_metrics", ["queue_consumers", ...BYTES.map(([name]) => `queue_${name}`)]],
  [
    "node_coarse_metrics",
    ["process_open_fds", "process_open_tcp_sockets", "process_resident_memory_bytes", "disk_space_available_bytes"],
  ],
  [
    "connection_churn_metrics",
    [
      "connections_opened",
      "connections_closed",
      "channels_opened",
      "channels_closed",
      "queues_declared",
      "queues_created",
      "queues_deleted",
    ].map((name) => `${name}_total`),
  ],
  ["channel_queue_exchange_metrics", ["queue_messages_published_total"]],
  [
    "channel_exchange_metrics",
    ["published", "unroutable_dropped", "unroutable_returned"].map((name) => `channel_messages_${name}_total`),
  ],
]);

/**
 * The text of `/metrics/detailed`. Each of `family`, `vhost` and `queue` may be repeated in the query. As in RabbitMQ,
 * `queue` is a regular expression. Undefined if that is invalid or too slow.
 */
export async function toDetailedText(
  reports: readonly Report[],
  query: URLSearchParams,
  version: string,
): Promise<string | undefined> {
  const prefix = "rabbitmq_detailed";
  const names = query
    .getAll("family")
    .flatMap((family) => FAMILIES.get(family) ?? [])
    .map((name) => `${prefix}_${name}`);
  const selected = reports.map((report) =>
    [
      ...toMetrics(report, prefix).filter(({ name }) => !name.startsWith(`${prefix}_channel_messages_`)),
      ...ofExchanges(report, prefix),
      ofArrivals(report, prefix),
      ...(report.process as Metric[]).map((metric) => ({ ...metric, name: `${prefix}_${metric.name}` })),
    ].filter(({ name }) => names.includes(name)),
  );
  const patterns = query.getAll("queue").map((source) => ({ source, flags: "" }));
  const queues = selected.flat().flatMap(({ values }) => values.map(({ labels }) => `${labels.queue ?? ""}`));
  const matches = patterns.length === 0 ? [] : await matchNames(patterns, [...new Set(queues)]);
  if (matches === undefined || matches.includes(undefined)) return undefined;
  const isWanted = ({ labels: { queue, queue_vhost: queueVhost, vhost = queueVhost } }: MetricValue): boolean =>
    (vhost === undefined || !query.has("vhost") || query.has("vhost", `${vhost}`)) &&
    (queue === undefined || matches.length === 0 || matches.some((matched) => matched?.has(`${queue}`)));
  const metrics = selected.map((all) => all.map((metric) => ({ ...metric, values: metric.values.filter(isWanted) })));
  return await aggregate([...metrics, identity(reports, version, "rabbitmq", "detailed")]);
}

/** RabbitMQ has these for each channel and exchange. Here an exchange's channels are summed. */
function ofExchanges({ publishes = [] }: Report, prefix: string): readonly Metric[] {
  const metric = (
    name: string,
    help: string,
    read: (traffic: (typeof publishes)[number]) => number | undefined,
  ): Metric => {
    const values = publishes.map((each) => ({
      value: read(each) ?? 0,
      labels: { vhost: each.vhost, exchange: each.exchange },
    }));
    return many("counter", `${prefix}_channel_messages_${name}_total`, help, values);
  };
  return [
    metric("published", "Messages published to an exchange", ({ count }) => count),
    metric("unroutable_dropped", "Unroutable messages that were dropped", ({ dropped }) => dropped?.count),
    metric("unroutable_returned", "Unroutable messages that were returned", ({ returned }) => returned?.count),
  ];
}

/** JetStream routes most messages, so their channel and exchange are unknown. */
function ofArrivals({ virtualHosts }: Report, prefix: string): Metric {
  const values = virtualHosts.flatMap(({ vhost, queues }) =>
    queues.flatMap(({ name, published = Number.NaN }) =>
      name === undefined || Number.isNaN(published)
        ? []
        : { value: published, labels: { queue_vhost: vhost, queue: name } },
    ),
  );
  return many("counter", `${prefix}_queue_messages_published_total`, "Messages that reached a queue", values);
}

async function aggregate(processes: (readonly object[])[]): Promise<string> {
  const { AggregatorRegistry } = await import("@prometheus-io/client");
  const slices = new Slices();
  const texts: string[] = [];
  // A metric may have a value for each of thousands of queues.
  for (const family of Map.groupBy(processes.flat() as Metric[], ({ name }) => name).values()) {
    await slices.wait(family.reduce((sum, { values }) => sum + values.length, 0));
    texts.push(await AggregatorRegistry.aggregate([family]).metrics());
  }
  return texts.filter((text) => text !== "\n").join("\n");
}

function identity(
  reports: readonly Report[],
  version: string,
  prefix: string,
  endpoint = "aggregated",
): readonly Metric[] {
  const build = { [`${prefix}_version`]: version, product_name: "amqp", product_version: version };
  const node = `${prefix}@${hostname()}`;
  const cluster = reports[0]?.statistics.clusterName ?? "amqp";
  const place = { [`${prefix}_node`]: node, [`${prefix}_cluster`]: cluster, [`${prefix}_endpoint`]: endpoint };
  return [
    { ...gauge(`${prefix}_build_info`, "Version of the gateway", 1, build), aggregator: "first" },
    {
      ...gauge(`${prefix}_identity_info`, "This gateway, for joins with other metrics", 1, place),
      aggregator: "first",
    },
  ];
}

function ready(reports: readonly Report[], isReady: boolean, prefix: string): readonly Metric[] {
  const canServe = isReady && reports.every(({ problems }) => problems.length === 0);
  return [
    gauge(`${prefix}_ready`, "1 if clients can be served, as /readyz says", canServe ? 1 : 0),
    gauge(`${prefix}_workers`, "Processes that serve clients", reports.length),
  ];
}

/** Returns the metrics of one process. */
function toMetrics(
  { statistics, streams, virtualHosts, entities, freeBytes, reserveBytes = 0, troubles }: Report,
  prefix: string,
): readonly Metric[] {
  return [
    ...ofConnections(statistics, prefix),
    ...ofResources(statistics, freeBytes, prefix),
    ...(prefix === PREFIX ? [] : ofRabbitMqRules(statistics, reserveBytes, prefix)),
    ...ofTraffic(statistics.traffic, prefix),
    ...ofLatencies(statistics.latencies, prefix),
    ofBackground(statistics, prefix),
    ...ofAlarms(statistics, prefix),
    ofTroubles(troubles, prefix),
    ...ofStreams(streams, prefix),
    ...ofVirtualHosts(virtualHosts, prefix),
    ...ofEntities(entities, prefix),
  ];
}

/** The further metrics that RabbitMQ's overview dashboard reads. */
function ofResources(
  { sockets, queueChurn }: BrokerStatistics,
  freeBytes: number | undefined,
  prefix: string,
): readonly Metric[] {
  const shared = [
    gauge(
      `${prefix}_resident_memory_limit_bytes`,
      "Memory of the container or machine",
      processResources().memoryLimit,
    ),
    ...(freeBytes === undefined
      ? []
      : [gauge(`${prefix}_disk_space_available_bytes`, "Free space in the message stream", freeBytes)]),
  ];
  return [
    ...shared.map((metric): Metric => ({ ...metric, aggregator: "first" })),
    gauge(`${prefix}_process_open_tcp_sockets`, "Sockets of clients", sockets),
    ...Object.entries(queueChurn).map(([what, count]) =>
      counter(`${prefix}_queues_${what}_total`, `Queues ${what}`, count),
    ),
  ];
}

/** Figures that exist under other names, as RabbitMQ's published alerts and dashboard read them. */
function ofRabbitMqRules(
  { fullStreams, traffic: { amqp091, amqp10 } }: BrokerStatistics,
  reserveBytes: number,
  prefix: string,
): readonly Metric[] {
  const shared = [
    gauge(`${prefix}_alarms_free_disk_space_watermark`, "1 while a stream is full", Math.sign(fullStreams.length)),
    gauge(`${prefix}_disk_space_available_limit_bytes`, "Reserved space that publishers cannot use", reserveBytes),
    gauge(`${prefix}_erlang_uptime_seconds`, "Time since the gateway's start", process.uptime()),
  ];
  const unroutable = MESSAGES.filter(([name]) => name.startsWith("unroutable"));
  return [
    ...shared.map((metric): Metric => ({ ...metric, aggregator: "max" })),
    ...unroutable.map(([name, help, read]) =>
      counter(`${prefix}_channel_messages_${name}_total`, help, read(amqp091) + read(amqp10)),
    ),
  ];
}

function ofBackground({ backgroundFailures }: BrokerStatistics, prefix: string): Metric {
  const values = Object.entries(backgroundFailures).map(([task, value]) => ({ value, labels: { task } }));
  return many("counter", `${prefix}_background_failures_total`, "Repeated failures of background tasks", values);
}

function ofAlarms({ alarms }: BrokerStatistics, prefix: string): readonly Metric[] {
  return ALARMS.map(([kind, help]) => {
    const values = alarms.filter((alarm) => alarm.kind === kind).map(({ labels }) => ({ value: 1, labels }));
    return { ...many("gauge", `${prefix}_${kind.replaceAll("-", "_")}`, help, values), aggregator: "max" };
  });
}

function ofTroubles(troubles: Report["troubles"] = [], prefix: string): Metric {
  const values = troubles.map(({ kind, labels }) => ({ value: 1, labels: { kind, ...labels } }));
  return {
    ...many("gauge", `${prefix}_trouble`, "1 for each health warning that amqp-gateway status lists", values),
    aggregator: "max",
  };
}

function ofConnections(statistics: BrokerStatistics, prefix: string): readonly Metric[] {
  const { connections, opened, handshakes, accepted, failedLogins, droppedHandshakes, refusals } = statistics;
  const named = Object.entries(refusals).map(([refusal, value = 0]) => ({ value, labels: { refusal } }));
  return [
    gauge(`${prefix}_connections`, "Connections currently open", connections),
    counter(`${prefix}_connections_opened_total`, "Connections opened", opened),
    counter(`${prefix}_connections_closed_total`, "Connections closed", opened - connections),
    gauge(`${prefix}_handshakes`, "Connections whose client has not logged in yet", handshakes),
    counter(`${prefix}_handshakes_dropped_total`, "Handshakes dropped to make room for others", droppedHandshakes),
    counter(`${prefix}_sockets_accepted_total`, "Sockets accepted, health checks included", accepted),
    counter(`${prefix}_auth_attempts_failed_total`, "Logins refused", failedLogins),
    many("counter", `${prefix}_refusals_total`, "Errors that closed a channel, link or connection, by name", named),
  ];
}

function ofTraffic(traffic: BrokerStatistics["traffic"], prefix: string): readonly Metric[] {
  const { amqp091, amqp10 } = traffic;
  const byProtocol = (
    type: MetricType,
    name: string,
    help: string,
    read: (counts: TrafficCounts) => number,
  ): Metric => {
    const values = Object.entries(traffic).map(([protocol, counts]) => ({ value: read(counts), labels: { protocol } }));
    return many(type, `${prefix}_global_${name}`, help, values);
  };
  return [
    gauge(`${prefix}_channels`, "Channels currently open", amqp091.channels),
    counter(`${prefix}_channels_opened_total`, "Channels opened", amqp091.channelsOpened),
    counter(`${prefix}_channels_closed_total`, "Channels closed", amqp091.channelsOpened - amqp091.channels),
    gauge(`${prefix}_sessions`, "Sessions of AMQP 1.0 currently open", amqp10.channels),
    gauge(`${prefix}_links`, "Links of AMQP 1.0 currently attached", amqp10.links),
    gauge(`${prefix}_consumers`, "Consumers currently connected", amqp091.consumers + amqp10.consumers),
    byProtocol("gauge", "consumers", "Consumers currently connected", ({ consumers }) => consumers),
    byProtocol("gauge", "publishers", "Publishers currently connected", ({ publishers }) => publishers),
    ...MESSAGES.map(([name, help, read]) => byProtocol("counter", `messages_${name}_total`, help, read)),
  ];
}

function ofLatencies({ bounds, publish, pull, api }: BrokerStatistics["latencies"], prefix: string): readonly Metric[] {
  return [
    histogram(
      `${prefix}_nats_publish_ack_seconds`,
      "Time until JetStream has stored a message (a sample)",
      bounds,
      publish,
    ),
    histogram(`${prefix}_nats_pull_seconds`, "Time until JetStream answers a pull that does not wait", bounds, pull),
    histogram(`${prefix}_nats_api_seconds`, "Time until JetStream answers a call of its API", bounds, api),
  ];
}

function ofStreams(streams: readonly StreamStatus[], prefix: string): readonly Metric[] {
  const leaders = streams
    .filter(({ hasTopology }) => hasTopology)
    .map(({ vhost, stream, isLeader }) => ({ value: isLeader ? 1 : 0, labels: { vhost, stream } }));
  const led = streams.filter(({ isLeader }) => isLeader);
  const byStream = (name: string, help: string, read: (status: StreamStatus) => number | undefined): Metric => {
    const values = led.flatMap((status) => {
      const value = read(status);
      return value === undefined ? [] : [{ value, labels: { vhost: status.vhost, stream: status.stream } }];
    });
    return many("gauge", `${prefix}_${name}`, help, values);
  };
  const holders = led.flatMap(({ vhost, stream, heldBy }) =>
    heldBy === undefined ? [] : [{ value: 1, labels: { vhost, stream, consumer: heldBy } }],
  );
  const oldestSeconds = ({ oldest }: StreamStatus): number | undefined => oldest && oldest / 1000;
  return [
    many(
      "gauge",
      `${prefix}_topology_leader`,
      "1 on the gateway that leads the topology and trims the stream",
      leaders,
    ),
    byStream("stream_messages", "Messages in the stream", ({ messages }) => messages),
    byStream("stream_bytes", "Size of the stream", ({ octets }) => octets),
    byStream("stream_max_bytes", "Limit of the size of the stream", (s) => s.maxOctets),
    byStream("stream_oldest_message_timestamp_seconds", "When the first message was stored", oldestSeconds),
    byStream(
      "replicated_queues",
      "Durable queues and Service Bus entities of all virtual hosts",
      (s) => s.replicatedQueues?.count,
    ),
    byStream("replicated_queues_limit", "AMQP_MAX_REPLICATED_QUEUES", (s) => s.replicatedQueues?.limit),
    many("gauge", `${prefix}_stream_held_by`, "The consumer that needs the first message of the stream", holders),
  ].filter(({ values }) => values.length > 0);
}

/** Reports all queues together, or each queue with its labels. */
function ofVirtualHosts(virtualHosts: Report["virtualHosts"], prefix: string): readonly Metric[] {
  // This gateway leads none, or JetStream did not answer: 0 would be a false count.
  if (virtualHosts.length === 0) return [];
  const isCounted = ({ name, uncounted }: QueueCounts): boolean => name === undefined || uncounted === 0;
  const hasBytes = ({ readyBytes }: QueueCounts): boolean => readyBytes !== undefined;
  const byQueue = (
    name: string,
    help: string,
    read: (counts: QueueCounts) => number,
    isKnown = (_: QueueCounts) => true,
  ): Metric => {
    const values = virtualHosts.flatMap(({ vhost, queues }) =>
      queues.filter(isKnown).map((counts) => ({
        value: read(counts),
        labels: counts.name === undefined ? {} : { vhost, queue: counts.name },
      })),
    );
    return many("gauge", `${prefix}_queue_${name}`, help, values);
  };
  const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);
  return [
    gauge(`${prefix}_exchanges`, "Exchanges", sum(virtualHosts.map(({ exchanges }) => exchanges))),
    gauge(`${prefix}_queues`, "Queues", sum(virtualHosts.flatMap(({ queues }) => queues.map(({ count }) => count)))),
    byQueue("messages", "Messages in queues, ready or not", (q) => q.ready + q.unacked, isCounted),
    byQueue("messages_ready", "Messages in queues that can be delivered", (q) => q.ready, isCounted),
    byQueue("uncounted", "Queues whose ready messages cannot be counted", (q) => q.uncounted),
    byQueue("messages_unacked", "Messages delivered and not acknowledged", (q) => q.unacked),
    byQueue("consumers", "Consumers of queues", (q) => q.consumers),
    ...BYTES.map(([name, help, read]) => byQueue(name, help, read, hasBytes)),
  ].filter(({ values }) => values.length > 0);
}

function ofEntities(entities: Report["entities"], prefix: string): readonly Metric[] {
  if (entities.length === 0) return [];
  const counts = ENTITIES.map(([state, help, read]) => {
    const values = entities.map((entity) => ({ value: read(entity), labels: { entity: entity.path } }));
    return many("gauge", `${prefix}_servicebus_${state}_messages`, help, values);
  });
  const sizes = entities.flatMap(({ path, bytes }) =>
    bytes === undefined ? [] : { value: bytes, labels: { entity: path } },
  );
  return [
    ...counts,
    many(
      "gauge",
      `${prefix}_servicebus_size_bytes`,
      "Size of the entity, with its dead letters and subscriptions",
      sizes,
    ),
  ];
}

function gauge(name: string, help: string, value: number, labels: Labels = {}): Metric {
  return many("gauge", name, help, [{ value, labels }]);
}

function counter(name: string, help: string, value: number): Metric {
  return many("counter", name, help, [{ value, labels: {} }]);
}

function many(type: MetricType, name: string, help: string, values: readonly MetricValue[]): Metric {
  return { name, help, type, aggregator: "sum", values };
}

function histogram(name: string, help: string, bounds: readonly number[], { buckets, sum }: LatencyCounts): Metric {
  const values: MetricValue[] = [];
  let count = 0;
  for (const [place, within] of buckets.entries()) {
    count += within;
    values.push({ value: count, labels: { le: bounds[place] ?? "+Inf" }, metricName: `${name}_bucket` });
  }
  values.push(
    { value: sum, labels: {}, metricName: `${name}_sum` },
    { value: count, labels: {}, metricName: `${name}_count` },
  );
  return { name, help, type: "histogram", aggregator: "sum", values };
}
