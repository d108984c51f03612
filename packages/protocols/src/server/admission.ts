/**
 * Admits the clients of a virtual host to its topology only as fast as their declarations are served. After a restart
 * thousands declare at once. Sent together, their requests would time out in NATS's queue, and delay those of every
 * other client.
 *
 * Clients that have been admitted go first, so that each finishes its setup instead of all finishing at the end.
 */
import { Fifo } from "@amqp/util";

const MAX_RUNNING = 32;
/** Every so many turns go to a new client, even if admitted ones wait. */
const NEW_CLIENT_INTERVAL = 8;
/**
 * If nothing succeeds for so long, NATS is unavailable rather than busy. Waiting requests then run, to fail together.
 */
const STALL_TIMEOUT_MS = 10_000;

/** The lines in use, by the name of the virtual host. */
const lines: Map<string, Line> = new Map();

/** One connection's place among the others. */
export class Admission {
  #isAdmitted: boolean = false;

  /** Runs a declaration or bind: at once, unless too many are running. */
  run<T>(vhost: string, work: () => Promise<T>): Promise<T> {
    const line = lines.get(vhost) ?? new Line(vhost);
    lines.set(vhost, line);
    return line.run(this.#isAdmitted, () => {
      this.#isAdmitted = true;
      return work();
    });
  }
}

class Line {
  readonly #vhost: string;
  readonly #admitted: Fifo<() => void> = new Fifo();
  readonly #new: Fifo<() => void> = new Fifo();
  #running: number = 0;
  #turns: number = 0;
  #stall: NodeJS.Timeout | undefined;

  constructor(vhost: string) {
    this.#vhost = vhost;
  }

  async run<T>(isAdmitted: boolean, work: () => Promise<T>): Promise<T> {
    if (this.#running < MAX_RUNNING) this.#running++;
    else {
      this.#stall ??= setTimeout(() => this.#abandon(), STALL_TIMEOUT_MS).unref();
      await new Promise<void>((resolve) => (isAdmitted ? this.#admitted : this.#new).push(resolve));
    }
    try {
      const result = await work();
      this.#stall?.refresh();
      return result;
    } finally {
      const next = this.#takeNext();
      if (next !== undefined) next();
      else if (--this.#running === 0) this.#abandon();
    }
  }

  #takeNext(): (() => void) | undefined {
    const isNewFirst = ++this.#turns % NEW_CLIENT_INTERVAL === 0;
    return (isNewFirst ? this.#new.shift() : undefined) ?? this.#admitted.shift() ?? this.#new.shift();
  }

  /** Later requests form a new line. */
  #abandon(): void {
    clearTimeout(this.#stall);
    this.#stall = undefined;
    if (lines.get(this.#vhost) === this) lines.delete(this.#vhost);
    for (let next = this.#takeNext(); next !== undefined; next = this.#takeNext()) next();
  }
}
