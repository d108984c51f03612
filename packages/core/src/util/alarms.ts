/** Lasting faults that no client is told of. Each is logged when it begins and ends, and is a metric in between. */

import { Lifetime } from "@amqp/util";
import type { Log } from "../logger.ts";

/** A fault that lasts at this moment. */
export interface Alarm {
  readonly kind: "queue-stalled" | "due-message-late" | "stream-unavailable" | "clock-differs" | "nats-link-broken";
  /**
   * The affected object: `vhost` with `queue` or `exchange`, a Service Bus `entity`, a `stream`, a NATS `server`, or
   * the `clock` of this machine or of a `server`.
   */
  readonly labels: Readonly<Record<string, string>>;
}

export type AlarmLabels = Alarm["labels"];

/** How long a queue may be stalled, or a due message late, without an alarm. */
export const ALARM_AFTER_MS = 30_000;
export const ALARM_INTERVAL_MS = 5_000;

const TEXTS: Readonly<Record<Alarm["kind"], readonly [begins: string, ends: string]>> = {
  "queue-stalled": [
    "a queue is stalled: it has ready messages and a consumer with credit, but has delivered nothing for 30 s",
    "a queue is no longer stalled",
  ],
  "due-message-late": ["a due message is more than 30 s late", "due messages are no longer late"],
  "stream-unavailable": ["a stream does not answer", "a stream answers again"],
  "nats-link-broken": [
    "a NATS server has lost its link to another one, and this gateway finds no server that reaches all others",
    "this gateway is no longer held up by a broken link between NATS servers",
  ],
  "clock-differs": [
    "the clock of this machine or of the named server differs from NATS's by more than 5 s",
    "the clock agrees with NATS's again",
  ],
};

const watches: Set<AlarmWatch> = new Set();

/**
 * Returns a function that lists the alarms of the watches that begin from now on. Earlier ones belong to another broker
 * in this process.
 */
export function followAlarms(): () => readonly Alarm[] {
  const earlier = new WeakSet(watches);
  return () => [...new Map([...watches].flatMap((watch) => (earlier.has(watch) ? [] : [...watch.raised]))).values()];
}

export class AlarmWatch {
  raised: ReadonlyMap<string, Alarm> = new Map();
  readonly #kind: Alarm["kind"];
  readonly #log: Log;
  readonly #lifetime: Lifetime = new Lifetime();

  /** Calls `find` at the interval for the objects that have the fault. If it rejects, the alarms stay as they are. */
  constructor(
    kind: Alarm["kind"],
    log: Log,
    find: () => Promise<readonly AlarmLabels[]>,
    intervalMs: number = ALARM_INTERVAL_MS,
  ) {
    this.#kind = kind;
    this.#log = log;
    watches.add(this);
    this.#lifetime.every(intervalMs, async () => {
      const found = await find().catch((err: unknown) => log.debug({ err }, `${kind} was not checked`));
      if (found !== undefined && !this.#lifetime.hasEnded) this.#set(found);
    });
  }

  close(): void {
    this.#lifetime.end();
    watches.delete(this);
  }

  #set(found: readonly AlarmLabels[]): void {
    const kind = this.#kind;
    const raised = new Map(found.map((labels) => [JSON.stringify([kind, labels]), { kind, labels }]));
    const [begins, ends] = TEXTS[kind];
    for (const [key, { labels }] of raised) if (!this.raised.has(key)) this.#log.warn({ ...labels }, begins);
    for (const [key, { labels }] of this.raised) if (!raised.has(key)) this.#log.info({ ...labels }, ends);
    this.raised = raised;
  }
}
