/**
 * Keeps a {@link QueueHistory} for each virtual host, and one for Service Bus. Requests record what they read. Between requests
 * it samples `/`, Service Bus, and the virtual hosts that were asked for lately: sampling keeps a virtual host open.
 */
import type { RunningBroker } from "@amqp/broker";
import type { ExploredEntity } from "@amqp/broker/internal";
import type { AuthConfig } from "../../../config/auth/auth-config.ts";
import type { Logger } from "../../../telemetry/log.ts";
import type { Session } from "../sessions.ts";
import { QueueHistory, type Reading } from "./history.ts";

const INTERVAL_MS = 5_000;
/** A round is followed by a pause this many times as long, so that sampling many queues takes at most 1% of the time. */
const PAUSE_RATIO = 100;
const MAX_PAUSE_MS = 300_000;
const WATCHED_MS = 900_000;

type Broker = Pick<RunningBroker, "manage" | "serviceBus" | "isAway">;

export class Sampler {
  /** Entities have only a depth: `ready` is the active count, and `unacked` that of dead letters. */
  readonly entities: QueueHistory = new QueueHistory();
  readonly #broker: Broker;
  /** Each user has one virtual host, and `/` is another name for it. */
  readonly #hasTenants: boolean;
  readonly #log: Logger;
  readonly #watched: Map<string, { readonly history: QueueHistory; until: number }> = new Map();
  #timer: NodeJS.Timeout | undefined;
  #isClosed: boolean = false;

  constructor(broker: Broker, auth: AuthConfig["kind"], log: Logger) {
    this.#broker = broker;
    this.#hasTenants = auth === "jwt" || auth === "nats";
    this.#log = log;
    if (!this.#hasTenants) this.#watched.set("/", { history: new QueueHistory(), until: Number.POSITIVE_INFINITY });
    this.#schedule(0);
  }

  /** The caller has checked that the session may use the virtual host. */
  async of(session: Session, vhost: string): Promise<QueueHistory> {
    const [name = vhost] = this.#hasTenants && vhost === "/" ? await session.virtualHosts() : [];
    const watched = this.#watched.get(name) ?? { history: new QueueHistory(), until: 0 };
    watched.until = Math.max(watched.until, Date.now() + WATCHED_MS);
    this.#watched.set(name, watched);
    return watched.history;
  }

  /** For a deleted virtual host, which sampling would open again. */
  forget(vhost: string): void {
    this.#watched.delete(vhost);
  }

  recordEntity({ path, active, deadLetter }: ExploredEntity): void {
    this.entities.record(toReading(path, active, deadLetter));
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
      this.#schedule(Math.min(MAX_PAUSE_MS, Math.max(INTERVAL_MS, PAUSE_RATIO * (performance.now() - start))));
    }, pauseMs).unref();
  }

  /** Never rejects. A failure leaves a gap in the history, and health checks report its cause. */
  async #sample(): Promise<void> {
    const failed = (error: unknown): void => this.#log.debug({ err: error }, "queues could not be sampled");
    for (const [name, { history, until }] of this.#watched) {
      if (this.#isClosed) return;
      if (Date.now() > until) this.#watched.delete(name);
      else await this.#sampleQueues(name, history).catch(failed);
    }
    await this.#sampleEntities().catch(failed);
  }

  async #sampleQueues(vhost: string, history: QueueHistory): Promise<void> {
    const management = await this.#broker.manage(vhost);
    try {
      history.recordAll((await management?.inspector.queues({ allowUncounted: true, isSample: true }))?.items ?? []);
    } finally {
      await management?.close();
    }
  }

  async #sampleEntities(): Promise<void> {
    const entities = (await this.#broker.serviceBus?.explorer.entities()) ?? [];
    this.entities.recordAll(entities.map(({ path, active, deadLetter }) => toReading(path, active, deadLetter)));
  }
}

function toReading(name: string, ready: number, unacked: number): Reading {
  return {
    name,
    ready,
    unacked,
    counters: { at: Date.now(), delivered: 0, redelivered: 0, acknowledged: 0, removed: 0 },
  };
}
