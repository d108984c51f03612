/** The totals of each virtual host, and their history over the last ten minutes, with which the charts of the overview open. */
import type { TrafficCounts } from "@amqp/broker";
import type { GatewayReport } from "@amqp/broker/internal";
import type { Point } from "../responses.ts";

const KEPT_MS = 600_000;

interface Round {
  readonly time: number;
  readonly vhosts: ReadonlyMap<string, Point>;
  readonly entities: Point;
}

export class TotalsHistory {
  #rounds: readonly Round[] = [];

  record(round: Round): void {
    this.#rounds = [...this.#rounds.filter(({ time }) => time > round.time - KEPT_MS), round];
  }

  /** The sums over these virtual hosts, the oldest first. A round that missed one of them is left out, not understated. */
  of(names: readonly string[], hasEntities: boolean): readonly Point[] {
    return this.#rounds
      .filter(({ vhosts }) => names.every((name) => vhosts.has(name)))
      .map(({ time, vhosts, entities }) => ({
        time,
        ...sumOf(names.map((name) => vhosts.get(name) ?? {})),
        ...(hasEntities && entities),
      }));
  }
}

export function sumOf(points: readonly Point[]): Point {
  const sums: Record<string, number> = {};
  for (const point of points) for (const [name, value] of Object.entries(point)) sums[name] = (sums[name] ?? 0) + value;
  return sums;
}

export function sumStats(reports: readonly GatewayReport[]): Record<string, number> {
  return sumOf(reports.map(({ traffic }) => toStats(traffic)));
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
