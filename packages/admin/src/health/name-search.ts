/** Finds similar names during one health check. Searches run one after another and in slices, so that clients are not paused. */
import { nextTurn } from "@amqp/util";
import leven from "leven";
import { maxTypos } from "../input/nearest.ts";
import { MAX_NAMED_QUEUES } from "./troubles.ts";

/** A step compares two letters. A million take a few milliseconds. */
const STEPS_PER_TURN = 1_000_000;
const MAX_SUGGESTION_STEPS = 200_000_000;

export class NameSearch {
  #last: Promise<unknown> = Promise.resolve();
  #steps = 0;
  #stepsAtPause = 0;
  #suggestions = 0;

  /** Whether the word nearly equals one of the names. This decides about a warning, so it has no budget. */
  async resembles(word: string, names: Iterable<string>): Promise<boolean> {
    return (await this.#enqueue(() => this.#closest(word, names, maxTypos(word)))) !== undefined;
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
