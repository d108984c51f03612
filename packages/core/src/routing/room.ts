/**
 * Keeps an operator's move or a migration from pushing messages out of a `drop-head` queue. The room is counted for
 * each batch, and stays reserved at the queue's owner until the batch is stored, so two moves never use the same room.
 * A publisher that fills the queue meanwhile displaces only what it would have displaced after the batch.
 */

import type { Queue } from "@amqp/topology";
import { KeyedMutex } from "@amqp/util";
import { dropHeadLimit } from "../policies/effective.ts";
import { isWithin, type Load } from "./admission.ts";
import type { RoutingOptions } from "./options.ts";

/** Whether a new message can push another one out of the queue. */
export function dropsHead(queue: Queue | undefined): queue is Queue {
  return queue !== undefined && queue.type !== "stream" && dropHeadLimit(queue.policy) !== undefined;
}

export class Room {
  readonly #source: Pick<RoutingOptions, "topology" | "reserve">;
  /** A gateway has one reservation for each queue. */
  readonly #mutex: KeyedMutex = new KeyedMutex();

  constructor(source: Pick<RoutingOptions, "topology" | "reserve">) {
    this.#source = source;
  }

  /** Calls `store` if all copies fit. Each copy names the word of its queue, and the size of its body. */
  within<T>(copies: readonly (readonly [string, number])[], store: () => Promise<T>): Promise<T | "rejected"> {
    const loads = new Map<Queue, Load>();
    // Gateways reserve in the same order, so that none waits for another in a circle.
    for (const [name, bodyBytes] of copies.toSorted(([a], [b]) => (a < b ? -1 : Number(a > b)))) {
      const queue = this.#source.topology.queue(name);
      if (!dropsHead(queue)) continue;
      const { messages = 0, bytes = 0 } = loads.get(queue) ?? {};
      loads.set(queue, { messages: messages + 1, bytes: bytes + bodyBytes });
    }
    return this.#reserveAll([...loads], store);
  }

  async #reserveAll<T>([first, ...rest]: (readonly [Queue, Load])[], store: () => Promise<T>): Promise<T | "rejected"> {
    if (first === undefined) return await store();
    const [queue, load] = first;
    return await this.#mutex.run(queue.name, async () => {
      const used = Promise.withResolvers<void>();
      try {
        const { room } = await this.#source.reserve(queue, load, () => used.promise);
        return isWithin(load, room) ? await this.#reserveAll(rest, store) : "rejected";
      } finally {
        used.resolve();
      }
    });
  }
}
