/** Lists the durable consumers of a stream that are no queues: those of NATS applications, and outlets. */
import { forEachConcurrently } from "@amqp/util";
import { type ConsumerState, OUTLET_CONSUMER_PREFIX } from "../ports/jetstream.ts";
import type { QueueConsumers } from "./queue-consumers.ts";

/** All virtual hosts of the stream share one list. */
const MAX_AGE_MS = 2_000;
/** Each consumer costs a request. Outlets do not count, because a missing one is reported. */
const MAX_READ_CONSUMERS = 200;
const READ_CONCURRENCY = 16;

type Consumers = Pick<QueueConsumers, "names" | "stateOrLeaderless">;

export class ForeignConsumers {
  readonly #consumers: Consumers;
  /** The consumers that have proved to be queues, and need not be read again. */
  #queues: Set<string> = new Set();
  #latest: { readonly at: number; readonly states: Promise<readonly ConsumerState[]> } | undefined;

  constructor(consumers: Consumers) {
    this.#consumers = consumers;
  }

  /** See `JetStream.foreignConsumers`. */
  list(isQueue: (consumer: string) => boolean, isFresh: boolean): Promise<readonly ConsumerState[]> {
    const at = performance.now();
    if (isFresh || this.#latest === undefined || at - this.#latest.at > MAX_AGE_MS)
      this.#latest = { at, states: this.#read(isQueue) };
    return this.#latest.states;
  }

  async #read(isQueue: (consumer: string) => boolean): Promise<readonly ConsumerState[]> {
    const names = await this.#consumers.names();
    const queues = new Set(names.filter((name) => this.#queues.has(name) || isQueue(name)));
    this.#queues = queues;
    const unknown = names.filter((name) => !queues.has(name));
    const wanted = unknown.filter((name, index) => index < MAX_READ_CONSUMERS || name.includes(OUTLET_CONSUMER_PREFIX));
    const states: ConsumerState[] = [];
    await forEachConcurrently(wanted, READ_CONCURRENCY, async (name) => {
      const state = await this.#consumers.stateOrLeaderless(name);
      if (state?.queueId === 0) states.push(state);
      else if (state !== undefined) queues.add(name);
    });
    return states.sort((one, other) => (one.queue < other.queue ? -1 : 1));
  }
}
