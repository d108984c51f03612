/** Finds similar names during one health check. Searches run one after another and in slices, so that clients are not paused. */
import { nextTurn } from "@amqp/util";
import leven from "leven";
import { MAX_NAMED_QUEUES } from "../troubles.ts";
import type { Routes } from "./routes.ts";

/** A step compares two letters. A million take a few milliseconds. */
const STEPS_PER_TURN = 1_000_000;
const MAX_SUGGESTION_STEPS = 200_000_000;

export class NameSearch {
  #last: Promise<unknown> = Promise.resolve();
  #steps = 0;
  #stepsAtPause = 0;
  #suggestions = 0;

  /** Names the binding that is most like the key. Returns a sentence with a leading space, or nothing. */
  async describeNearest(exchange: string, key: string, routes: Routes): Promise<string> {
    if (this.#suggestions >= MAX_NAMED_QUEUES) return "";
    const bound = routes.boundKeysOf(exchange);
    if (bound.length === 0) return " No permanent queue is bound to the exchange.";
    if (routes.exchanges.get(exchange)?.kind === "headers") return " The exchange routes by headers.";
    return describeBinding(exchange, await this.suggest(key, bound));
  }

  /** Finds the most similar name. Undefined for a warning that is not shown, or after the budget is spent. */
  suggest(
    word: string,
    names: Iterable<string>,
    maxDistance: number = Number.POSITIVE_INFINITY,
  ): Promise<string | undefined> {
    return this.#enqueue(async () => {
      if (++this.#suggestions > MAX_NAMED_QUEUES || this.#steps > MAX_SUGGESTION_STEPS) return undefined;
      return await this.#closest(word, names, maxDistance);
    });
  }

  #enqueue(search: () => Promise<string | undefined>): Promise<string | undefined> {
    const result = this.#last.then(search);
    this.#last = result;
    return result;
  }

  async #closest(word: string, names: Iterable<string>, maxDistance: number): Promise<string | undefined> {
    let closest: string | undefined;
    let bound = maxDistance + 1;
    for (const name of names) {
      const distance = leven(word, name, { maxDistance: bound });
      if (distance < bound) [closest, bound] = [name, distance];
      this.#steps += word.length * name.length;
      if (this.#steps - this.#stepsAtPause < STEPS_PER_TURN) continue;
      this.#stepsAtPause = this.#steps;
      await nextTurn();
    }
    return closest;
  }
}

/** Returns a sentence with a leading space, or nothing. */
export function describeBinding(exchange: string, key: string | undefined): string {
  return key === undefined ? "" : ` The nearest ${exchange === "" ? "queue name" : "binding"} is "${key}".`;
}
