/**
 * Queues whose consumer is kept by one NATS server only, in memory: those that AMQP lets end with their node.
 *
 * A replicated consumer is a Raft group: on three servers it takes tens of milliseconds to create, and CPU for as long as it
 * exists. So transient and exclusive queues have one copy, and are deleted when its server stops. `Servers` judges that from
 * the servers' answers.
 */
import type { Queue, QueueRecord, ServerRun } from "@amqp/topology";
import type { ReplicaContext } from "../host/context.ts";

/** The interval between two pings of the servers. */
const PING_INTERVAL_MS = 1_000;
/** How long new queues are replicated after a server did not answer. */
const SINGLE_COPY_COOLDOWN_MS = 600_000;

/** As in RabbitMQ: a classic queue that is not durable, and an exclusive one, end with their node. */
export function endsWithServer({ durable, exclusive }: QueueRecord): boolean {
  return !durable || exclusive !== null;
}

export class SingleCopyQueues {
  readonly #context: ReplicaContext;
  readonly #remove: (queue: Queue) => Promise<void>;
  readonly #servers: Servers;
  readonly #timer: NodeJS.Timeout;
  /** The ids of queues that are being deleted. */
  readonly #ending: Set<number> = new Set<number>();
  #unanswered: number = Number.NEGATIVE_INFINITY;

  /** `remove` deletes a queue. */
  constructor(context: ReplicaContext, remove: (queue: Queue) => Promise<void>) {
    this.#context = context;
    this.#remove = remove;
    this.#servers = new Servers((heard) => context.jetstream.askServers(heard));
    this.#timer = setInterval(() => this.#checkServers(), PING_INTERVAL_MS).unref();
  }

  /** Whether a new queue has a single copy. */
  takes(record: QueueRecord): boolean {
    return endsWithServer(record) && performance.now() - this.#unanswered > SINGLE_COPY_COOLDOWN_MS;
  }

  /**
   * The present run of the server that keeps a new consumer; undefined if it does not report one, so that its end would
   * not be noticed: it has just stopped, this login may not ask, or the stream is in another JetStream domain.
   */
  async run(server: string): Promise<ServerRun | undefined> {
    const run = await this.#servers.run(server);
    if (run !== undefined) return run;
    this.#unanswered = performance.now();
    this.#context.log.info(
      { server },
      "a NATS server does not report that it runs: for now the consumers of all queues are replicated",
    );
    return undefined;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #checkServers(): void {
    const { election, topology, log } = this.#context;
    // Also while reconciling, so that it is known afterwards which servers do not answer.
    if (!election.mayWrite) return;
    const queues = [...topology.queues()].filter(({ server, state }) => server !== undefined && state === "ready");
    if (queues.length === 0) return;
    // First, since this drops the replies from before a pause.
    this.#servers.ask();
    if (!election.isLeader) return;
    const ended = queues.filter(({ id, server }) => !this.#ending.has(id) && server && this.#servers.hasEnded(server));
    if (ended.length === 0) return;
    const servers = [...new Set(ended.map(({ server }) => server?.name))];
    log.warn(
      { servers, queues: ended.length },
      "a NATS server is gone, and with it the queues of which it had the only copy",
    );
    for (const queue of ended) void this.#end(queue);
  }

  async #end(queue: Queue): Promise<void> {
    this.#ending.add(queue.id);
    try {
      await this.#remove(queue);
    } catch {
      // It was logged; the next check finds it again.
    } finally {
      this.#ending.delete(queue.id);
    }
  }
}

/**
 * A server that does not answer for this long, while others do, counts as stopped. About the time of an election.
 */
export const SERVER_SILENCE_TIMEOUT_MS = 5_000;
/** After a longer gap between two pings, it is unknown which servers did not answer. */
const MAX_PING_GAP_MS = 2_500;
/** The wait for the reply of a server that has just created a consumer. */
const REPLY_TIMEOUT_MS = 1_000;
/**
 * A reply younger than this is still valid. If the server was restarted since, a queue that it creates counts as ended, which
 * does no harm.
 */
const REPLY_MAX_AGE_MS = 1_500;

export class Servers {
  readonly #ask: (heard: (server: ServerRun) => void) => void;
  readonly #now: () => number;
  readonly #heard: Map<string, { readonly id: string; readonly at: number }> = new Map();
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

  /** The present run of that server; undefined if it does not answer. */
  async run(name: string): Promise<ServerRun | undefined> {
    const began = this.#now();
    for (let isAsked = false; ; ) {
      const heard = this.#heard.get(name);
      if (heard !== undefined && heard.at > began - REPLY_MAX_AGE_MS) return { name, id: heard.id };
      const left = began + REPLY_TIMEOUT_MS - this.#now();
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
