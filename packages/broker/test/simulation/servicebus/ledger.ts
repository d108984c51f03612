// What the clients have sent and were promised, and the laws on it. All times are virtual milliseconds.
import { note, violate } from "../site.ts";
import { time } from "../time.ts";
import type { ModelStream } from "./nats/stream.ts";

/** A waiting receiver gets a message that no lock hides within this time. */
const DELIVERY_MS = 30_000;
/** A lock's end is rounded, and its answer takes time. */
const TOLERANCE_MS = 100;

/** A client's lock on a message or a session. */
export interface Lock {
  readonly name: string;
  readonly holder: string;
  until: number;
  /** False once the client has given it up, or the manual allows its loss. */
  isPromised: boolean;
  /** Whether it may have passed to another client, before its holder could learn of that. */
  mayPass?: () => boolean;
  /** Whether the connection that has used it last has ended. */
  isLeft?: () => boolean;
}

/** A message in one queue or subscription. */
export interface Entry {
  readonly entity: string;
  readonly id: string;
  session?: string | undefined;
  /** It is scheduled or locked until then. */
  hiddenUntil: number;
  isAccepted?: boolean;
  /** `unknown`: the client has asked for it, and has no answer. */
  completion?: "unknown" | "confirmed" | undefined;
  /** A completion has timed out, and may still take effect under a later lock. */
  mayCompleteLate?: boolean;
  /** A transaction that completes it and sends its result is confirmed. */
  isCommitted?: boolean;
}

export class Ledger {
  readonly #entries = new Map<string, Entry>();
  readonly #locks: Lock[] = [];
  readonly #stream: ModelStream;
  /** The number of each session's latest confirmed state. */
  readonly #states = new Map<string, number>();
  /** No lock of a message that ends before this time is promised, because NATS has restarted since its start. */
  #voidedUntil = 0;

  constructor(stream: ModelStream) {
    this.#stream = stream;
  }

  sending(entry: Entry): Entry {
    this.#entries.set(`${entry.entity} ${entry.id}`, entry);
    return entry;
  }

  /** A paused gateway may deliver a message whose lock has expired, which promises nothing. */
  received(entity: string, id: string, lock: Lock): Entry {
    const entry = this.#entries.get(`${entity} ${id}`) as Entry;
    note(`${lock.holder} receives ${entity} ${id}`);
    entry.isAccepted = true;
    if (!isValid(lock)) return entry;
    if (entry.completion === "confirmed") violate(`a completed message stays gone: ${entity} ${id}`);
    if (this.#resultsOf(entry) > 0) violate(`a transaction is atomic: ${id} is delivered beside its result`);
    if (entry.session !== undefined) this.#checkOrder(entry);
    return entry;
  }

  locked(name: string, holder: string, until: number): Lock {
    const lock = { name, holder, until, isPromised: until > this.#voidedUntil || !this.#entries.has(name) };
    this.#locks.push(lock);
    this.renewed(lock, until);
    return lock;
  }

  renewed(lock: Lock, until: number) {
    lock.until = until;
    note(`${lock.holder} holds ${lock.name} until ${until / 1_000}`);
    const entry = this.#entries.get(lock.name);
    if (entry !== undefined) entry.hiddenUntil = Math.max(entry.hiddenUntil, until);
    const other = this.#locks.find(
      (each) => each !== lock && each.name === lock.name && isValid(each) && !each.mayPass?.(),
    );
    if (other !== undefined && isValid(lock))
      violate(`a lock has one holder: ${other.holder} and ${lock.holder} hold ${lock.name}`);
  }

  /** The gateway has answered that the lock is lost. */
  lost(lock: Lock) {
    const entry = this.#entries.get(lock.name);
    if (entry?.mayCompleteLate && this.#subjectOf(entry) === undefined) return;
    if (isValid(lock)) violate(`a lock lasts as promised: ${lock.holder} has lost ${lock.name}`);
  }

  /** The last gateway returns the messages of the connections that had ended before its stop. */
  lastGatewayStops() {
    for (const lock of this.#locks) if (lock.isLeft?.()) lock.isPromised = false;
  }

  /** The locks of messages end with a single NATS server, including those that are still on their way to clients. */
  natsRestarted(lockMs: number) {
    for (const lock of this.#locks) if (this.#entries.has(lock.name)) lock.isPromised = false;
    this.#voidedUntil = time.now + lockMs + TOLERANCE_MS;
  }

  /** Whether an accepted message of the entity has not been completed. */
  hasUnreceived(entity: string): boolean {
    return [...this.#entries.values()].some((each) => each.entity === entity && each.isAccepted && !each.completion);
  }

  /** A receive-and-delete client has got the message. */
  deleted(entity: string, id: string) {
    const entry = this.#entries.get(`${entity} ${id}`) as Entry;
    if (entry.completion === "confirmed") violate(`a completed message stays gone: ${entity} ${id}`);
    entry.completion = "confirmed";
  }

  stateStored(session: string, number: number) {
    this.#states.set(session, Math.max(number, this.#states.get(session) ?? 0));
  }

  /** Checks a read of a session's state, whose number is 0 if there is none. */
  async checkState(session: string, read: () => Promise<number>) {
    const confirmed = this.#states.get(session) ?? 0;
    const found = await read();
    if (found < confirmed) violate(`a session keeps its state: ${session} has ${found} after ${confirmed}`);
  }

  /**
   * Checks the messages that are still to be received, and returns whether there are any.
   * @param unseenLocksEnd when the locks end that the gateways took during the faults, but could not pass on
   */
  checkRemaining(faultsEnd: number, unseenLocksEnd: number): boolean {
    let hasRemaining = false;
    for (const [name, entry] of this.#entries) {
      const results = this.#resultsOf(entry);
      if (results > 1 || (results === 0 && entry.isCommitted))
        violate(`a transaction is atomic: ${name} has ${results} results`);
      if (!entry.isAccepted || entry.completion === "confirmed") continue;
      const subject = this.#subjectOf(entry);
      if (subject === undefined && entry.completion === undefined) violate(`nothing accepted is lost: ${name}`);
      if (subject === undefined || subject.includes("$dlq")) continue;
      hasRemaining = true;
      if (time.now > Math.max(faultsEnd + DELIVERY_MS, entry.hiddenUntil + DELIVERY_MS, unseenLocksEnd))
        violate(`a waiting receiver gets every message: ${name} is still on ${subject}`);
    }
    return hasRemaining;
  }

  /** Finds the message in its entity, among the dead letters, or at its topic. */
  #subjectOf({ entity, id }: Entry): string | undefined {
    const [top, , subscription] = entity.split("/");
    const own = subscription === undefined ? top : `${top}$${subscription}`;
    const stored = [own, top, `${own}$dlq`].flatMap((token) => this.#stream.on(`amqp-sb.${token}.m.>`));
    return stored.find(({ data }) => data.includes(id))?.subject;
  }

  #resultsOf({ entity, id }: Entry): number {
    return entity === "jobs"
      ? this.#stream.on("amqp-sb.results.m.>").filter(({ data }) => data.includes(id)).length
      : 0;
  }

  #checkOrder(entry: Entry) {
    for (const earlier of this.#entries.values()) {
      if (earlier === entry) return;
      if (earlier.session === entry.session && earlier.isAccepted && earlier.completion === undefined)
        violate(`a session keeps its order: ${entry.id} overtakes ${earlier.id}`);
    }
  }
}

export function isValid({ isPromised, until }: Lock): boolean {
  return isPromised && until > time.now + TOLERANCE_MS;
}
