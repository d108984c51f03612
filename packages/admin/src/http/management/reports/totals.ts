/** The totals of each virtual host, and their history over the last day, with which the charts of the overview open. */

import type { TrafficCounts } from "@amqp/broker";
import type { ExchangeTraffic, FlowReport, GatewayReport, Metered } from "@amqp/core/ports";
import type { MessageStats, Point } from "../responses.ts";
import { Timeline, type TimelineShape } from "./timeline.ts";

const DAY = { exactRows: 120, stepMs: 300_000, keptMs: 86_400_000 } satisfies Partial<TimelineShape>;

interface Round {
  readonly time: number;
  /** Each point begins with its two depths, and has the same names in the same order. */
  readonly vhosts: ReadonlyMap<string, Point>;
  readonly entities: Point;
}

export class TotalsHistory {
  /** The depths of Service Bus, and a value that alternates, so that every round has a row. */
  readonly #rounds: Timeline = new Timeline({ ...DAY, levels: 3, columns: 3 });
  readonly #vhosts: Map<string, Timeline> = new Map();
  #names: readonly string[] = [];
  #count = 0;

  record({ time, vhosts, entities: { active = Number.NaN, dead_letters: dead = 0 } }: Round): void {
    this.#rounds.add([time, active, dead, this.#count++ % 2]);
    for (const [name, point] of vhosts) {
      this.#names = Object.keys(point);
      this.#vhosts
        .getOrInsertComputed(name, () => new Timeline({ ...DAY, levels: 2, columns: this.#names.length }))
        .add([time, ...Object.values(point)]);
    }
    for (const [name, timeline] of this.#vhosts)
      if (!vhosts.has(name) && (timeline.rows(1)[0]?.[0] ?? 0) < time - DAY.keptMs) this.#vhosts.delete(name);
  }

  forget(vhost: string): void {
    this.#vhosts.delete(vhost);
  }

  /**
   * The sums over these virtual hosts, the oldest first. One that is no longer sampled keeps its last depth, and has no
   * traffic.
   */
  of(names: readonly string[], hasEntities: boolean): readonly Point[] {
    const rounds = this.#rounds.rows();
    const sums: number[][] = rounds.map(() => []);
    for (const name of names) {
      const rows = this.#vhosts.get(name)?.rows() ?? [];
      let next = 0;
      for (const [index, [time]] of rounds.entries()) {
        if (!(time >= (rows[0]?.[0] ?? Number.NaN))) continue;
        while ((rows[next]?.[0] ?? time) < time) next++;
        const [sum = [], values = []] = [sums[index], rows[next]?.slice(1) ?? rows.at(-1)?.slice(1, 3)];
        for (const [column, value] of values.entries()) sum[column] = (sum[column] ?? 0) + value;
      }
    }
    return rounds.flatMap(([time, active = 0, dead = 0], index) => {
      const sum = sums[index] ?? [];
      if (sum.length === 0 && names.length > 0) return [];
      return {
        time,
        ...Object.fromEntries(this.#names.map((name, column) => [name, sum[column] ?? 0])),
        ...(hasEntities && !Number.isNaN(active) && { active, dead_letters: dead }),
      };
    });
  }
}

export function sumOf(points: readonly Point[]): Point {
  const sums: Record<string, number> = {};
  for (const point of points) for (const [name, value] of Object.entries(point)) sums[name] = (sums[name] ?? 0) + value;
  return sums;
}

export function sumStats(reports: readonly GatewayReport[]): Record<string, number> {
  return sumOf(
    reports.map(({ traffic, discarded, deadLettered }) => ({
      ...toStats(traffic),
      discard: discarded,
      dead_letter: deadLettered,
    })),
  );
}

/** Counts by RabbitMQ's names. */
export function toStats(traffic: TrafficCounts): Record<string, number> {
  const { deliveredConsumeManualAck, deliveredConsumeAutoAck, deliveredGetManualAck, deliveredGetAutoAck } = traffic;
  return {
    publish: traffic.received,
    confirm: traffic.confirmed,
    return_unroutable: traffic.unroutableReturned,
    drop_unroutable: traffic.unroutableDropped,
    deliver: deliveredConsumeManualAck,
    deliver_no_ack: deliveredConsumeAutoAck,
    get: deliveredGetManualAck,
    get_no_ack: deliveredGetAutoAck,
    get_empty: traffic.getEmpty,
    deliver_get: deliveredConsumeManualAck + deliveredConsumeAutoAck + deliveredGetManualAck + deliveredGetAutoAck,
    redeliver: traffic.redelivered,
    ack: traffic.acknowledged,
  };
}

/** A count with its rate, as in RabbitMQ's `message_stats`. */
export function toRated(name: string, parts: readonly Metered[]): MessageStats {
  const { count = 0, rate = 0 } = sumOf(parts.map(({ count, rate }) => ({ count, rate })));
  return { [name]: count, [`${name}_details`]: { rate } };
}

export function flowToStats({ published, delivered, acknowledged, dropped, returned }: FlowReport): MessageStats {
  return {
    ...toRated("publish", [published]),
    ...toRated("deliver_get", [delivered]),
    ...toRated("ack", [acknowledged]),
    ...(dropped && toRated("drop_unroutable", [dropped])),
    ...(returned && toRated("return_unroutable", [returned])),
  };
}

export function exchangeToStats(gateways: readonly ExchangeTraffic[]): MessageStats {
  const all = (part: "queued" | "dropped" | "returned"): readonly Metered[] => gateways.map((each) => each[part]);
  return {
    ...toRated("publish_in", gateways),
    ...toRated("publish_out", all("queued")),
    ...toRated("drop_unroutable", all("dropped")),
    ...toRated("return_unroutable", all("returned")),
  };
}

/** The counts of RabbitMQ's `churn_rates`. Those of queues cover all virtual hosts, so only monitors get them. */
export function churnOf(reports: readonly GatewayReport[]): Point {
  const clients = reports.map(({ connections, connectionsOpened = connections, traffic }) => ({
    connection_created: connectionsOpened,
    connection_closed: connectionsOpened - connections,
    channel_created: traffic.channelsOpened,
    channel_closed: traffic.channelsOpened - traffic.channels,
  }));
  const byProcess = new Map(reports.map(({ host, pid, queueChurn }) => [`${host} ${pid}`, queueChurn]));
  const queues = [...byProcess.values()].flatMap((churn) =>
    churn ? { queue_declared: churn.declared, queue_created: churn.created, queue_deleted: churn.deleted } : [],
  );
  return sumOf([...clients, ...queues]);
}
