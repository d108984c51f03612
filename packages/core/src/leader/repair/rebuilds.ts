/**
 * Checks consumers that NATS may have lost, a few at a time: first those of queues that are in use. The others can
 * wait, because a queue without a consumer keeps its messages, and a request for it moves it ahead.
 */

import { TaskStatus } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { Limiter } from "@amqp/util";
import { NotLeading } from "../../gateways/leader-election.ts";
import { type LeaderContext, leaderTask } from "../context.ts";

/** More would only delay the clients' own requests. */
const CONCURRENCY = 16;
/** On a cluster, most of them wait for the dead server. With more, the live ones would not answer in time. */
const CLUSTER_CONCURRENCY = 192;
const RETRY_DELAY_MS = 1_000;

export class Rebuilds {
  readonly #context: LeaderContext;
  readonly #check: (name: string) => Promise<void>;
  readonly #isUsed: (queue: Queue) => boolean;
  readonly #status: TaskStatus;
  /** The checks that wait or run. */
  readonly #checks: Map<string, PromiseWithResolvers<void>> = new Map();
  readonly #used: Set<string> = new Set();
  readonly #idle: Set<string> = new Set();
  readonly #turns: Limiter;

  constructor(context: LeaderContext, check: (name: string) => Promise<void>, isUsed: (queue: Queue) => boolean) {
    this.#context = context;
    this.#check = check;
    this.#isUsed = isUsed;
    this.#turns = new Limiter(context.jetstream.isClustered ? CLUSTER_CONCURRENCY : CONCURRENCY);
    this.#status = new TaskStatus(leaderTask(context, "repair", "rebuilding a queue's consumer failed"));
  }

  /** Checks them in the background, and again after a failure. */
  add(queues: Iterable<Queue>): void {
    for (const queue of queues) {
      const { name } = queue;
      if (this.#checks.has(name)) continue;
      this.#enqueue(name, this.#isUsed(queue) ? this.#used : this.#idle).then(
        () => this.#status.succeeded(),
        (error: unknown) => {
          if (this.#hasEnded) return;
          this.#status.failed(error);
          this.#context.lifetime.after(RETRY_DELAY_MS, () =>
            this.add([this.#context.topology.queue(name) ?? []].flat()),
          );
        },
      );
    }
  }

  /** Queues a check of the queue's consumer for a waiting client, and resolves when the check is done. */
  request(name: string): Promise<void> {
    if (this.#idle.delete(name)) this.#used.add(name);
    return this.#checks.get(name)?.promise ?? this.#enqueue(name, this.#used);
  }

  /** The next leader finds the remaining work when it reconciles. */
  get #hasEnded(): boolean {
    return this.#context.lifetime.hasEnded || !this.#context.election.mayWrite;
  }

  #enqueue(name: string, line: Set<string>): Promise<void> {
    const check = Promise.withResolvers<void>();
    this.#checks.set(name, check);
    line.add(name);
    void this.#turns.run(() => this.#checkNext());
    return check.promise;
  }

  async #checkNext(): Promise<void> {
    // The queues of one call are all in their lines by then.
    await undefined;
    const line = this.#used.size > 0 ? this.#used : this.#idle;
    const [name = ""] = line;
    line.delete(name);
    const { resolve, reject } = this.#checks.get(name) as PromiseWithResolvers<void>;
    const checking = this.#hasEnded
      ? Promise.reject(new NotLeading("another gateway is the topology leader"))
      : this.#check(name);
    await checking.finally(() => this.#checks.delete(name)).then(resolve, reject);
  }
}
