import type { Consumer, Entry } from "./entities.ts";
import { Turns } from "./turns.ts";

/** Above this number, groups without an unsettled message are forgotten, the least recently used first. */
const MAX_GROUPS = 10_000;

interface Group {
  readonly consumer: Consumer;
  unsettled: number;
}

export interface ConsumerRules {
  readonly isSingleActive: boolean;
  /** The single active consumer is chosen by priority. */
  readonly isRanked: boolean;
}

export class Consumers {
  readonly turns: Turns<Consumer> = new Turns();
  readonly #all: Set<Consumer> = new Set();
  readonly #unranked: Set<Consumer> = new Set();
  readonly #rules: ConsumerRules;
  readonly #activated: (consumer: Consumer, options: { isActive: boolean }) => void;
  readonly #groups: Map<string, Group> = new Map();
  #active: Consumer | undefined;
  #best: Consumer | undefined;
  #isElected: boolean = true;
  #exclusive = 0;
  #selective = 0;
  #grouping = 0;

  constructor(rules: ConsumerRules, activated: (consumer: Consumer, options: { isActive: boolean }) => void) {
    this.#rules = rules;
    this.#activated = activated;
  }

  get size(): number {
    return this.#all.size;
  }

  /** Whether a message may have to pass others. */
  get areSelective(): boolean {
    return this.#selective > 0 || this.usesGroups;
  }

  get usesGroups(): boolean {
    return this.#grouping > 0;
  }

  add(consumer: Consumer): void {
    consumer.gateway.consumers.set(consumer.spec.id, consumer);
    this.#all.add(consumer);
    this.turns.add(consumer);
    if (this.#rules.isSingleActive) this.#unranked.add(consumer);
    this.#count(consumer, 1);
  }

  remove(consumer: Consumer): void {
    consumer.gateway.consumers.delete(consumer.spec.id);
    consumer.isEligible = false;
    consumer.isCancelled = true;
    this.#all.delete(consumer);
    this.#unranked.delete(consumer);
    this.turns.remove(consumer);
    this.#count(consumer, -1);
    if (this.#active === consumer) this.#active = undefined;
  }

  /** The consumer takes no more messages, so every other one outranks it as the single active consumer. */
  creditEnded(consumer: Consumer): void {
    if (!this.#rules.isSingleActive) return;
    consumer.hasCreditEnded = true;
    this.#isElected = false;
  }

  /**
   * Chooses the single active consumer. One that is outranked gets no more messages, and is replaced when it has
   * settled its deliveries. An exclusive consumer likewise waits for a predecessor whose gateway has died.
   */
  elect(): void {
    if (!this.#isElected) this.#rank();
    const active = this.#active;
    const best = this.#best;
    if (active === best) return;
    if (active !== undefined) {
      active.isEligible = false;
      if (active.unsettled > 0) return;
      this.#activated(active, { isActive: false });
    }
    this.#active = best;
    if (best === undefined) return;
    this.#admit(best);
    this.#activated(best, { isActive: true });
  }

  /** Whether the consumer's selector and the message's group allow the delivery. */
  accepts(consumer: Consumer, entry: Entry): boolean {
    const group = typeof entry.group === "string" ? this.#groups.get(entry.group) : undefined;
    const isFree = group === undefined || (group.consumer.isCancelled && group.unsettled === 0);
    return (isFree || group.consumer === consumer) && consumer.selects?.(entry) !== false;
  }

  delivered(consumer: Consumer, entry: Entry): void {
    consumer.unsettled++;
    if (!consumer.spec.keepsGroups || typeof entry.group !== "string") return;
    const present = this.#groups.get(entry.group);
    const group = present?.consumer === consumer ? present : { consumer, unsettled: 0 };
    group.unsettled++;
    this.#groups.delete(entry.group);
    this.#groups.set(entry.group, group);
    if (this.#groups.size <= MAX_GROUPS) return;
    const [[name, oldest] = ["", group]] = this.#groups;
    this.#groups.delete(name);
    if (oldest.unsettled > 0) this.#groups.set(name, oldest);
  }

  settled(consumer: Consumer, entry: Entry): void {
    consumer.unsettled--;
    const group = typeof entry.group === "string" ? this.#groups.get(entry.group) : undefined;
    if (group?.consumer === consumer) group.unsettled--;
  }

  #count({ spec, selects }: Consumer, change: number): void {
    if (spec.isExclusive) this.#exclusive += change;
    if (spec.keepsGroups) this.#grouping += change;
    if (selects !== undefined) this.#selective += change;
    if (this.#rules.isSingleActive || spec.isExclusive || this.#exclusive > 0) this.#isElected = false;
  }

  #rank(): void {
    this.#isElected = true;
    if (!this.#rules.isSingleActive && this.#exclusive === 0) {
      this.#active = undefined;
      this.#best = undefined;
      for (const consumer of this.#all) this.#admit(consumer);
      return;
    }
    const all = [...this.#all];
    if (this.#active === undefined) {
      this.#active = all.find(({ spec }) => spec.wasActive === true);
      if (this.#active !== undefined) this.#activated(this.#active, { isActive: true });
    }
    const rank = ({ priority }: Consumer): number => (this.#rules.isRanked ? priority : 0);
    const isActive = (consumer: Consumer): number => Number(consumer === this.#active);
    [this.#best] = all.sort(
      (a, b) =>
        Number(a.hasCreditEnded) - Number(b.hasCreditEnded) ||
        rank(b) - rank(a) ||
        isActive(b) - isActive(a) ||
        a.subscribedAt() - b.subscribedAt(),
    );
    for (const consumer of all) consumer.isEligible = false;
    // A new consumer learns that it waits. The best one is told when it becomes active.
    for (const consumer of this.#unranked)
      if (consumer !== this.#best && consumer !== this.#active) this.#activated(consumer, { isActive: false });
    this.#unranked.clear();
    if (this.#best !== undefined && this.#best === this.#active) this.#admit(this.#best);
  }

  #admit(consumer: Consumer): void {
    consumer.isEligible = true;
    this.turns.wake(consumer);
  }
}
