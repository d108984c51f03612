/** The depth and message rates of queues over the last hour, kept in this gateway's memory. */

import type { QueueReport } from "@amqp/broker";
import { OBJECT_COST, Slices } from "@amqp/util";
import type { Queue } from "../responses.ts";
import { Timeline, type TimelineShape } from "./timeline.ts";

/** A queue at one time. Rates are per second since the sample before, and absent in the first. */
export interface Sample {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly ready: number;
  readonly unacked: number;
  readonly rates?: Counts | undefined;
}

/** Message counts, under the names of RabbitMQ's `message_stats`. */
export type Counts = Readonly<Record<(typeof NAMES)[number], number>>;

export type Reading = Pick<QueueReport, "name" | "ready" | "unacked" | "counters" | "waitingDeadLetters">;

interface Series {
  /** The counts of the latest reading, which can fall. */
  raw: Counts;
  /** The sum of their rises. */
  totals: Counts;
  time: number;
  /** The latest reading at which a count had risen, or else the first one. */
  activeAt: number;
  readonly timeline: Timeline;
  /** The kinds of delivery have no history, only their latest count, total and rate. */
  modes: readonly { readonly name: string; readonly raw: number; readonly total: number; readonly rate: number }[];
}

const NAMES = ["publish", "deliver_get", "ack", "redeliver", "discard", "dead_letter"] as const;
export const KEPT_MS = 3_600_000;
/** Shorter intervals would make the rates jump. */
const MIN_INTERVAL_MS = 4_000;
/** An even older reading shows that the clock was set back, and starts a new series. */
const MAX_LATE_READING_MS = 60_000;
/** A busy queue takes about 4 KiB. */
const SHAPE: TimelineShape = { levels: 2, columns: 2 + NAMES.length, exactRows: 60, stepMs: 60_000, keptMs: KEPT_MS };

export class QueueHistory {
  readonly #series: Map<string, Series> = new Map();

  /** Records all queues, and forgets those that no longer exist. */
  recordAll(readings: readonly Reading[]): Promise<void> {
    const names = new Set(readings.map(({ name }) => name));
    for (const name of this.#series.keys()) if (!names.has(name)) this.#series.delete(name);
    return new Slices().forEach(readings, (reading) => this.record(reading), OBJECT_COST);
  }

  record({ name, ready, unacked, counters, waitingDeadLetters }: Reading): void {
    if (counters === undefined || Number.isNaN(ready)) return;
    const { at: time, delivered, acknowledged, redelivered, removed } = counters;
    // JetStream routes most messages, so no gateway sees them arrive. Each one is still in the queue or was removed.
    const raw = {
      publish: ready + unacked + removed + (waitingDeadLetters?.count ?? 0),
      deliver_get: delivered,
      ack: acknowledged,
      redeliver: redelivered,
      discard: totalOf(counters.discards),
      dead_letter: totalOf(counters.deadLettered),
    };
    const { deliveredNoAck = 0, got = 0, gotNoAck = 0 } = counters;
    const byMode: Readonly<Record<string, number>> = {
      deliver: delivered - deliveredNoAck - got - gotNoAck,
      deliver_no_ack: deliveredNoAck,
      get: got,
      get_no_ack: gotNoAck,
    };
    const series = this.#series.get(name);
    if (series === undefined || time - series.time > KEPT_MS || series.time - time > MAX_LATE_READING_MS) {
      const timeline = new Timeline(SHAPE);
      timeline.add([time, ready, unacked, ...NAMES.map(() => Number.NaN)]);
      const modes = Object.entries(byMode).map(([mode, count]) => ({ name: mode, raw: count, total: count, rate: 0 }));
      this.#series.set(name, { raw, totals: raw, time, activeAt: time, timeline, modes });
      return;
    }
    if (time - series.time < MIN_INTERVAL_MS) return;
    // A count falls when a gateway stops, or when a queue is purged.
    const rises = mapCounts((key) => Math.max(0, raw[key] - series.raw[key]));
    series.timeline.add([time, ready, unacked, ...NAMES.map((key) => (rises[key] * 1000) / (time - series.time))]);
    series.modes = series.modes.map((mode) => {
      const count = byMode[mode.name] ?? 0;
      const rise = Math.max(0, count - mode.raw);
      return { name: mode.name, raw: count, total: mode.total + rise, rate: (rise * 1000) / (time - series.time) };
    });
    if (NAMES.some((key) => rises[key] > 0)) series.activeAt = time;
    series.time = time;
    series.raw = raw;
    series.totals = mapCounts((key) => series.totals[key] + rises[key]);
  }

  /** All samples or the latest `count`, the oldest first. */
  samples(name: string, count?: number): readonly Sample[] {
    return (this.#series.get(name)?.timeline.rows(count) ?? []).map(([time, ready = 0, unacked = 0, ...rates]) => ({
      ...{ time, ready, unacked },
      ...(!Number.isNaN(rates[0]) && { rates: mapCounts((key) => rates[NAMES.indexOf(key)] ?? 0) }),
    }));
  }

  /**
   * RabbitMQ's `messages_details`. It has a rate from the second sample on, and the samples of the last `lengths_age`
   * seconds.
   */
  depth(name: string, query?: URLSearchParams): Readonly<Record<string, unknown>> {
    const ageMs = Number(query?.get("lengths_age")) * 1000;
    const samples = this.samples(name, ageMs > 0 ? undefined : 2);
    const [before, last] = [samples.at(-2), samples.at(-1)];
    const recent = ageMs > 0 ? samples.filter(({ time }) => time >= Date.now() - ageMs) : undefined;
    const details = (total: (sample: Sample) => number): object => {
      const rateSince = (from: Sample | undefined): number | undefined =>
        from && last && Math.round(((total(last) - total(from)) * 100_000) / (last.time - from.time || 1)) / 100;
      return {
        rate: rateSince(before),
        samples: recent?.map((sample) => ({ sample: total(sample), timestamp: sample.time })).reverse(),
        avg: recent && averageOf(recent, total),
        avg_rate: rateSince(recent?.[0]),
      };
    };
    return {
      messages_details: details(({ ready, unacked }) => ready + unacked),
      messages_ready_details: details(({ ready }) => ready),
      messages_unacknowledged_details: details(({ unacked }) => unacked),
    };
  }

  /** RabbitMQ's `idle_since`; undefined while messages come or go. */
  idleSince(name: string): string | undefined {
    const series = this.#series.get(name);
    if (series === undefined || series.activeAt === series.time) return undefined;
    return new Date(series.activeAt).toISOString().replace("Z", "+00:00");
  }

  /** RabbitMQ's `message_stats`; undefined until there are two samples. */
  stats(name: string): Queue["message_stats"] {
    const series = this.#series.get(name);
    const rates = this.samples(name, 1)[0]?.rates;
    if (series === undefined || rates === undefined) return undefined;
    const modes = series.modes.flatMap(({ name: mode, total, rate }) => [
      [mode, total],
      [`${mode}_details`, { rate }],
    ]);
    return {
      ...series.totals,
      ...Object.fromEntries(modes),
      ...Object.fromEntries(NAMES.map((key) => [`${key}_details`, { rate: rates[key] }])),
    };
  }
}

/** Weighted by time, because an unchanged stretch has only two samples. */
function averageOf(samples: readonly Sample[], total: (sample: Sample) => number): number | undefined {
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined || first === last) return first && total(first);
  const area = samples.reduce((sum, sample, place) => {
    const before = samples[place - 1] ?? sample;
    return sum + ((total(before) + total(sample)) / 2) * (sample.time - before.time);
  }, 0);
  return area / (last.time - first.time);
}

function totalOf(byReason: Readonly<Record<string, number>> = {}): number {
  return Object.values(byReason).reduce((sum, count) => sum + count, 0);
}

function mapCounts(of: (name: keyof Counts) => number): Counts {
  return {
    publish: of("publish"),
    deliver_get: of("deliver_get"),
    ack: of("ack"),
    redeliver: of("redeliver"),
    discard: of("discard"),
    dead_letter: of("dead_letter"),
  };
}
