/** Follows the runs of a cluster's servers by their answers to pings. */
import type { ServerRun } from "@amqp/topology";

/**
 * A server that does not answer for this long, while others do, counts as stopped. About the time of an election.
 */
export const SERVER_SILENCE_TIMEOUT_MS = 5_000;
/** After a longer gap between two pings, it is unknown which servers did not answer. */
const MAX_PING_GAP_MS = 2_500;
/** The wait for the reply of a server that has just created a consumer. */
const REPLY_TIMEOUT_MS = 1_000;
/**
 * A reply younger than this is still valid. If the server was restarted since, a consumer that it creates is rebuilt,
 * which does no harm.
 */
const REPLY_MAX_AGE_MS = 1_500;
const ANSWER_MEMORY_MS = 60_000;

export class Servers {
  readonly #ask: (heard: (server: ServerRun) => void) => void;
  readonly #now: () => number;
  readonly #heard: Map<string, { readonly id: string; readonly at: number }> = new Map();
  /** When each server answered last, also before a pause. */
  readonly #answers: Map<string, number> = new Map();
  readonly #waiting: Set<() => void> = new Set();
  /** When the present series of pings began, and when the latest was sent. */
  #since = 0;
  #asked: number = Number.NEGATIVE_INFINITY;
  /** When any server answered last. */
  #answered: number = Number.NEGATIVE_INFINITY;

  constructor(ask: (heard: (server: ServerRun) => void) => void, now: () => number = () => performance.now()) {
    this.#ask = ask;
    this.#now = now;
  }

  /** Asks all servers. {@link hasEnded} needs this every second or two. */
  ask(): void {
    const now = this.#now();
    if (now - this.#asked > MAX_PING_GAP_MS) {
      this.#heard.clear();
      this.#since = now;
    }
    this.#asked = now;
    this.#ask(({ name, id }) => {
      this.#answered = this.#now();
      this.#answers.set(name, this.#answered);
      this.#heard.set(name, { id, at: this.#answered });
      for (const wake of [...this.#waiting]) wake();
    });
  }

  /** Whether that server answers with another run id, or is silent while others answer. */
  hasEnded({ name, id }: ServerRun): boolean {
    const heard = this.#heard.get(name);
    if (heard !== undefined && heard.id !== id) return true;
    return this.#answered - (heard?.at ?? this.#since) > SERVER_SILENCE_TIMEOUT_MS;
  }

  /** Whether a server has fallen silent lately. */
  get isAnySilent(): boolean {
    return [...this.#heard].some(([name, { id }]) => this.hasAnswered(name) && this.hasEnded({ name, id }));
  }

  /** Whether that server has shown lately that it can answer. */
  hasAnswered(name: string): boolean {
    return this.#now() - (this.#answers.get(name) ?? Number.NEGATIVE_INFINITY) < ANSWER_MEMORY_MS;
  }

  /** The present run of that server, or of any; undefined if it does not answer. */
  async run(wanted?: string, timeoutMs: number = REPLY_TIMEOUT_MS): Promise<ServerRun | undefined> {
    const began = this.#now();
    let isAsked = false;
    for (;;) {
      for (const [name, { id, at }] of this.#heard)
        if ((wanted ?? name) === name && at > began - REPLY_MAX_AGE_MS) return { name, id };
      const left = began + timeoutMs - this.#now();
      if (left <= 0) return undefined;
      if (!isAsked) this.ask();
      else await this.#nextAnswer(left);
      isAsked = true;
    }
  }

  #nextAnswer(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, timeoutMs);
      this.#waiting.add(wake);
    });
  }
}
