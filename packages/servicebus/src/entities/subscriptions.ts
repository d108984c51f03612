// The subscriptions of a topic, and the search for the rules that a message matches. Correlation filters are looked up
// by their values, so their number does not affect the cost of a message. SQL filters are evaluated one by one.
import type { Message } from "@amqp/codec10";
import type { Condition, Rule } from "../descriptions/rule.ts";
import { propertiesOf } from "../descriptions/rule-properties.ts";
import { comparableOf } from "../descriptions/rule-values.ts";
import type { MatchedRule, Subscription } from "./subscription.ts";

interface Entry {
  readonly subscription: Subscription;
  readonly rule: Rule;
  /** Copies are stored in this order. */
  readonly position: number;
}

/** The filters that compare the same properties, by their values. SQL filters compare none. */
interface Group {
  readonly properties: readonly Omit<Condition, "value">[];
  readonly entries: Map<string, Entry[]>;
}

export class Subscriptions {
  readonly #byPath: Map<string, Subscription> = new Map();
  #groups: readonly Group[] | undefined;

  keys(): Iterable<string> {
    return this.#byPath.keys();
  }

  get(path: string): Subscription | undefined {
    return this.#byPath.get(path);
  }

  /** Adds or replaces a subscription. Must be called again after the subscription's rules have changed. */
  set(path: string, subscription: Subscription): void {
    this.#byPath.set(path, subscription);
    this.#groups = undefined;
  }

  delete(path: string): void {
    this.#byPath.delete(path);
    this.#groups = undefined;
  }

  /** The subscriptions that get a message, each with its rules that match or fail. */
  match(message: Message): ReadonlyMap<Subscription, readonly MatchedRule[]> {
    this.#groups ??= this.#index();
    const property = propertiesOf(message);
    const candidates = this.#groups.flatMap(
      ({ properties, entries }) =>
        entries.get(keyOf(properties.map(({ name, scope }) => comparableOf(property(name, scope))))) ?? [],
    );
    const matching = new Map<Subscription, MatchedRule[]>();
    for (const { subscription, rule } of candidates.sort((one, other) => one.position - other.position)) {
      const matched = evaluate(rule, message);
      if (matched !== undefined) matching.set(subscription, [...(matching.get(subscription) ?? []), matched]);
    }
    return matching;
  }

  #index(): readonly Group[] {
    const groups = new Map<string, Group>();
    let position = 0;
    for (const subscription of this.#byPath.values()) {
      for (const rule of subscription.compiledRules) {
        const { conditions } = rule;
        const names = JSON.stringify(conditions.map(({ name, scope }) => [scope, name]));
        const group = groups.getOrInsertComputed(names, () => ({ properties: conditions, entries: new Map() }));
        const key = keyOf(conditions.map(({ value }) => value));
        group.entries.getOrInsert(key, []).push({ subscription, rule, position: position++ });
      }
    }
    return [...groups.values()];
  }
}

/** Undefined if the rule does not match. */
function evaluate(rule: Rule, message: Message): MatchedRule | undefined {
  try {
    return rule.matches(message) ? rule : undefined;
  } catch (filterError) {
    return { ...rule, filterError };
  }
}

/** Values that a filter takes for equal have the same key. Others may have it too, so the filter still decides. */
function keyOf(values: readonly unknown[]): string {
  return values
    .map((value) =>
      typeof value === "string" ? value : value instanceof Date || typeof value !== "object" ? Number(value) : "",
    )
    .join("\0");
}
