// Changes the rules in a subscription's record. Changes take turns here, and are retried after those of other gateways,
// so none undoes another.

import { natsNow } from "@amqp/jetstream/util";
import { splitSubscription } from "../descriptions/addresses.ts";
import { checkRule, type RuleDescription } from "../descriptions/rule.ts";
import { checkTierRule } from "../descriptions/tier.ts";
import type { EntityRecords } from "./records.ts";

/** Returns the new rules; undefined if nothing is to change. */
type Change = (rules: readonly RuleDescription[]) => readonly RuleDescription[] | undefined;

export class SubscriptionRules {
  readonly #records: EntityRecords;
  readonly #path: string;
  readonly #tier: string | undefined;
  readonly #signal: AbortSignal | undefined;

  /** @param path of the subscription, in lower case */
  constructor(records: EntityRecords, path: string, tier: string | undefined, signal?: AbortSignal) {
    this.#signal = signal;
    this.#tier = tier;
    this.#records = records;
    this.#path = path;
  }

  /** The rules are sorted by name. */
  get list(): readonly RuleDescription[] {
    const rules = this.#records.get(this.#path)?.rules ?? [];
    return [...rules].sort((one, other) => (one.name.toLowerCase() < other.name.toLowerCase() ? -1 : 1));
  }

  find(name: string): RuleDescription | undefined {
    return this.list.find((rule) => isNamed(rule, name));
  }

  /** Adds a rule. False where there is one of that name. @throws SelectorError | DescriptionError */
  async add(rule: RuleDescription): Promise<boolean> {
    return await this.#change((rules) => {
      this.#check(rule);
      return rules.some(({ name }) => isNamed(rule, name)) ? undefined : [...rules, rule];
    });
  }

  /** Replaces a rule. False where there is none of that name. @throws SelectorError | DescriptionError */
  async replace(rule: RuleDescription): Promise<boolean> {
    return await this.#change((rules) => {
      this.#check(rule);
      const before = rules.find(({ name }) => isNamed(rule, name));
      const after = { ...rule, createdAt: before?.createdAt ?? rule.createdAt };
      return before === undefined ? undefined : rules.map((each) => (each === before ? after : each));
    });
  }

  /** Removes a rule. False where there is none of that name. */
  async remove(name: string): Promise<boolean> {
    return await this.#change((rules) => {
      const left = rules.filter((rule) => !isNamed(rule, name));
      return left.length === rules.length ? undefined : left;
    });
  }

  #check(rule: RuleDescription): void {
    checkRule(rule);
    if (this.#tier === undefined) return;
    const present = this.find(rule.name);
    const all = this.#records.subscriptions(splitSubscription(this.#path)?.[0] ?? "").flatMap(({ rules }) => rules);
    checkTierRule(
      rule,
      all.filter((each) => each !== present),
    );
  }

  #change(change: Change): Promise<boolean> {
    return this.#records.inTurn(this.#path, async () => {
      for (;;) {
        await this.#records.read(this.#path);
        const record = this.#records.get(this.#path);
        const rules = record === undefined ? undefined : change(record.rules);
        if (record === undefined || rules === undefined) return false;
        if (await this.#records.write({ ...record, rules, updatedAt: natsNow() }, record, this.#signal)) return true;
      }
    });
  }
}

/** Names of rules are the same in whichever case. */
function isNamed({ name }: RuleDescription, other: string): boolean {
  return name.toLowerCase() === other.toLowerCase();
}
