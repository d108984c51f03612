/**
 * Finds similar names during one health check. Searches run one after another and in slices, so that clients are not
 * paused.
 */
import { keyMatches } from "@amqp/translator";
import { OBJECT_COST, Slices } from "@amqp/util";
import leven from "leven";
import { MAX_NAMED_QUEUES } from "../../troubles.ts";
import { isMisspelling } from "./misspelling.ts";
import type { Routes } from "./routes.ts";

/** The budgets of one health check. A step compares two letters, and a million take a few milliseconds. */
const MAX_SUGGESTION_STEPS = 200_000_000;
const MAX_COMPARISONS = 100_000;

export class NameSearch {
  #last: Promise<unknown> = Promise.resolve();
  #steps = 0;
  #comparisons = 0;
  readonly #slices: Slices = new Slices();
  #suggestions = 0;

  /** Names the binding that is most like the key. Returns a sentence with a leading space, or nothing. */
  async describeNearest(exchange: string, key: string, routes: Routes): Promise<string> {
    if (this.#suggestions >= MAX_NAMED_QUEUES) return "";
    const bound = routes.boundKeysOf(exchange);
    if (bound.length === 0) return " No permanent queue is bound to the exchange.";
    if (routes.exchanges.get(exchange)?.kind === "headers") return " The exchange routes by headers.";
    return describeBinding(exchange, await this.suggest(key, bound));
  }

  /** Finds the binding key of which the key is a misspelling. */
  async findTwin(key: string, bound: readonly string[]): Promise<string | undefined> {
    // Collecting the keys was work too.
    await this.#slices.wait(Math.ceil(bound.length / OBJECT_COST));
    // Beyond the budget, each exchange still gets its turn over several rounds.
    if (this.#comparisons > MAX_COMPARISONS && Math.random() * bound.length > MAX_NAMED_QUEUES) return undefined;
    this.#comparisons += bound.length;
    const find = function* (): Generator<void, string | undefined> {
      for (const each of bound) {
        if (isMisspelling(key, each) && !keyMatches("topic", each, key)) return each;
        yield;
      }
      return undefined;
    };
    return await this.#slices.run(find(), OBJECT_COST);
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
      await this.#slices.wait(Math.ceil((word.length * name.length) / OBJECT_COST ** 2));
    }
    return closest;
  }
}

/** Returns a sentence with a leading space, or nothing. */
export function describeBinding(exchange: string, key: string | undefined): string {
  return key === undefined ? "" : ` The nearest ${exchange === "" ? "queue name" : "binding"} is "${key}".`;
}
