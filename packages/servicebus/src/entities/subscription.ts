// A subscription as its topic has it: its rules say which messages it takes. It gets one copy for each rule that
// matches and has an action, and one for all others together. A rule that fails concerns its own copy alone, which is
// dead-lettered as in Azure.
import type { Message } from "@amqp/codec10";
import { tooLarge } from "@amqp/jetstream/internal";
import { azureRefusalOf, compileRule, type Rule, type RuleDescription } from "../descriptions/rule.ts";
import { withProperties } from "../message.ts";
import type { NewMessage } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { Queue } from "../queue/queue.ts";
import type { Route, Target } from "../queue/target.ts";

export interface MatchedRule extends Rule {
  /** Set if the filter has failed for the message. */
  readonly filterError?: unknown;
}

export function describeRuleError({ name }: RuleDescription, error: unknown): string {
  return `${error instanceof Error ? error.message : String(error)} (rule '${name}')`;
}

export class Subscription {
  readonly #queue: Queue;
  readonly #target: Target;
  readonly #store: Store;
  /** The message selector of a JMS subscription. */
  readonly #selects: ((message: Message) => boolean) | undefined;
  #rules: readonly Rule[] = [];

  /** @param target what its queue's messages are sent to: the queue, or its sessions */
  constructor(queue: Queue, target: Target, store: Store, selects?: (message: Message) => boolean) {
    this.#selects = selects;
    this.#queue = queue;
    this.#target = target;
    this.#store = store;
  }

  /** @throws SelectorError */
  set rules(rules: readonly RuleDescription[]) {
    const known = new Set(this.#rules.map(({ description }) => description.name));
    this.#rules = rules.map(compileRule);
    for (const rule of rules) {
      const reason = known.has(rule.name) ? undefined : azureRefusalOf(rule);
      if (reason !== undefined)
        this.#store.log.warn(
          { entity: this.#queue.name, rule: rule.name, reason },
          "a rule is applied that Azure would refuse: correct it",
        );
    }
  }

  get compiledRules(): readonly Rule[] {
    return this.#rules;
  }

  /** The copies to store for a message that is sent to the topic, and matches these rules. */
  copies(message: Message, matching: readonly MatchedRule[], route: Route): readonly NewMessage[] {
    if (this.#selects?.(message) === false) return [];
    const changed = matching.flatMap((rule) => this.#changed(message, rule, route));
    const isTakenAsItIs = matching.some(({ act, filterError }) => act === undefined && filterError === undefined);
    return isTakenAsItIs ? [...this.#target.copies(message, route), ...changed] : changed;
  }

  #changed(message: Message, { act, filterError, description }: MatchedRule, route: Route): readonly NewMessage[] {
    const failed = (letter: Message, reason: string, error: unknown): readonly NewMessage[] =>
      this.#deadLetter(letter, reason, describeRuleError(description, error), route);
    if (filterError !== undefined) return failed(message, "FilterException", filterError);
    if (act === undefined) return [];
    try {
      const { changed, error } = act(message);
      const { length } = changed.octets;
      if (length > this.#store.largest) throw tooLarge(length, this.#store.largest);
      return error === undefined ? this.#target.copies(changed, route) : failed(changed, "RuleActionException", error);
    } catch (error) {
      return failed(message, "RuleActionException", error);
    }
  }

  #deadLetter(message: Message, reason: string, text: string, route: Route): readonly NewMessage[] {
    if (!this.#queue.options.deadLetterFailed) {
      route.onDropped?.(() => this.#store.discarded(this.#queue.active, { reason: "undeliverable", message }));
      return [];
    }
    const letter = withProperties(message, [["DeadLetterSource", "FilteringEngine"]]);
    return this.#queue.forwarding.undeliverable(
      letter.octets.length > this.#store.largest ? message : letter,
      { reason, description: text },
      route,
    );
  }
}
