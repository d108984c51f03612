// The workload of the law of conservation: one queue is declared, filled, partly consumed, and ended in a drawn way.
// The simulation and the torture test run it through their own clients.

import type { Random } from "../random.ts";
import { type Copy, type QueueLife, TOLERANCE_MS } from "./conservation.ts";

export const ENDINGS = [
  "none",
  "purge",
  "delete",
  "delete if unused",
  "delete if empty",
  "exclusive",
  "auto-delete",
  "x-expires",
  "policy",
] as const;

const TTL_MS = 300;
/** Just above the time after which an idle queue keeps no large bodies in memory. */
const LONG_TTL_MS = 2_500;
const NEVER_MS = 1_000_000;
const RETRY_DELAY_MS = 200;
/**
 * Around the sizes above which a queue keeps no idle body, and reads no further ahead for remote and for local
 * consumers.
 */
const BODY_BYTES = [0, 1_024, 1_025, 4_096, 4_097, 32_768, 32_769];

type Outcome = Copy["deliveries"][number]["outcome"];

export interface Declaration {
  readonly type?: "classic" | "quorum";
  readonly exclusive?: boolean;
  readonly autoDelete?: boolean;
  readonly deadLetterKey?: string | undefined;
  readonly ttl?: number | undefined;
  readonly expires?: number | undefined;
  readonly maxLength?: number | undefined;
  readonly deliveryLimit?: number | undefined;
  /** The strategy `at-least-once`, which needs this overflow. */
  readonly keepsDeadLetters?: true;
  readonly overflow?: "reject-publish";
}

export interface Taken {
  readonly id: string;
  readonly deathReason: string | undefined;
  settle(outcome: Exclude<Outcome, "held">): void;
}

/** A connection. A failed or refused operation rejects, and ends the connection. */
export interface Session {
  readonly gateway: number;
  declare(queue: string, declaration: Declaration): Promise<unknown>;
  /** Resolves to whether the message was confirmed. */
  publish(queue: string, id: string, bytes: number, expiration: number | undefined): Promise<boolean>;
  /** Resolves to a function that cancels the consumer. */
  consume(queue: string, prefetch: number, received: (message: Taken) => void): Promise<() => Promise<unknown>>;
  count(queue: string): Promise<number>;
  purge(queue: string): Promise<unknown>;
  delete(queue: string, conditions?: { ifUnused?: boolean; ifEmpty?: boolean }): Promise<unknown>;
  /** Sets or removes the queue's policy. */
  setPolicy(queue: string, definition: Readonly<Record<string, number>> | undefined): Promise<unknown>;
  /** Must not count as a use of the queue. */
  exists(queue: string): Promise<boolean>;
}

export interface Stage {
  readonly random: Random;
  readonly hasProfile: boolean;
  /**
   * The numbers of messages to draw from. They lie on both sides of the number of dead letters that are stored at once.
   */
  readonly sizes: readonly number[];
  /** How long a missing message or deletion is awaited after the latest fault. */
  readonly patienceMs: number;
  now(): number;
  sleep(ms: number): Promise<unknown>;
  /**
   * Runs the work on a new connection to any gateway, and closes that. Resolves to whether all operations succeeded.
   */
  attempt(work: (session: Session) => Promise<unknown>): Promise<boolean>;
  /** When the latest fault ended. Infinite during a fault. */
  calmSince(): number;
  check(life: QueueLife): readonly string[];
}

/** Plays one queue's life, and deletes its queues. Resolves to undefined if no connection could be opened. */
export async function playQueueLife(
  stage: Stage,
  name: string,
  ending = stage.random.pick(ENDINGS.filter((each) => stage.hasProfile || each !== "policy")),
): Promise<QueueLife | undefined> {
  let play: Play | undefined;
  const isComplete = await stage.attempt((session) => {
    play = new Play(stage, name, ending, session.gateway);
    return play.run(session);
  });
  return await play?.finish({ isComplete });
}

class Play {
  readonly #stage: Stage;
  readonly #ending: (typeof ENDINGS)[number];
  readonly #declaration: Declaration;
  readonly #life: QueueLife;
  readonly #target: string;
  readonly #byId = new Map<string, Copy>();
  /** The time to live of most messages, whether it is their own or their queue's. */
  readonly #lifetimeMs: number | undefined;
  readonly #expiresMs: number;
  #endsByItself = false;
  #hasPolicy = false;

  constructor(stage: Stage, name: string, ending: (typeof ENDINGS)[number], gateway: number) {
    const { random } = stage;
    this.#stage = stage;
    this.#ending = ending;
    this.#target = `${name}-dead`;
    this.#lifetimeMs = random.pick([undefined, undefined, 1, TTL_MS, LONG_TTL_MS]);
    this.#expiresMs = (this.#lifetimeMs ?? 0) + TOLERANCE_MS + random.pick([100, 1_000]);
    const isQuorum = ending !== "exclusive" && ending !== "auto-delete" && random.chance(0.4);
    const isAtLeastOnce = isQuorum && stage.hasProfile && ending === "none" && random.chance(0.7);
    this.#declaration = {
      type: isQuorum ? "quorum" : "classic",
      exclusive: ending === "exclusive",
      autoDelete: ending === "auto-delete",
      deadLetterKey: random.chance(0.9) ? this.#target : undefined,
      ttl: random.chance(0.6) ? this.#lifetimeMs : undefined,
      expires: ending === "x-expires" ? this.#expiresMs : undefined,
      maxLength: stage.hasProfile ? random.pick([undefined, undefined, 2, Math.max(...stage.sizes) - 3]) : undefined,
      deliveryLimit: isQuorum ? random.pick([0, 1, 20]) : undefined,
      ...(isAtLeastOnce && { keepsDeadLetters: true, overflow: "reject-publish", maxLength: undefined }),
    };
    this.#life = {
      name,
      gateway,
      isExclusive: ending === "exclusive",
      isExpiring: ending === "x-expires" || ending === "policy",
      hasDeadLetterExchange: this.#declaration.deadLetterKey !== undefined,
      maxLength: this.#declaration.maxLength,
      deliveryLimit: this.#declaration.deliveryLimit,
      copies: [],
      from: stage.now(),
      until: Number.POSITIVE_INFINITY,
      endingAt: Number.POSITIVE_INFINITY,
      wasDisconnected: false,
      hasWarned: false,
    };
  }

  async run(session: Session): Promise<void> {
    const { random, sleep, now } = this.#stage;
    const life = this.#life;
    const { name } = life;
    const ending = this.#ending;
    // With `at-least-once`, the target is declared only at the end.
    if (this.#declaration.keepsDeadLetters !== true) await session.declare(this.#target, {});
    if (ending === "exclusive" || ending === "x-expires") {
      life.endingAt = now() + (this.#declaration.expires ?? 0);
      this.#endsByItself = true;
    }
    await session.declare(name, this.#declaration);
    // Another gateway may become the owner.
    if (ending !== "exclusive" && !life.isExpiring && random.chance(0.5))
      await this.#stage.attempt((other) => other.count(name));
    await this.#fill(session);
    const isTemporary = ending === "exclusive" || ending === "auto-delete";
    if (!life.isExpiring && random.chance(0.5)) await sleep((this.#lifetimeMs ?? 0) + TOLERANCE_MS + 1);
    if (ending === "auto-delete") life.endingAt = now();
    for (let passes = isTemporary ? 1 : random.integer(0, 2); passes > 0; passes--)
      await this.#consume(session, { isTemporary });
    if (ending === "none" || ending === "x-expires" || isTemporary) return;
    if (ending === "delete if empty" && (await session.count(name)) > 0) return;
    // A limit that falls just before the end leaves a backlog of dead letters.
    if (!life.isExpiring && this.#stage.hasProfile && random.chance(0.5)) {
      life.maxLength = 1;
      await this.#setPolicy(session, { "max-length": life.maxLength });
    }
    life.endingAt = now() + (ending === "policy" ? this.#expiresMs : 0);
    if (ending === "policy") await this.#setPolicy(session, { expires: this.#expiresMs });
    else if (ending === "purge") await session.purge(name);
    else await session.delete(name, { ifUnused: ending === "delete if unused", ifEmpty: ending === "delete if empty" });
    this.#endsByItself = ending !== "purge";
  }

  /** Waits for the queue's end, collects the remaining messages and the dead letters, and deletes what is left. */
  async finish({ isComplete }: { isComplete: boolean }): Promise<QueueLife> {
    const stage = this.#stage;
    const life = this.#life;
    const { name } = life;
    life.wasDisconnected = !isComplete;
    let isGone = true;
    // After a restart of all gateways, an auto-delete queue waits for a new consumer.
    const maySurvive = (): boolean => this.#ending === "auto-delete" && stage.calmSince() > life.from;
    await this.#repeat(async (session) => {
      if (this.#endsByItself) isGone = await this.#until(async () => maySurvive() || !(await session.exists(name)));
      if (this.#hasPolicy) await session.setPolicy(name, undefined);
      await session.declare(this.#target, {});
    });
    if (!isGone) throw new Error(`${name} was not deleted by ${this.#ending}`);
    let consumedAt = Number.POSITIVE_INFINITY;
    await this.#repeat(async (session) => {
      if (life.copies.length === 0) return;
      // The consumer of a failed attempt may have been the last one of an auto-delete queue.
      if (this.#ending === "auto-delete") life.endingAt = Math.min(life.endingAt, consumedAt);
      consumedAt = stage.now();
      const queues = (await session.exists(name)) ? [name, this.#target] : [this.#target];
      for (const queue of queues) await session.consume(queue, 500, (message) => this.#collect(queue, message));
      await this.#until(async () => {
        const isEmpty = (await session.count(this.#target)) === 0;
        life.until = stage.now();
        return isEmpty && stage.check(life).length === 0;
      });
    });
    for (const queue of [name, this.#target]) await this.#repeat((session) => session.delete(queue));
    return life;
  }

  async #setPolicy(session: Session, definition: Readonly<Record<string, number>>): Promise<void> {
    this.#hasPolicy = true;
    await session.setPolicy(this.#life.name, definition);
  }

  async #fill(session: Session): Promise<void> {
    const { random, sizes, now } = this.#stage;
    const { name, copies } = this.#life;
    const { ttl } = this.#declaration;
    const count = random.pick(sizes);
    const usualBytes = random.pick(BODY_BYTES.slice(0, 3));
    const publishes = Array.from({ length: count }, async (_, index) => {
      const hasOwn = ttl === undefined && this.#lifetimeMs !== undefined;
      const expiration = hasOwn ? (random.chance(0.3 / count) ? NEVER_MS : this.#lifetimeMs) : undefined;
      const id = `${name}/${index}`;
      const copy = { id, confirmedAt: undefined, lifetimeMs: expiration ?? ttl, deliveries: [], deadLetters: [] };
      copies.push(copy);
      this.#byId.set(id, copy);
      const bytes = random.chance(2 / count) ? random.pick(BODY_BYTES) : usualBytes;
      if (await session.publish(name, id, bytes, expiration)) Object.assign(copy, { confirmedAt: now() });
    });
    await Promise.all(publishes);
  }

  /**
   * Takes some messages, and settles them all at once. A temporary queue's consumer stays until then, and the queue
   * ends next.
   */
  async #consume(session: Session, { isTemporary }: { isTemporary: boolean }): Promise<void> {
    const { random, sleep, now } = this.#stage;
    const life = this.#life;
    const prefetch = random.pick([1, life.copies.length, life.copies.length]);
    const outcomes = random.pick<readonly Outcome[]>([["discard"], ["requeue"], ["discard", "ack", "requeue", "held"]]);
    const settlements: (() => void)[] = [];
    // Until the cancellation is answered, any message may be on its way to this consumer.
    const inTransit = { outcome: "held", at: now() } as const;
    for (const { deliveries } of life.copies) deliveries.push(inTransit);
    const cancel = await session.consume(life.name, prefetch, (message) => {
      const delivery: Copy["deliveries"][number] = { outcome: "held", at: now() };
      this.#copyOf(message).deliveries.push(delivery);
      settlements.push(() => {
        Object.assign(delivery, { outcome: random.pick(outcomes), at: now() });
        if (delivery.outcome !== "held") message.settle(delivery.outcome);
      });
    });
    this.#endsByItself ||= isTemporary;
    for (let taken = -1; taken < settlements.length && settlements.length < prefetch; await sleep(RETRY_DELAY_MS))
      taken = settlements.length;
    if (this.#ending !== "auto-delete") await cancel();
    for (const settle of settlements.splice(0)) settle();
    if (isTemporary) life.endingAt = now();
    if (this.#ending === "auto-delete") await cancel();
    for (const { deliveries } of life.copies) deliveries.splice(deliveries.indexOf(inTransit), 1);
  }

  #collect(queue: string, message: Taken): void {
    const { deliveries, deadLetters } = this.#copyOf(message);
    if (queue === this.#target) deadLetters.push(`${message.deathReason}`);
    else deliveries.push({ outcome: "ack", at: this.#stage.now() });
    message.settle("ack");
  }

  #copyOf({ id }: Taken): Copy {
    const copy = this.#byId.get(id);
    if (copy === undefined) throw new Error(`${id} was not published to ${this.#life.name}`);
    return copy;
  }

  async #repeat(work: (session: Session) => Promise<unknown>): Promise<void> {
    if (!(await this.#until(() => this.#stage.attempt(work))))
      throw new Error(`the operations on ${this.#life.name} keep failing`);
  }

  /** Resolves to false if the condition does not hold in time after the latest fault. */
  async #until(condition: () => Promise<boolean>): Promise<boolean> {
    const { now, sleep, calmSince, patienceMs } = this.#stage;
    for (const start = now(); !(await condition()); await sleep(RETRY_DELAY_MS))
      if (now() > Math.max(start, calmSince()) + patienceMs) return false;
    return true;
  }
}
