// A subscription as its topic has it: its rules say which messages it takes. It gets one copy for each rule that matches and has an
// action, and one for all others together. An action that fails concerns its own copy alone, which is dead-lettered as in Azure.
import type { Message } from "@amqp/codec10";
import { type NewMessage, TooLargeError } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { Queue } from "../queue/queue.ts";
import { compileRule, type Rule, type RuleDescription } from "./rule.ts";
import type { Target } from "./target.ts";

export class Subscription {
  readonly #queue: Queue;
  readonly #target: Target;
  readonly #store: Store;
  #rules: readonly Rule[] = [];

  /** @param target what its queue's messages are sent to: the queue, or its sessions */
  constructor(queue: Queue, target: Target, store: Store) {
    this.#queue = queue;
    this.#target = target;
    this.#store = store;
  }

  /** @throws SelectorError */
  set rules(rules: readonly RuleDescription[]) {
    this.#rules = rules.map(compileRule);
  }

  get compiledRules(): readonly Rule[] {
    return this.#rules;
  }

  /** The copies to store for a message that is sent to the topic, and matches these rules. */
  copies(message: Message, matching: readonly Rule[], hops: number): readonly NewMessage[] {
    const changed = matching.flatMap((rule) => this.#changed(message, rule, hops));
    const isTakenAsItIs = matching.some(({ act }) => act === undefined);
    return isTakenAsItIs ? [...this.#target.copies(message, hops), ...changed] : changed;
  }

  #changed(message: Message, { act, description: { name } }: Rule, hops: number): readonly NewMessage[] {
    if (act === undefined) return [];
    try {
      const changed = act(message);
      const { length } = changed.octets;
      if (length > this.#store.largest) throw new TooLargeError(length, this.#store.largest);
      return this.#target.copies(changed, hops);
    } catch (error) {
      if (!this.#queue.options.deadLetterFailed) return [];
      const text = `The action of rule '${name}' failed: ${error instanceof Error ? error.message : String(error)}.`;
      return this.#queue.forwarding.undeliverable(message, "RuleActionException", text, hops);
    }
  }
}
