import type { Message } from "@amqp/codec10";
import type { BatchTerms, Connection } from "@amqp/jetstream/internal";
import {
  batchLimitOf,
  Code,
  confirmRefusal,
  conflictOf,
  DEPOSED_LEADER_MS,
  encodeHeaders,
  isBatchTemporary,
  isReplicated,
  JetStreamError,
  readBatchLimit,
  type Stream,
  type StreamWriter,
  toOutgoing,
} from "@amqp/jetstream/internal";
import { atMost, sleep } from "@amqp/util";
import { WRITE_RULES, type WriteKind } from "./write-kinds.ts";

export const EMPTY: Uint8Array = new Uint8Array(0);

/** A message to be stored. */
export interface NewMessage {
  readonly subject: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly payload: Uint8Array;
  /**
   * The stored bytes that leave the stream because of this message: its earlier version, or the message that it
   * settles.
   */
  readonly freedBytes?: number;
  /** See marks.ts. */
  readonly marks?: readonly NewMessage[];
  /** Set on a mark for duplicate detection: the message whose id it records. */
  readonly markOf?: Message;
  /** Shared by all copies of a message that is forwarded. Makes them anew if a target is full: see admission.ts. */
  readonly reroute?: (claimRoom: ClaimRoom) => readonly NewMessage[];
  /** Set on a scheduled message: returns the copies that it would become now. They must fit beside it. */
  readonly dueCopies?: () => readonly NewMessage[];
  /**
   * Receives its sequence. Not called for a duplicate, nor if another gateway or an unanswered attempt has stored it.
   */
  readonly onStored?: (sequence: number) => void;
}

/** Whether the message expects a last sequence on a subject. */
export function isConditional({ headers }: NewMessage): boolean {
  return headers?.["Nats-Expected-Last-Subject-Sequence"] !== undefined;
}

/** Reserves room for forwarded copies in the entity that has this subject; false if they do not fit. */
export type ClaimRoom = (subject: string, copies: readonly NewMessage[]) => boolean;

/** A message's time to live as a header: whole seconds, at least one. */
export function ttlHeader(milliseconds: number): string {
  return `${Math.max(1, Math.ceil(milliseconds / 1_000))}s`;
}

/**
 * The headers of a message that replaces the one at `last` on its subject, or is the first there if `last` is 0. A
 * subject never keeps two versions, because a purge of several messages makes NATS recount every consumer of the
 * stream.
 */
export function replacing(last: number): Readonly<Record<string, string>> {
  return { "Nats-Expected-Last-Subject-Sequence": String(last), ...(last > 0 && { "Nats-Rollup": "sub" }) };
}

/** A message that replaces whichever one its subject has. Without `ttlMs` it does not expire. */
export function toLatest(subject: string, payload: Uint8Array = EMPTY, ttlMs?: number): NewMessage {
  const headers = { "Nats-Rollup": "sub", ...(ttlMs !== undefined && { "Nats-TTL": ttlHeader(ttlMs) }) };
  return { subject, headers, payload };
}

/** A message that only acts by being stored, and then expires. */
export function toTransient(subject: string, headers?: NewMessage["headers"]): NewMessage {
  return { subject, headers: { ...headers, "Nats-TTL": "1s" }, payload: EMPTY };
}

/** When messages may be stored. */
export interface Terms {
  readonly kind: WriteKind;
  /** The deadline, by the monotonic clock. After it, another client may hold the locks that the write relies on. */
  readonly before?: number;
  /** They are discarded if it aborts before they are written. */
  readonly signal?: AbortSignal | undefined;
}

export interface BatchesOptions {
  readonly stream: Stream;
  readonly writer: StreamWriter;
  readonly connection: Connection;
  /** How long NATS may be silent, milliseconds. */
  readonly timeout: number;
  /** False while the server may have been started again, so that others may have what is locked here. */
  knowsLocks(): boolean;
  /** A subject of the stream that nothing reads, for `confirmRefusal`. */
  readonly barrierSubject: string;
  /** Further headers to store with a message. */
  headersFor(subject: string, payload: Uint8Array): NewMessage["headers"];
  /** Resolves to the stream's last sequence if the messages fit behind it: see quota.ts. @throws JetStreamError */
  admit(writes: readonly Write[]): Promise<number>;
}

/** Messages that are stored all or none. */
interface Unit {
  readonly messages: readonly NewMessage[];
  /** The time until which the unit waits for NATS, by the monotonic clock. */
  readonly deadline: number;
  /** See {@link Terms.before}. */
  readonly before: number;
  readonly kind: WriteKind;
  readonly signal: AbortSignal | undefined;
  /** Reads the unit's marks, and resolves to the messages that remain to be stored. */
  readonly withoutDuplicates: (() => Promise<readonly NewMessage[]>) | undefined;
  /**
   * Receives the sequence of the last message, or undefined if a message expects another last sequence on its subject.
   */
  readonly resolve: (last: number | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export type Write = Pick<Unit, "messages" | "before" | "kind">;

/** A message expected another last sequence; `found` is the actual one, or 0 if NATS does not name it. */
interface Conflict {
  readonly found: number;
}

type Barrier = () => Promise<boolean>;

/** Messages of one caller that an atomic batch takes: nats-server's default limit. */
export const MAX_BATCH_MESSAGES = 1_000;
/** Messages of several callers, where the server allows it. More would delay deliveries by as much as it saves. */
const MAX_SHARED_BATCH_MESSAGES = 2_000;
/** A batch of this size takes no more units: the server keeps other messages waiting while it stores one. */
const TARGET_BATCH_BYTES = 4_194_304;
/**
 * After this time a batch no longer holds up the next one: the stream's leader may have died before answering. Shorter
 * than the margin by which JetStream's ack wait exceeds a lock.
 */
const BATCH_STALL_TIMEOUT_MS = 2_500;
/** Milliseconds between two attempts. */
const RETRY_DELAY_MS = 100;

export class Batches {
  #maxSharedMessages: number = MAX_BATCH_MESSAGES;
  readonly #options: BatchesOptions;
  #waiting: Unit[] = [];
  #isStoring: boolean = false;
  #oneLeaderFrom = 0;
  /**
   * How many units may share the next batch. Halved after a refusal, so that one bad unit does not block the others.
   */
  #maxUnits = MAX_BATCH_MESSAGES;
  readonly #cleanUps: readonly (() => void)[];

  constructor(options: BatchesOptions) {
    this.#options = options;
    const elected = (): void => {
      this.#oneLeaderFrom = performance.now() + DEPOSED_LEADER_MS;
    };
    this.#cleanUps = [options.stream.onElected(elected), options.connection.follow({ down: () => this.#down() })];
  }

  /** Whether batches are repeated, which is so only on a replicated stream. */
  get isRepeated(): boolean {
    return isReplicated(this.#options.stream.space.settings);
  }

  /** The most that one caller may append. */
  get maxMessages(): number {
    return Math.min(MAX_BATCH_MESSAGES, this.#maxSharedMessages);
  }

  /** Asks NATS for its limit of a batch. Without an answer, the first batch that is too large shows the limit. */
  async readLimit(subject: string): Promise<void> {
    const { connection, stream } = this.#options;
    const limit = await readBatchLimit(connection, stream, subject, MAX_SHARED_BATCH_MESSAGES);
    this.#maxSharedMessages =
      limit === MAX_SHARED_BATCH_MESSAGES ? limit : Math.min(MAX_BATCH_MESSAGES, limit ?? MAX_BATCH_MESSAGES);
  }

  /** See {@link Store.append}. */
  append(
    messages: readonly NewMessage[],
    { kind, before = Number.POSITIVE_INFINITY, signal }: Terms,
    withoutDuplicates?: Unit["withoutDuplicates"],
  ): Promise<number | undefined> {
    if (messages.length > MAX_BATCH_MESSAGES) throw new RangeError(`a batch of ${messages.length} messages`);
    if (messages.length === 0) throw new RangeError("a batch of no messages");
    return new Promise((resolve, reject) => {
      const { waitsForNats = false } = WRITE_RULES[kind];
      const deadline = waitsForNats || this.isRepeated ? performance.now() + this.#options.timeout : 0;
      const unit = { messages, deadline, before, kind, signal, withoutDuplicates, resolve, reject };
      if (messages.length === 1 && !waitsForNats && !this.#options.stream.mayDrop) {
        void this.#store([unit]);
        return;
      }
      this.#waiting.push(unit);
      this.#start();
    });
  }

  close(): void {
    for (const cleanUp of this.#cleanUps) cleanUp();
    this.#down();
  }

  #down(): void {
    this.#waiting = this.#rejectOverdue(this.#waiting, disconnected());
  }

  #start(): void {
    if (this.#isStoring) return;
    this.#isStoring = true;
    // Lets the client's other messages of this tick join the batch.
    queueMicrotask(() => void this.#storeAll());
  }

  async #storeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const storing = this.#store(this.#next());
      // A batch that may need admission or a repeat is awaited in full. Otherwise the next batch could be stored before
      // it.
      await (this.#options.stream.mayDrop || this.isRepeated ? storing : atMost(BATCH_STALL_TIMEOUT_MS, storing));
    }
    this.#isStoring = false;
  }

  #next(): readonly Unit[] {
    let units = 0;
    let count = 0;
    let octets = 0;
    // NATS refuses a batch that has the same mark twice.
    const marked = new Set<string>();
    for (const { messages } of this.#waiting) {
      if (
        messages.some(({ subject }) => marked.has(subject)) ||
        units === this.#maxUnits ||
        octets >= TARGET_BATCH_BYTES ||
        (units > 0 && count + messages.length > this.#maxSharedMessages)
      )
        break;
      units++;
      count += messages.length;
      for (const { payload, marks } of messages) {
        octets += payload.length;
        if (marks !== undefined) for (const { subject } of marks) marked.add(subject);
      }
    }
    return this.#waiting.splice(0, units);
  }

  /** Stores the units in one batch, or puts them back at the head of the queue. Never rejects. */
  async #store(all: readonly Unit[]): Promise<void> {
    const units = rejectUnwanted(all);
    if (units.length === 0) return;
    let again = units;
    try {
      if (!this.#options.knowsLocks() && units.some(({ deadline }) => deadline === 0)) throw disconnected();
      const answer = await this.#write(units, this.#options.stream.requests.isClustered ? this.#barrier : undefined);
      let last = typeof answer === "number" ? answer : undefined;
      const remaining = last === undefined ? await dropDuplicates(units) : undefined;
      if (remaining !== undefined) again = remaining;
      else if (last !== undefined || units.length === 1) {
        this.#maxUnits = Math.min(MAX_BATCH_MESSAGES, Math.max(this.#maxUnits, 2 * units.length));
        for (const { messages, resolve } of [...units].reverse()) {
          resolve(last);
          if (last !== undefined) last -= messages.length;
        }
        return;
      } else this.#maxUnits = units.length >> 1;
    } catch (error) {
      const { code, timeout, message } = error as JetStreamError;
      if (!timeout && isBatchTemporary(code, message)) {
        again = this.#rejectOverdue(units, error);
        await sleep(RETRY_DELAY_MS);
      } else if (timeout || units.length === 1) {
        for (const { reject } of units) reject(error);
        return;
      } else this.#maxUnits = units.length >> 1;
    }
    this.#waiting.unshift(...again);
    this.#start();
  }

  /** Rejects the units that may not wait for NATS any longer, and returns the others. */
  #rejectOverdue(units: readonly Unit[], error: unknown): Unit[] {
    const now = this.#options.connection.client.isClosed() ? Number.POSITIVE_INFINITY : performance.now();
    for (const { deadline, reject } of units) if (deadline <= now) reject(error);
    return units.filter(({ deadline }) => deadline > now);
  }

  #write(units: readonly Write[], barrier: Barrier | undefined): Promise<number | Conflict> {
    if (this.#options.stream.mayDrop) return this.#commitAdmitted(units, barrier);
    const messages = units.flatMap((unit) => unit.messages);
    return this.#commit(units, messages, barrier && confirmRefusal(barrier));
  }

  readonly #barrier: Barrier = async () => {
    const message = toTransient(this.#options.barrierSubject);
    const write: Write = { messages: [message], before: Number.POSITIVE_INFINITY, kind: "record" };
    return typeof (await this.#write([write], undefined)) === "number";
  };

  /** Commits only onto the state of the stream that had room, and tries again if another write came in between. */
  async #commitAdmitted(units: readonly Write[], barrier: Barrier | undefined): Promise<number | Conflict> {
    const messages = units.flatMap((unit) => unit.messages);
    const [first, ...others] = messages as [NewMessage, ...NewMessage[]];
    const { serverId } = this.#options.connection;
    const end = performance.now() + this.#options.timeout;
    while (performance.now() < end) {
      const sequence = await this.#options.admit(units);
      if (units.some(({ before }) => before <= performance.now())) throw late();
      if (serverId !== this.#options.connection.serverId) throw disconnected();
      // Barriers would multiply the conflicts between gateways, so they follow these only after an election.
      const trustedAbove = performance.now() > this.#oneLeaderFrom ? sequence : undefined;
      const headers = { ...first.headers, "Nats-Expected-Last-Sequence": String(sequence) };
      const answer = await this.#commit(
        units,
        [{ ...first, headers }, ...others],
        barrier && confirmRefusal(barrier, trustedAbove),
      );
      // NATS has one error for a wrong sequence of the stream and of a subject. Only the stream's can be above the
      // expected one.
      if (typeof answer === "number" || answer.found <= sequence) return answer;
    }
    throw new JetStreamError("other gateways kept writing to the limited stream", { code: 0, timeout: false });
  }

  /** A barrier, which has no `choose`, must directly follow its batch and is not repeated. @throws JetStreamError */
  async #commit(
    units: readonly Write[],
    messages: readonly NewMessage[],
    choose: BatchTerms["choose"],
  ): Promise<number | Conflict> {
    if (!this.#options.connection.isUp) throw disconnected();
    const { outcome, sequence, error, subject } = await this.#options.writer.write(
      messages.map(({ subject, headers, payload }) =>
        toOutgoing(subject, encodeHeaders({ ...headers, ...this.#options.headersFor(subject, payload) }), [payload]),
      ),
      {
        choose,
        isOnce: choose === undefined || !this.isRepeated,
        before: Math.min(...units.map(({ before }) => before)),
        needsSequence: true,
        mayConflict: true,
      },
    );
    if (sequence !== undefined) return sequence;
    const { code = 0, description = "no answer in time" } = error ?? {};
    if (outcome === "unknown") throw new JetStreamError(description, { code, timeout: true });
    if (outcome === "denied")
      throw new JetStreamError(`${subject}: no permission`, { code: Code.forbidden, timeout: false });
    if (error === undefined) throw disconnected();
    const found = conflictOf(error);
    if (found !== undefined) return { found };
    this.#maxSharedMessages = Math.min(this.#maxSharedMessages, batchLimitOf(description));
    throw new JetStreamError(description, { code, timeout: false });
  }
}

/** Rejects the units whose locks have ended or whose clients have gone, and returns the others. */
function rejectUnwanted(all: readonly Unit[]): Unit[] {
  const now = performance.now();
  const units: Unit[] = [];
  for (const unit of all) {
    if (unit.before <= now) unit.reject(late());
    else if (unit.signal?.aborted === true) unit.reject(unit.signal.reason);
    else units.push(unit);
  }
  return units;
}

/**
 * Answers the units that have only duplicates, and resolves to the rest in their order. Undefined if there is no
 * duplicate.
 */
async function dropDuplicates(units: readonly Unit[]): Promise<Unit[] | undefined> {
  const revised = await Promise.all(
    units.map(async (unit) => ({ ...unit, messages: (await unit.withoutDuplicates?.()) ?? unit.messages })),
  );
  if (revised.every(({ messages }, at) => messages.length === units[at]?.messages.length)) return undefined;
  for (const { messages, resolve } of revised) if (messages.length === 0) resolve(0);
  return revised.filter(({ messages }) => messages.length > 0);
}

function late(): JetStreamError {
  return new JetStreamError("a lock ended before anything was stored", { code: 0, timeout: false });
}

function disconnected(): JetStreamError {
  return new JetStreamError("NATS is disconnected", { code: Code.noResponders, timeout: false });
}
