// What is known of every message and session of a Service Bus torture, and the laws: whatever is killed,
//   - no message is under two valid locks, and no session is held by two clients;
//   - what was completed never comes again, so what was scheduled comes once, and it does not come early;
//   - the messages of a session come in order;
//   - what was sent is completed in the end, deferred messages included;
//   - a message that a full queue refused never comes, and one that an operator removed cannot be completed;
//   - a transaction is whole or not at all, also where nobody was told its outcome.
// Messages sent before a storage fault may come again, and may be missing unless the fault must lose none.
// Clients tell it what they do, before and after they do it. Only what is certain from that is a violation.
import type { ServiceBusReceivedMessage } from "@azure/service-bus";

/** Of messages and sessions, milliseconds. */
export const LOCK = 3_000;

/** What is known of a message that a client holds. */
export interface Received {
  readonly messageId?: unknown;
  /** As it is printed. */
  readonly sequenceNumber?: unknown;
  readonly deliveryCount?: number | undefined;
  readonly lockedUntilUtc?: Date | undefined;
}

/** What is known of one message. */
export interface Entry {
  readonly id: string;
  /** Its session, and its place there. */
  readonly session: string | undefined;
  readonly place: number;
  /** Milliseconds since the epoch at which it may come. */
  readonly due: number;
  /** The sender was told that it is stored. */
  isStored: boolean;
  /** The end of the latest lock; 0 when its holder gives it up. */
  lockedUntil: number;
  /** Which gateway gave it. */
  lockedAt: number;
  isCompleted: boolean;
  /** A client has begun to complete it: that may have been done though nobody was told. */
  isAsked: boolean;
  /** A partition may have delayed its deletion, which then removes it from a later holder. */
  mayBeDeletedLate?: boolean;
  /** A storage fault may have undone its settlement. */
  mayRepeat?: boolean;
  /** A storage fault may have removed it, or it was in flight to a receive-and-delete client that lost its link. */
  mayBeLost?: boolean;
  /** The sender was told that the queue is full. */
  isRefused?: boolean;
  /** An operator was told that it is discarded or moved. */
  isRemoved?: boolean;
  /** Its queue, unless that is one of the two shared queues. */
  queue?: string;
  /** When a successful completion began although it was removed, by the clock of the faults. */
  completedRemovedAt?: number;
  /** How often it has come. */
  deliveries: number;
  /** Its latest delivery, as a violation describes it. */
  latest?: string;
  deferred: NonNullable<ServiceBusReceivedMessage["sequenceNumber"]> | undefined;
  /** Where it lies, once it has come. */
  sequence: string | undefined;
}

/** Messages that are completed and sent at once. */
export interface Transaction {
  /** Each with the number of its deliveries, and its `isAsked`, when it was taken. */
  readonly taken: readonly (readonly [entry: Entry, deliveries: number, wasAsked: boolean])[];
  readonly sent: readonly Entry[];
  outcome: "unknown" | "committed" | "rolled back";
}

export class Ledger {
  readonly violations: string[] = [];
  readonly #entries: Map<string, Entry> = new Map();
  /** The messages of each session, by their places. */
  readonly #sessions: Map<string, Entry[]> = new Map();
  readonly #transactions: Transaction[] = [];
  /** Until when each session is locked, and at which gateway. */
  readonly #held: Map<string, { readonly until: number; readonly gateway: number }> = new Map();
  readonly #begun: number = Date.now();
  /** Whether locks that a gateway gave then, on messages or sessions, have ended with a process that knew them. */
  readonly #isForgotten: (given: number, gateway: number, isSession: boolean) => boolean;
  readonly #hasPartitions: boolean;

  constructor(isForgotten: (given: number, gateway: number, isSession: boolean) => boolean, hasPartitions = false) {
    this.#isForgotten = isForgotten;
    this.#hasPartitions = hasPartitions;
  }

  get size(): number {
    return this.#entries.size;
  }

  get entries(): readonly Entry[] {
    return [...this.#entries.values()];
  }

  /** Those that are stored and have yet to come and be completed. */
  get owed(): readonly Entry[] {
    return this.entries.filter(isOwed);
  }

  /** The store is being damaged. The laws still apply in full to all later messages. */
  storageFailed(mayLoseMessages: boolean): void {
    for (const entry of this.#entries.values()) {
      entry.mayRepeat = true;
      entry.mayBeLost ||= mayLoseMessages;
    }
  }

  /** A message is about to be sent. */
  sending(session?: string, due = 0): Entry {
    const others = session === undefined ? undefined : (this.#sessions.get(session) ?? []);
    const known = { isStored: false, isCompleted: false, isAsked: false, lockedUntil: 0, lockedAt: 0, deliveries: 0 };
    const which = { id: `${this.#entries.size}`, session, place: others?.length ?? 0, due };
    const entry: Entry = { ...which, ...known, deferred: undefined, sequence: undefined };
    this.#entries.set(entry.id, entry);
    if (session !== undefined && others !== undefined) this.#sessions.set(session, [...others, entry]);
    return entry;
  }

  /** A message has come from a gateway: may it? */
  received(message: Received, gateway: number): Entry {
    const { messageId, sequenceNumber, deliveryCount } = message;
    const sent = this.#entries.get(String(messageId));
    if (sent === undefined) throw new Error(`nobody sent ${messageId}`);
    sent.sequence ??= `${sequenceNumber}`;
    const entry = sent.sequence === `${sequenceNumber}` ? sent : this.#again(sent, `${sequenceNumber}`, gateway);
    const now = Date.now();
    const delivery = `sequence ${sequenceNumber}, delivery ${deliveryCount}, gateway ${gateway}, at ${now - this.#begun} ms`;
    const place = entry.session ?? entry.queue;
    const before = entry.latest === undefined ? "" : `; before: ${entry.latest}`;
    const what = `${entry.id}${place === undefined ? "" : ` of ${place}`} (${delivery}${before})`;
    entry.latest = delivery;
    if (entry.isCompleted && !entry.mayRepeat) this.violations.push(`${what} came again after it was completed`);
    if (this.#isLocked(entry.lockedUntil, entry.lockedAt, now) && entry.session === undefined && !entry.mayRepeat) {
      this.violations.push(`${what} came ${entry.lockedUntil - now} ms before its lock ended`);
    }
    if (now < entry.due) this.violations.push(`${what} came ${entry.due - now} ms early`);
    const skipped = this.#sessions
      .get(entry.session ?? "")
      ?.find((other) => isOwed(other) && other.place < entry.place);
    if (skipped !== undefined) this.violations.push(`${what} came before ${skipped.id} of session ${entry.session}`);
    entry.lockedUntil = Number(message.lockedUntilUtc);
    entry.lockedAt = gateway;
    entry.deliveries++;
    return entry;
  }

  /**
   * nats-server publishes a scheduled message, and then deletes its schedule. Killed in between it publishes it once
   * more (docs/users/servicebus.md): that is a message of its own.
   */
  #again(sent: Entry, sequence: string, gateway: number): Entry {
    if (sent.due === 0 || !this.#isForgotten(sent.due, gateway, false)) return sent;
    const id = `${sent.id}/${sequence}`;
    const known = this.#entries.get(id);
    if (known !== undefined) return known;
    const fresh = { isStored: true, isCompleted: false, isAsked: false, lockedUntil: 0, deferred: undefined };
    const entry: Entry = { ...sent, ...fresh, id, sequence };
    this.#entries.set(id, entry);
    return entry;
  }

  /**
   * Whether its client still has a message that has come from a gateway. What was on its way for longer than its lock,
   * or waited in a client library while a process died that knew the lock, may have been given to others.
   */
  isHeld({ lockedUntilUtc }: Received, gateway: number): boolean {
    return this.#isLocked(Number(lockedUntilUtc), gateway, Date.now());
  }

  /**
   * A client has accepted a session at a gateway: may it? It calls the result before it gives the session up, or when
   * it has lost it.
   */
  accepted(session: string, until: Date, gateway: number): () => void {
    const [now, held] = [Date.now(), this.#held.get(session)];
    if (held !== undefined && this.#isLocked(held.until, held.gateway, now, true)) {
      const what = `session ${session} (at ${now - this.#begun} ms, for ${Number(until) - now} ms)`;
      this.violations.push(`${what} was accepted ${held.until - now} ms before its lock ended`);
    }
    const own = { until: Number(until), gateway };
    // Neither the late answer to an earlier holder nor its leaving ends the lock of a later one.
    if (held === undefined || held.until <= own.until) this.#held.set(session, own);
    return () => void (this.#held.get(session) === own && this.#held.delete(session));
  }

  /** A client is about to complete a message outside a transaction. NATS cannot make that deletion conditional. */
  completing(entry: Entry): void {
    entry.mayBeDeletedLate = this.#hasPartitions;
  }

  /** An operator is about to discard or move a message. */
  removing(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw new Error(`nobody sent ${id}`);
    return Object.assign(entry, { isAsked: true });
  }

  /** A client is about to commit: it completes what it has just received, and sends others. */
  committing(taken: readonly Entry[], sent: readonly Entry[]): Transaction {
    const held = taken.map((entry) => [entry, entry.deliveries, entry.isAsked] as const);
    for (const entry of taken) {
      entry.isAsked = true;
      // A rollback gives it up, of which this client may never hear.
      entry.lockedUntil = 0;
    }
    const transaction: Transaction = { taken: held, sent, outcome: "unknown" };
    this.#transactions.push(transaction);
    return transaction;
  }

  /** It was told what became of it. */
  ended(transaction: Transaction, outcome: "committed" | "rolled back"): void {
    transaction.outcome = outcome;
    if (outcome === "rolled back") {
      // They are owed again, so the run waits for them.
      for (const [entry, deliveries, wasAsked] of transaction.taken)
        if (entry.deliveries === deliveries) entry.isAsked = wasAsked;
      return;
    }
    for (const [entry] of transaction.taken) entry.isCompleted = true;
    for (const entry of transaction.sent) entry.isStored = true;
  }

  /** How transactions have ended, by outcome. */
  get transactions(): Readonly<Record<Transaction["outcome"], number>> {
    const counts = { committed: 0, "rolled back": 0, unknown: 0 };
    for (const { outcome } of this.#transactions) counts[outcome]++;
    return counts;
  }

  /** The transactions of which a part was done, after all queues are empty. */
  get torn(): readonly string[] {
    return this.#transactions.flatMap(({ taken: all, sent, outcome }) => {
      if (sent.some(({ mayBeLost }) => mayBeLost)) return [];
      const taken = all.filter(([{ mayRepeat }]) => !mayRepeat);
      const came = sent.filter(({ deliveries }) => deliveries > 0).length;
      const back = taken.filter(([entry, deliveries]) => entry.deliveries > deliveries).length;
      const deleted = taken.filter(([entry, deliveries]) => entry.mayBeDeletedLate && entry.deliveries === deliveries);
      const isWhole = came === sent.length && back === 0;
      const isNothing = came === 0 && back + deleted.length === taken.length;
      if ((isWhole && outcome !== "rolled back") || (isNothing && outcome !== "committed")) return [];
      const text = `${came} of its ${sent.length} messages came, and ${back} of the ${taken.length} that it completed`;
      const ids = [...taken.map(([{ id, latest }]) => `${id} (${latest})`), ...sent.map(({ id }) => id)];
      return [`a transaction (${outcome}): ${text} came again (${ids.join(", ")})`];
    });
  }

  #isLocked(until: number, gateway: number, now: number, isSession = false): boolean {
    return now < until && !this.#isForgotten(until - LOCK, gateway, isSession);
  }
}

function isOwed({ isStored, isCompleted, isAsked, mayBeLost }: Entry): boolean {
  return isStored && !isCompleted && !isAsked && !mayBeLost;
}
