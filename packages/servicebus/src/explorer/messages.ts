// Browses and moves the messages of one Service Bus entity or dead-letter queue, straight from the stream and without
// locks. The copies are stored atomically with the originals' `moved` records, and the originals are deleted
// afterwards. After a kill in between, the next move deletes them without another copy.
import { lookup, type Message, textOf } from "@amqp/codec10";
import { MIN_LOOP_RETURNS } from "@amqp/core/ports";
import type { StoredMessage } from "@amqp/jetstream";
import {
  type BrowsedMessage,
  checkLoopingMove,
  ExplorerError,
  editing,
  isSelected,
  type MessageSelection,
  type MoveOptions,
  type MoveProgress,
  MoveTally,
  type MoveTarget,
  type QueueExplorer,
} from "@amqp/protocols/shared";
import { MessageState } from "../annotations.ts";
import { inNamespace, namespaceOf, pathOf } from "../descriptions/addresses.ts";
import { allows, disabled, type Entities, missing, type Node } from "../entities/entities.ts";
import { fromDeadLetter, readMessage, wasScheduled, withProperties, withState } from "../message.ts";
import { type NewMessage, ttlHeader } from "../nats/batches.ts";
import { QuotaError } from "../nats/quota.ts";
import { noteRemoval } from "../nats/removal-notice.ts";
import type { Store } from "../nats/store.ts";
import type { Queue } from "../queue/queue.ts";
import { type MessageRecord, MOVED_RECORD_TTL_MS } from "../queue/records.ts";
import { toRest } from "../rest/message.ts";
import { applyEdit } from "./edit.ts";

const CHANGED = "a receiver or another move has changed them meanwhile";
const LOCKED = "a receiver has locked them or their session";
const NOT_SCHEDULED = "they have become due or were cancelled meanwhile";
const BATCH_MESSAGES = 200;
/** A batch is stored within this time after it was read, or never. */
const BATCH_TIMEOUT_MS = 20_000;
/** Each return of a looping message changes its record, which fails a concurrent move. */
const MAX_LOOPING_ATTEMPTS = 200;
const MAX_LOOPING_CANDIDATES = 1_000;

interface Entry {
  readonly stored: StoredMessage;
  readonly record: MessageRecord | undefined;
}

/** The copies of a selected message, the cause why it cannot be moved, or undefined if it is not selected. */
type Planner = (entry: Entry) => readonly NewMessage[] | string | undefined;

export class EntityExplorer implements QueueExplorer {
  readonly #entities: Entities;
  readonly #store: Store;
  readonly #path: string;
  readonly #node: Node;

  /** @param path in lower case, with its namespace */
  constructor(entities: Entities, store: Store, path: string, node: Node) {
    this.#entities = entities;
    this.#store = store;
    this.#path = path;
    this.#node = node;
  }

  async *scan(selection: MessageSelection = {}): AsyncIterable<BrowsedMessage> {
    if (selection.looping === true) {
      for await (const entry of this.#looping(selection.sequences))
        yield { ...this.#toBrowsed(entry, messageOf(entry)), returns: entry.record?.deliveries ?? 0 };
      return;
    }
    for await (const batch of this.#batches(firstOf(selection)))
      for (const entry of batch) if (entry.record?.state !== "moved") yield this.#toBrowsed(entry, messageOf(entry));
  }

  async move(selection: MessageSelection, target: MoveTarget, options: MoveOptions = {}): Promise<MoveProgress> {
    checkLoopingMove(selection);
    const { queue } = this.#node;
    if (queue === undefined && target.kind !== "discard")
      throw new ExplorerError(
        "invalid",
        "a topic holds only scheduled messages, which cannot be moved: name a subscription",
      );
    if (target.kind === "exchange")
      throw new ExplorerError("invalid", "a Service Bus message can move only to a queue, topic or subscription");
    if (target.kind === "queue" && (await this.#entities.read(this.#resolve(target.name))) === undefined)
      throw new ExplorerError("not-found", missing(target.name));
    const tally = new MoveTally(selection, options);
    const plan: Planner = (entry) => {
      if (entry.record?.state === "moved") return undefined;
      tally.see(entry.stored.sequence);
      const message = messageOf(entry);
      const browsed = this.#toBrowsed(entry, message);
      if (!isSelected(browsed, selection)) return undefined;
      const { edit } = options;
      const edited = edit ? editing(() => applyEdit(message, browsed.properties, edit)) : message;
      return this.#copiesOf(edited, browsed, target);
    };
    if (selection.looping === true)
      return queue === undefined ? tally.finish() : await this.#moveLooping(queue, selection, plan, tally);
    // A message that a receiver is working on would be processed twice.
    const sparesLocked = target.kind !== "discard";
    const first = firstOf(selection);
    const last = await this.#count(plan, first, selection.count ?? selection.sequences?.size, tally);
    tally.phase = "moving";
    tally.passed = 0;
    try {
      for await (const batch of this.#batches(first, last)) {
        await this.#store.catchUp();
        if (!tally.proceed()) break;
        if (queue === undefined) await this.#cancel(batch.filter(plan), tally);
        else await this.#transfer(queue, batch, plan, tally, { sparesLocked });
      }
    } catch (error) {
      throw tally.failure(error);
    }
    return tally.finish();
  }

  /**
   * Yields the messages that are in a redelivery loop. Only a message with a record can have failed, so the backlog is
   * not read.
   */
  async *#looping(only: Iterable<number> | undefined): AsyncIterable<Entry> {
    const { queue } = this.#node;
    if (queue?.deadLetters === undefined) return;
    const deferred = only === undefined ? await queue.records.deferred() : undefined;
    const sequences = [...(only ?? (await queue.records.list()))].filter(
      (each) => each > 0 && deferred?.has(each) !== true,
    );
    for (const sequence of sequences.sort((a, b) => a - b).slice(0, MAX_LOOPING_CANDIDATES)) {
      const [record, stored] = await Promise.all([queue.records.read(sequence), this.#store.get({ seq: sequence })]);
      if (stored !== undefined && record?.state === "active" && (record.deliveries ?? 0) >= MIN_LOOP_RETURNS)
        yield { stored, record };
    }
  }

  async #moveLooping(
    queue: Queue,
    { sequences = new Set(), count }: MessageSelection,
    plan: Planner,
    tally: MoveTally,
  ): Promise<MoveProgress> {
    const attempt = async (sequence: number): Promise<boolean> => {
      for await (const entry of this.#looping([sequence])) {
        const copies = plan(entry);
        if (typeof copies === "string") tally.skip(copies);
        if (typeof copies === "object")
          return await this.#commit(queue, [{ ...entry, copies }], performance.now() + BATCH_TIMEOUT_MS, tally);
      }
      return true;
    };
    tally.phase = "moving";
    try {
      await this.#store.catchUp();
      for (const sequence of sequences) {
        if (tally.moved === count || !tally.proceed()) break;
        let attempts = 0;
        while (attempts < MAX_LOOPING_ATTEMPTS && !(await attempt(sequence))) attempts++;
        if (attempts === MAX_LOOPING_ATTEMPTS) tally.skip(CHANGED);
        tally.total = tally.moved;
      }
    } catch (error) {
      throw tally.failure(error);
    }
    return tally.finish();
  }

  /** A topic has only scheduled messages. */
  async *#batches(first: number, last: number = Number.POSITIVE_INFINITY): AsyncIterable<readonly Entry[]> {
    const { queue, target } = this.#node;
    const recorded = await queue?.records.list();
    let next = first;
    while (next <= last) {
      const read = await this.#store.browse(queue?.all ?? `${target?.scheduled}.*`, next, BATCH_MESSAGES);
      const end = read.at(-1);
      if (end === undefined) return;
      next = end.sequence + 1;
      const withRecord = async (stored: StoredMessage): Promise<Entry> => ({
        stored,
        record: recorded?.has(stored.sequence) === true ? await queue?.records.read(stored.sequence) : undefined,
      });
      yield await Promise.all(read.filter(({ sequence }) => sequence <= last).map(withRecord));
    }
  }

  /** Counts the selected messages, and resolves to the sequence at which the move ends. */
  async #count(plan: Planner, first: number, most: number | undefined, tally: MoveTally): Promise<number> {
    let last = 0;
    for await (const batch of this.#batches(first, (await this.#store.state()).lastSequence)) {
      if (!tally.proceed()) break;
      for (const entry of batch) {
        const copies = plan(entry);
        if (typeof copies === "string") tally.skip(copies);
        if (copies === undefined) tally.passed++;
        if (typeof copies === "object" || entry.record?.state === "moved") last = entry.stored.sequence;
        if (typeof copies === "object" && ++tally.total === most) return last;
      }
    }
    return last;
  }

  async #transfer(
    queue: Queue,
    batch: readonly Entry[],
    plan: Planner,
    tally: MoveTally,
    { sparesLocked }: { readonly sparesLocked: boolean },
  ): Promise<void> {
    const before = performance.now() + BATCH_TIMEOUT_MS;
    const selected = batch.flatMap((entry) => {
      const copies = plan(entry);
      return typeof copies === "object" ? { ...entry, copies } : [];
    });
    const locked = sparesLocked ? await this.#lockedAmong(queue, selected) : undefined;
    const steps = selected.filter(({ stored }) => locked?.has(stored.sequence) !== true);
    for (let left = selected.length - steps.length; left > 0; left--) tally.skipCounted(LOCKED);
    tally.passed += batch.length - selected.length;
    const store = async (part: typeof steps): Promise<void> => {
      if (part.length === 0 || (await this.#commit(queue, part, before, tally))) return;
      if (part.length > 1) {
        await store(part.slice(0, part.length >> 1));
        await store(part.slice(part.length >> 1));
      } else tally.skipCounted(CHANGED);
    };
    await this.#delete(
      queue,
      batch.filter(({ record }) => record?.state === "moved"),
    );
    await store(steps);
  }

  /** If another gateway serves a session's receiver, all messages of that session count as locked. */
  async #lockedAmong(queue: Queue, entries: readonly Entry[]): Promise<ReadonlySet<number>> {
    const { sessions } = this.#node;
    const messages = entries.map(({ stored }) => stored);
    if (sessions === undefined) return await queue.lockedAmong(messages.map(({ sequence }) => sequence));
    return new Set(messages.filter(await sessions.mayBeHeld()).map(({ sequence }) => sequence));
  }

  /** Deletes scheduled messages of a topic. One that is gone has become due, or was cancelled by its sender. */
  async #cancel(entries: readonly Entry[], tally: MoveTally): Promise<void> {
    const cancel = async ({ stored }: Entry): Promise<void> => {
      if ((await this.#store.remove(stored.sequence)).count === 0) return tally.skipCounted(NOT_SCHEDULED);
      tally.moved++;
      this.#store.discarded(stored.subject, { reason: "removed", message: readMessage(stored.payload) });
    };
    await Promise.all(entries.map(cancel));
  }

  /**
   * Stores the steps of a move atomically. False if they do not fit into one batch or into the storage together, or a
   * record has changed.
   */
  async #commit(
    queue: Queue,
    steps: readonly (Entry & { readonly copies: readonly NewMessage[] })[],
    before: number,
    tally: MoveTally,
  ): Promise<boolean> {
    const messages = steps.flatMap(({ stored, record, copies }) => [
      queue.records.toMoved(stored.sequence, record, { stored }),
      ...copies,
    ]);
    if (messages.length > this.#store.maxBatchMessages) return false;
    try {
      if ((await this.#store.append(messages, { kind: "move", before })) === undefined) return false;
    } catch (error) {
      if (error instanceof QuotaError && steps.length > 1) return false;
      throw error;
    }
    tally.moved += steps.length;
    for (const { stored, copies } of steps)
      if (copies.length === 0)
        this.#store.discarded(queue.active, { reason: "removed", message: readMessage(stored.payload) });
    await this.#delete(queue, steps);
    return true;
  }

  /** Deletes moved messages, and lets their records expire. */
  async #delete(queue: Queue, entries: readonly Entry[]): Promise<void> {
    await Promise.all(entries.map(({ stored }) => this.#store.remove(stored.sequence)));
    if (entries.length > 0) await noteRemoval(this.#store);
    const headers = { "Nats-Rollup": "sub", "Nats-TTL": ttlHeader(MOVED_RECORD_TTL_MS) };
    const expiring = entries.map(({ stored }) => ({ ...queue.records.toMoved(stored.sequence, undefined), headers }));
    while (expiring.length > 0)
      await this.#store.append(expiring.splice(0, this.#store.maxBatchMessages), { kind: "record" });
    for (const { stored } of entries) queue.records.forget(stored.sequence);
  }

  #copiesOf(original: Message, { state, death }: BrowsedMessage, target: MoveTarget): readonly NewMessage[] | string {
    if (target.kind === "discard") return [];
    if (state === "scheduled") return "scheduled messages cannot be moved";
    const name = target.kind === "queue" ? target.name : death?.origin;
    if (name === undefined) return "only dead letters have an entity to go back to";
    // A sender can set the annotation that names the origin, which therefore never leads into another namespace.
    const node = target.kind !== "queue" && name.includes(":") ? undefined : this.#entities.find(this.#resolve(name));
    if (node === undefined) return `there is no entity '${name}'`;
    // A subscription gets its copy directly, so that the other subscriptions of its topic see no duplicate.
    const into = node.target ?? (node.subscription === undefined ? undefined : (node.sessions ?? node.queue));
    if (into === undefined) return "a dead-letter queue cannot be a target";
    const { status } = node.settings.options;
    if (!allows(status, "Send")) return disabled(name, status);
    const revived = death === undefined ? original : fromDeadLetter(original);
    const message = wasScheduled(revived) ? withState(revived, MessageState.ACTIVE) : revived;
    if (message.octets.length > into.maxMessageSize) return `they are too large for '${name}'`;
    const refusal = into.refuses(message);
    if (refusal !== undefined) return refusal;
    // Without marks, because duplicate detection would drop a message whose id the entity has seen.
    const copies = into.copies(message).map(({ marks: _, ...copy }) => copy);
    if (copies.length >= this.#store.maxBatchMessages) return `'${name}' makes more copies than one batch can store`;
    return copies.length > 0 ? copies : `no subscription of '${name}' takes them`;
  }

  /** A name without a namespace is in that of the source. */
  #resolve(name: string): string {
    return name.includes(":") ? pathOf(name) : inNamespace(namespaceOf(this.#path), pathOf(name));
  }

  #toBrowsed({ stored, record }: Entry, message: Message): BrowsedMessage {
    const { queue } = this.#node;
    const { body, contentType, brokerProperties: system, userProperties } = toRest(message, { isLocked: false });
    const isScheduled = queue === undefined || stored.subject.startsWith(queue.scheduled);
    const isInDeadLetterQueue = queue !== undefined && queue.deadLetters === undefined;
    const source = textOf(lookup(message.messageAnnotations, "x-opt-deadletter-source"));
    // A dead letter that was too large for a reason has no source either.
    const origin = source ?? (isInDeadLetterQueue ? queue.name.replace(/\/\$.*$/s, "") : undefined);
    const headers = [...userProperties].map(([name, value]) => [name, toJson(value)]);
    const properties = {
      message_id: system.MessageId,
      correlation_id: system.CorrelationId,
      session_id: system.SessionId,
      subject: system.Label,
      to: system.To,
      reply_to: system.ReplyTo,
      reply_to_session_id: system.ReplyToSessionId,
      partition_key: system.PartitionKey,
      content_type: contentType,
      time_to_live: message.header?.ttl === undefined ? undefined : system.TimeToLive,
      scheduled_enqueue_time: system.ScheduledEnqueueTimeUtc,
      delivery_count: queue?.deliveriesOf(message, record),
      headers: headers.length === 0 ? undefined : Object.fromEntries(headers),
    };
    return {
      sequence: stored.sequence,
      time: stored.time,
      state: isScheduled ? "scheduled" : record?.state === "deferred" ? "deferred" : "active",
      properties: Object.fromEntries(Object.entries(properties).filter(([, value]) => value !== undefined)),
      body,
      death:
        origin === undefined ? undefined : { reason: String(userProperties.get("DeadLetterReason") ?? ""), origin },
    };
  }
}

/** The sequence at which a read for the selection starts. */
function firstOf({ sequences }: MessageSelection): number {
  return [...(sequences ?? [])].sort((a, b) => a - b).find((sequence) => sequence > 0) ?? 1;
}

function messageOf({ stored, record }: Entry): Message {
  return withProperties(readMessage(stored.payload), record?.changed ?? []);
}

function toJson(value: unknown): unknown {
  if (value instanceof Date) return value.toJSON();
  if (typeof value !== "bigint") return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}
