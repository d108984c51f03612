// The publishers and consumers of one protocol, and the record of their messages. They reconnect to a random gateway,
// as behind a load balancer. Some messages are delayed and some are dead-lettered, so that there are always messages on
// the move.
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../../../harness/laws/history.ts";
import { type Access, type Decide, open, type Protocol, type Session } from "./clients.ts";

const SEND_INTERVAL_MS = 100;
const RECONNECT_DELAY_MS = 200;
const DELAY_MS = 5_000;
const DELAYED_EVERY = 3;
const REJECTED_EVERY = 7;
const LOGGED_PAUSE_MS = 5_000;
/** Longer than a lock, a delay and an election together. */
const DRAIN_TIMEOUT_MS = 60_000;

interface Sent {
  confirmedAt?: number;
  /** When a client first accepted it. A rejected message is not settled until it is accepted as a dead letter. */
  acceptedAt?: number;
}

export class Load {
  readonly protocol: Protocol;
  readonly sent: Map<string, Sent> = new Map();
  /** Received, but never sent. */
  readonly unknown: Set<string> = new Set();
  /** The longest times without a confirm, and without a delivery. */
  readonly longestPauseMs = { confirm: 0, delivery: 0 };
  connections = 0;
  readonly #latest = { confirm: 0, delivery: 0 };

  constructor(protocol: Protocol) {
    this.protocol = protocol;
  }

  /** Publishes `rate` messages a second, and consumes them. Dead letters stay in their queue. */
  async run(access: () => Access, rate: number, signal: AbortSignal): Promise<void> {
    this.#latest.confirm = this.#latest.delivery = now();
    const decide: Decide = (id) => {
      this.#note("delivery");
      return Number(id) % REJECTED_EVERY === 0 ? "reject" : this.#accept(id);
    };
    await Promise.all([
      this.#stayConnected(access, signal, (session, ended) => this.#publish(session, rate, ended)),
      this.#stayConnected(access, signal, (session) => session.consume("main", decide)),
    ]);
    for (const event of ["confirm", "delivery"] as const) this.#note(event);
  }

  /** The messages that were confirmed before `from`, and that no client had accepted by `until`. */
  unsettled(from: number, until: number): readonly string[] {
    const isUnsettled = ({ confirmedAt = Number.NaN, acceptedAt = Number.NaN }: Sent): boolean =>
      confirmedAt < from && !(acceptedAt <= until);
    return [...this.sent].filter(([, sent]) => isUnsettled(sent)).map(([id]) => id);
  }

  /**
   * Consumes both queues until all expected messages have come, or none comes any more. Resolves to the missing ones.
   */
  async drain(access: () => Access, expected: readonly string[]): Promise<readonly string[]> {
    const missing = new Set(expected);
    const done = new AbortController();
    const decide: Decide = (id) => {
      missing.delete(id);
      return this.#accept(id);
    };
    const consumers = (["main", "dead"] as const).map((queue) =>
      this.#stayConnected(access, done.signal, (session) => session.consume(queue, decide)),
    );
    for (let [left, since] = [missing.size, now()]; left > 0 && now() - since < DRAIN_TIMEOUT_MS; await sleep(100))
      if (missing.size < left) [left, since] = [missing.size, now()];
    done.abort();
    await Promise.all(consumers);
    return [...missing];
  }

  #accept(id: string): "accept" {
    const sent = this.sent.get(id);
    if (sent === undefined) this.unknown.add(id);
    else sent.acceptedAt ??= now();
    return "accept";
  }

  #note(event: "confirm" | "delivery"): void {
    const pauseMs = now() - this.#latest[event];
    if (pauseMs > LOGGED_PAUSE_MS) console.log(`${this.protocol}: first ${event} after ${Math.round(pauseMs)} ms`);
    this.longestPauseMs[event] = Math.max(this.longestPauseMs[event], pauseMs);
    this.#latest[event] = now();
  }

  async #publish(session: Session, rate: number, ended: AbortSignal): Promise<void> {
    const send = async (): Promise<void> => {
      const [number, sent]: [number, Sent] = [this.sent.size, {}];
      this.sent.set(`${number}`, sent);
      await session.send(`${number}`, number % DELAYED_EVERY === 0 ? DELAY_MS : 0);
      sent.confirmedAt = now();
      this.#note("confirm");
    };
    const length = Math.ceil((rate * SEND_INTERVAL_MS) / 1_000);
    while (!ended.aborted) await Promise.all([sleep(SEND_INTERVAL_MS), ...Array.from({ length }, send)]);
  }

  /** Opens a new session whenever one fails, or `use` rejects. */
  async #stayConnected(
    access: () => Access,
    signal: AbortSignal,
    use: (session: Session, ended: AbortSignal) => Promise<unknown>,
  ): Promise<void> {
    const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
    for (; !signal.aborted; await sleep(RECONNECT_DELAY_MS)) {
      const session = await open(this.protocol, access()).catch(() => undefined);
      if (session === undefined) continue;
      this.connections++;
      const ended = new AbortController();
      const work = use(session, ended.signal).then(() => session.failed);
      await Promise.race([work.catch(() => undefined), session.failed, stopped]);
      ended.abort();
      // The close of a broken connection may never be answered.
      await Promise.race([session.close().catch(() => undefined), sleep(1_000)]);
    }
  }
}
