/** Infers what each queue is for, from its settings, its bindings and the names that frameworks use. */
import type { QueueReport } from "@amqp/broker";
import { toName } from "@amqp/translator";
import { OBJECT_COST, Slices } from "@amqp/util";
import type { Role } from "./queues/reading.ts";
import type { Routes } from "./routing/routes.ts";

/** Frameworks copy failed messages to such queues themselves. The rest of the name is often that of the source. */
const FAILURE_NAME =
  /(^|[._:-])(errors?|skipped|failed|poison|dlq|dead([._-]?letters?)?|expired|parked|parking([._-]?lot)?)([._-]?queue)?$/i;
const ARCHIVE_NAME = /(^|[._:-])(audit|archive)$/i;
/** A longer lifetime is a safety net, and says nothing about the queue's purpose. */
const MAX_SHORT_LIFE_MS = 3_600_000;
/** Comparing each source with more targets would take quadratic time. */
const MAX_COMPARED_TARGETS = 50;

/** The queues that get one queue's dead letters, as the lists of {@link Routes.queuesOf}. */
type Targets = readonly (readonly string[])[];

export class Roles {
  /** The queues in which failed messages end, each with the queues that they come from, as far as those are known. */
  readonly sourcesOf: Map<string, QueueReport[]> = new Map();
  readonly #routes: Routes;
  readonly #byName: Map<string, QueueReport> = new Map();
  readonly #wasConsumed: (queue: string) => boolean;
  /** The queues that get the dead letters of a work queue. */
  readonly #targets: Set<string> = new Set();
  /** The queues whose dead letters are delivered again. */
  readonly #retrying: Set<string> = new Set();
  /** The lists of targets that were added already without their source. Many queues share one. */
  readonly #addedLists: Set<readonly string[]> = new Set();
  readonly #members: Map<readonly string[], ReadonlySet<string>> = new Map();
  readonly #targetLists: Map<string, Targets> = new Map();

  private constructor(routes: Routes, wasConsumed: (queue: string) => boolean) {
    this.#routes = routes;
    this.#wasConsumed = wasConsumed;
  }

  static async infer(
    queues: readonly QueueReport[],
    routes: Routes,
    wasConsumed: (queue: string) => boolean,
  ): Promise<Roles> {
    const roles = new Roles(routes, wasConsumed);
    await new Slices().run(roles.#infer(queues), OBJECT_COST);
    return roles;
  }

  *#infer(queues: readonly QueueReport[]): Generator<unknown, void> {
    for (const queue of queues) yield this.#byName.set(queue.name, queue);
    for (const queue of queues) {
      if (!this.isDelay(queue)) yield* this.#addSource(queue);
      yield;
    }
    for (const queue of queues) {
      yield;
      if (!FAILURE_NAME.test(queue.name) || this.sourcesOf.get(queue.name)?.length || this.#passesOn(queue)) continue;
      const source = this.#byName.get(queue.name.replace(FAILURE_NAME, ""));
      this.sourcesOf.set(queue.name, source === undefined ? [] : [source]);
    }
  }

  of(queue: QueueReport): Role {
    const { name, exclusive, autoDelete, counters, policy: { ttl, expires } = {} } = queue;
    const isShort = (ms: number | undefined): boolean => ms !== undefined && ms <= MAX_SHORT_LIFE_MS;
    if (this.sourcesOf.has(name) || this.isDelay(queue)) return "parking";
    if (exclusive || isShort(expires) || (autoDelete && expires !== undefined)) return "temporary";
    return isShort(ttl) || counters?.discards?.maxlen !== undefined || ARCHIVE_NAME.test(name) ? "buffer" : "work";
  }

  /** Whether messages wait in the queue until they expire and go on. Each may have its own time to live. */
  isDelay(queue: QueueReport): boolean {
    const { name, policy, counters } = queue;
    if (policy?.deadLetter === undefined || this.#isConsumed(queue)) return false;
    if (policy.ttl !== undefined || (counters?.deadLettered?.expired ?? counters?.discards?.expired) !== undefined)
      return true;
    return firstOf(this.#targetsOf(queue)).some(
      (target) => target !== name && !FAILURE_NAME.test(target) && this.#isConsumed(this.#byName.get(target)),
    );
  }

  /** Whether the queue gets the dead letters of a work queue. */
  isTarget({ name }: QueueReport): boolean {
    return this.#targets.has(name);
  }

  /** Whether the messages that the queue rejects are delivered again. */
  retries({ name }: QueueReport): boolean {
    return this.#retrying.has(name);
  }

  /** Whether the lists of {@link Routes.queuesOf} have the queue. */
  isAmong(name: string, targets: Targets): boolean {
    return targets.some((list) => {
      const members = this.#members.getOrInsertComputed(list, () => new Set(list));
      return members.has(name);
    });
  }

  *#addSource(queue: QueueReport): Generator<void, void> {
    const lists = this.#targetsOf(queue);
    const isLong = lists.reduce((sum, { length }) => sum + length, 0) > MAX_COMPARED_TARGETS;
    const targets = isLong ? [] : lists.flat();
    // Dead letters often keep their key, and a shared exchange has a queue for each source. The names then tell which.
    const own = targets.length > 1 ? targets.filter((name) => name !== queue.name && name.includes(queue.name)) : [];
    for (const list of lists) {
      if (isLong && this.#addedLists.has(list)) continue;
      if (isLong) this.#addedLists.add(list);
      for (const name of list) yield this.#addTarget(queue, name, !isLong && (own.length === 0 || own.includes(name)));
    }
  }

  #addTarget(queue: QueueReport, name: string, isOwn: boolean): void {
    const target = this.#byName.get(name);
    if (target === undefined) return;
    this.#targets.add(name);
    if (target === queue ? this.#isConsumed(queue) : this.#passesOn(target)) {
      if (isOwn) this.#retrying.add(queue.name);
      return;
    }
    const sources = this.sourcesOf.getOrInsert(name, []);
    if (isOwn) sources.push(queue);
  }

  #isConsumed(queue: QueueReport | undefined): boolean {
    if (queue === undefined) return false;
    const { name, consumers, counters } = queue;
    const rejected = counters?.deadLettered?.rejected ?? counters?.discards?.rejected ?? 0;
    return consumers + rejected + (counters?.acknowledged ?? 0) > 0 || this.#wasConsumed(name);
  }

  /** A policy for all queues also points the dead-letter queue at itself. */
  #passesOn(queue: QueueReport): boolean {
    const { name, policy } = queue;
    if (policy?.deadLetter === undefined) return false;
    return policy.ttl !== undefined || !this.isAmong(name, this.#targetsOf(queue));
  }

  #targetsOf({ name, policy }: QueueReport): Targets {
    if (policy?.deadLetter === undefined) return [];
    const { exchange, key } = policy.deadLetter;
    if (exchange === "") return [[key ?? name]];
    const id = JSON.stringify([exchange, key]);
    return this.#targetLists.getOrInsertComputed(id, () => this.#routes.queuesOf(toName(exchange), key));
  }
}

function firstOf(targets: Targets): readonly string[] {
  const first: string[] = [];
  for (const list of targets) first.push(...list.slice(0, MAX_COMPARED_TARGETS - first.length));
  return first;
}
