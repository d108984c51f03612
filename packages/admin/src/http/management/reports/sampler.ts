/**
 * Keeps a {@link QueueHistory} for each virtual host, and one for Service Bus. Requests record what they read. Between
 * requests it samples Service Bus and every virtual host that this gateway has open.
 */

import type { ManagedBroker } from "@amqp/broker/managed";
import type { Inspector } from "@amqp/core/ports";
import { UsualDuration } from "@amqp/util";
import type { Logger } from "pino";
import { type AuthMode, hasTenants } from "../../../util/tenants.ts";
import type { Point } from "../responses.ts";
import type { Session } from "../sessions.ts";
import { readUses, toReading } from "./entities.ts";
import { KEPT_MS, QueueHistory } from "./history.ts";
import { Rates } from "./rates.ts";
import { sumOf, sumStats, TotalsHistory } from "./totals.ts";

const INTERVAL_MS = 5_000;
/**
 * A round is followed by a pause this many times as long, so that sampling many queues takes at most 1% of the time.
 */
const PAUSE_RATIO = 100;
const MAX_PAUSE_MS = 300_000;

type Broker = Pick<ManagedBroker, "inspectors" | "serviceBus" | "isAway">;

export class Sampler {
  /** For an entity, `ready` is the active count, and `unacked` that of dead letters. */
  readonly entities: QueueHistory = new QueueHistory();
  readonly totals: TotalsHistory = new TotalsHistory();
  readonly #rates: Rates = new Rates(2 * MAX_PAUSE_MS);
  readonly #broker: Broker;
  /** Each user has one virtual host, and `/` is another name for it. */
  readonly #hasTenants: boolean;
  readonly #log: Logger;
  readonly #watched: Map<string, { readonly history: QueueHistory; until: number }> = new Map();
  readonly #rounds: UsualDuration = new UsualDuration();
  #timer: NodeJS.Timeout | undefined;
  #isClosed: boolean = false;

  constructor(broker: Broker, auth: AuthMode, log: Logger) {
    this.#broker = broker;
    this.#hasTenants = hasTenants(auth);
    this.#log = log;
    this.#schedule(0);
  }

  /** The caller has checked that the session may use the virtual host. */
  async of(session: Session, vhost: string): Promise<QueueHistory> {
    const [name = vhost] = this.#hasTenants && vhost === "/" ? await session.virtualHosts() : [];
    return this.#historyOf(name);
  }

  #historyOf(name: string): QueueHistory {
    const watched = this.#watched.getOrInsertComputed(name, () => ({ history: new QueueHistory(), until: 0 }));
    watched.until = Date.now() + KEPT_MS;
    return watched.history;
  }

  /** Drops the samples of a deleted virtual host. */
  forget(vhost: string): void {
    this.#watched.delete(vhost);
    this.totals.forget(vhost);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  #schedule(pauseMs: number): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(async () => {
      const start = performance.now();
      if (!this.#broker.isAway) await this.#sample();
      const usualMs = this.#rounds.after(performance.now() - start);
      this.#schedule(Math.min(MAX_PAUSE_MS, Math.max(INTERVAL_MS, PAUSE_RATIO * usualMs)));
    }, pauseMs).unref();
  }

  /**
   * Adds one sample to the history. Never rejects. A failure leaves a gap in the history, and health checks report its
   * cause.
   */
  async #sample(): Promise<void> {
    const failed = (error: unknown): void => this.#log.debug({ err: error }, "queues could not be sampled");
    const [time, vhosts] = [Date.now(), new Map<string, Point>()];
    const read = async (name: string, inspector: Inspector): Promise<void> => {
      const [queues, gateways] = await Promise.all([
        inspector.queues({ allowUncounted: true, isSample: true }),
        inspector.gateways(),
      ]);
      await this.#historyOf(name).recordAll(queues.items);
      const { ready = 0, unacked = 0 } = sumOf(queues.items.map(({ ready, unacked }) => ({ ready, unacked })));
      const rates = this.#rates.of(name, sumStats(gateways.items));
      if (!Number.isNaN(ready)) vhosts.set(name, { ready, unacked, ...rates });
    };
    for (const [name, { until }] of this.#watched) if (time > until) this.#watched.delete(name);
    const open = this.#broker.inspectors().filter(({ vhost }) => vhost !== "/" || !this.#hasTenants);
    for (const { vhost, inspector } of open) if (!this.#isClosed) await read(vhost, inspector).catch(failed);
    this.totals.record({ time, vhosts, entities: (await this.#sampleEntities().catch(failed)) ?? {} });
  }

  async #sampleEntities(): Promise<Point> {
    const entities = (await this.#broker.serviceBus?.explorer.entities()) ?? [];
    const uses = entities.length === 0 ? undefined : await readUses(this.#broker);
    await this.entities.recordAll(entities.map((entity) => toReading(entity, uses)));
    return sumOf(entities.map(({ active, deadLetter }) => ({ active, dead_letters: deadLetter })));
  }
}
