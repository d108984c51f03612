/**
 * The port for browsing and moving the messages of a queue, and what its AMQP and Service Bus implementations share.
 */
import { hasText } from "./body-search.ts";
import type { MessageEdit } from "./edit.ts";
import type { JsonObject } from "./json.ts";

/** Why a message was last dead-lettered, and from which queue or entity. */
export interface DeathSummary {
  readonly reason: string;
  readonly origin: string;
}

/** A message that stays in its queue while it is read. */
export interface BrowsedMessage {
  /** Identifies it in a {@link MessageSelection}. */
  readonly sequence: number;
  /** When it was stored, in milliseconds since the epoch. */
  readonly time: number;
  /**
   * The properties, under the names of RabbitMQ's HTTP API. Application properties of Service Bus are the `headers`.
   */
  readonly properties: JsonObject;
  readonly body: Uint8Array;
  readonly death: DeathSummary | undefined;
  /** Absent for Service Bus. */
  readonly exchange?: string;
  readonly routingKey?: string;
  readonly redelivered?: boolean;
  /** How often consumers have returned the message. Set only in a selection of looping messages. */
  readonly returns?: number;
  /** The headers as an encoded field table, if they have types that JSON lacks. */
  readonly encodeTypedHeaders?: () => Uint8Array | undefined;
  /** The message's state, which only Service Bus has. */
  readonly state?: "active" | "scheduled" | "deferred";
}

/** The messages that match all given fields. An empty selection matches every message. */
export interface MessageSelection {
  readonly sequences?: ReadonlySet<number> | undefined;
  /** The messages that consumers keep returning, including those that a consumer holds now. */
  readonly looping?: boolean | undefined;
  readonly reason?: string | undefined;
  readonly origin?: string | undefined;
  readonly messageId?: string | undefined;
  readonly correlationId?: string | undefined;
  /** `name` for any value, or `name=value`. A value that is no string is compared as JSON. */
  readonly header?: string | undefined;
  /** The body contains this text: in UTF-8, decoded, or as indented JSON. */
  readonly text?: string | undefined;
  /** The state to select, which only Service Bus has. */
  readonly state?: string | undefined;
  readonly session?: string | undefined;
  /** At most this many, the oldest first. */
  readonly count?: number | undefined;
}

/** Where messages go. `back` is the queue or entity that dead-lettered each one. */
export type MoveTarget =
  | { readonly kind: "back" | "discard" }
  | { readonly kind: "queue"; readonly name: string }
  | { readonly kind: "exchange"; readonly name: string; readonly routingKey?: string | undefined };

/** The state of a move. */
export interface MoveProgress {
  /** The selected messages are counted before any is moved. */
  readonly phase: "counting" | "moving" | "done";
  readonly total: number;
  readonly moved: number;
  /** While a phase runs: the unselected messages that it has read to reach the selected ones, if any. */
  readonly passed?: number;
  /** Selected messages that stay in the queue, by cause. They are not part of `total`. */
  readonly skipped: readonly { readonly cause: string; readonly count: number }[];
  /** In the result: the named sequences that the move has not found in the queue, if any. */
  readonly missing?: readonly number[];
}

/** Follows a move, and stops it between two batches. */
export interface MoveOptions {
  readonly onProgress?: ((progress: MoveProgress) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Changes the copy of each message. */
  readonly edit?: MessageEdit | undefined;
}

/** Reads and moves the messages of one queue. Methods reject with an {@link ExplorerError}. */
export interface QueueExplorer {
  /** The messages in delivery order, read in batches. Those that cannot match the selection may be left out. */
  scan(selection?: MessageSelection & { readonly withExpired?: boolean }): AsyncIterable<BrowsedMessage>;
  /**
   * Moves the selected messages that are in the queue at the start. A message is removed only after its copy is stored.
   */
  move(selection: MessageSelection, target: MoveTarget, options?: MoveOptions): Promise<MoveProgress>;
}

/** A request that cannot be served. The message names the cause. */
export class ExplorerError extends Error {
  override readonly name: string = "ExplorerError";
  readonly failure: "not-found" | "invalid" | "forbidden" | "unavailable";

  constructor(failure: ExplorerError["failure"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.failure = failure;
  }
}

/** Whether the message matches the selection. Ignores {@link MessageSelection.count}. */
export function isSelected(message: BrowsedMessage, selection: MessageSelection): boolean {
  const { sequences, reason, origin, state, session, messageId, correlationId, header, text } = selection;
  return (
    (sequences === undefined || sequences.has(message.sequence)) &&
    (reason === undefined || reason === message.death?.reason) &&
    (origin === undefined || origin === message.death?.origin) &&
    (state === undefined || state === message.state) &&
    (session === undefined || isSameSession(session, message.properties.session_id)) &&
    (messageId === undefined || messageId === message.properties.message_id) &&
    (correlationId === undefined || correlationId === message.properties.correlation_id) &&
    (header === undefined || hasHeader(message, header)) &&
    (text === undefined || hasText(message.body, text))
  );
}

/** Service Bus ignores the case of session ids. */
function isSameSession(wanted: string, id: unknown): boolean {
  return typeof id === "string" && id.toLowerCase() === wanted.toLowerCase();
}

/** A crashing consumer returns all of its prefetched messages, so the operator has to name the faulty ones. */
export function checkLoopingMove({ looping, sequences }: MessageSelection): void {
  if (looping === true && sequences === undefined)
    throw new ExplorerError("invalid", "name the looping messages by their sequence numbers, which peek shows");
}

/** Both a name and a value may contain `=`. */
function hasHeader({ properties }: BrowsedMessage, wanted: string): boolean {
  return Object.entries(properties.headers ?? {}).some(
    ([name, value]) =>
      wanted.startsWith(name) &&
      (wanted === name || wanted === `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`),
  );
}

const MAX_PAGE_BYTES: number = 32 * 1024 * 1024;
const PROGRESS_INTERVAL_MS = 100;

/** Follows a search, and stops it. */
export interface SearchOptions {
  /** Called from time to time with the number of messages read, and the matches since the last call. */
  readonly onProgress?: ((scanned: number, found: readonly BrowsedMessage[]) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The selected messages after the first `offset`. A page ends early after 32 MiB, or when the search is stopped. */
export async function readPage(
  explorer: QueueExplorer,
  selection: MessageSelection,
  offset: number = 0,
  { onProgress, signal }: SearchOptions = {},
): Promise<readonly BrowsedMessage[]> {
  const page: BrowsedMessage[] = [];
  let scanned = 0;
  let position = 0;
  let bytes = 0;
  let reported = 0;
  let reportedAt = performance.now();
  for await (const message of explorer.scan(selection)) {
    if (signal?.aborted === true) break;
    scanned++;
    if (performance.now() - reportedAt >= PROGRESS_INTERVAL_MS) {
      onProgress?.(scanned, page.slice(reported));
      reported = page.length;
      reportedAt = performance.now();
    }
    if (!isSelected(message, selection) || position++ < offset) continue;
    page.push(message);
    bytes += message.body.length;
    if (page.length === selection.count || bytes >= MAX_PAGE_BYTES) break;
  }
  return page;
}

/** Moves one message with an edit. Rejects unless its copy was stored and the original removed. */
export async function repairMessage(
  explorer: QueueExplorer,
  sequence: number,
  target: MoveTarget,
  options: MoveOptions & { readonly edit: MessageEdit },
): Promise<MoveProgress> {
  const result = await explorer.move({ sequences: new Set([sequence]) }, target, options);
  if (result.moved > 0 || options.signal?.aborted === true) return result;
  const [skipped] = result.skipped;
  if (skipped !== undefined) throw new ExplorerError("invalid", `the message stays unchanged: ${skipped.cause}`);
  throw new ExplorerError("not-found", `no ready message has the sequence ${sequence}: a consumer may have taken it`);
}

/** Runs an edit, and reports a property or value that the message cannot have as an invalid request. */
export function editing<T>(edit: () => T): T {
  try {
    return edit();
  } catch (error) {
    if (!(error instanceof RangeError || (error instanceof Error && error.name === "CodecError"))) throw error;
    throw new ExplorerError("invalid", `the edit is invalid: ${error.message}`);
  }
}

/** The dead letters that have one reason and origin. Times are in milliseconds since the epoch. */
export interface DeadLetterGroup extends DeathSummary {
  readonly count: number;
  readonly oldest: number;
  readonly newest: number;
}

/** The dead letters among the first `scanned` messages of a queue, the largest group first. */
export interface DeadLetterGroups {
  readonly groups: readonly DeadLetterGroup[];
  readonly scanned: number;
  /** False if messages or groups were left out. */
  readonly isComplete: boolean;
}

/** Service Bus clients choose their reasons freely, so every message may have another one. */
const MAX_GROUPS = 1_000;
/** A large message counts against the limit as several, because it takes longer to read. */
const BYTES_PER_SCANNED_MESSAGE: number = 16 * 1024;

/** How much of a queue was read. */
type Extent = Pick<DeadLetterGroups, "scanned" | "isComplete">;

/** Visits the first `limit` messages, or fewer large ones, until `visit` returns false. */
async function scanFirst(
  messages: AsyncIterable<BrowsedMessage>,
  limit: number,
  signal: AbortSignal | undefined,
  visit: (message: BrowsedMessage) => boolean,
): Promise<Extent> {
  let scanned = 0;
  let cost = 0;
  for await (const message of messages) {
    if (cost >= limit || signal?.aborted === true) return { scanned, isComplete: false };
    scanned++;
    cost += Math.max(1, message.body.length / BYTES_PER_SCANNED_MESSAGE);
    if (!visit(message)) break;
  }
  return { scanned, isComplete: true };
}

/** Counts the selected messages among the first `limit`, or fewer large ones. */
export async function countSelected(
  explorer: QueueExplorer,
  selection: MessageSelection,
  limit: number,
  signal?: AbortSignal,
): Promise<{ readonly messages: number; readonly scanned: number; readonly isComplete: boolean }> {
  const most = selection.count ?? selection.sequences?.size;
  let messages = 0;
  const visit = (message: BrowsedMessage): boolean => !isSelected(message, selection) || ++messages !== most;
  const extent = await scanFirst(explorer.scan(selection), limit, signal, visit);
  return { messages, ...extent };
}

/** Groups the dead letters among the first `limit` messages, or fewer large ones. */
export async function groupDeadLetters(
  explorer: QueueExplorer,
  limit: number,
  signal?: AbortSignal,
): Promise<DeadLetterGroups> {
  const groups = new Map<string, DeadLetterGroup>();
  let hasAllGroups = true;
  const { scanned, isComplete } = await scanFirst(explorer.scan(), limit, signal, ({ death, time }) => {
    if (death === undefined) return true;
    const key = JSON.stringify([death.reason, death.origin]);
    const { count = 0, oldest = time, newest = time } = groups.get(key) ?? {};
    if (count === 0 && groups.size === MAX_GROUPS) hasAllGroups = false;
    else
      groups.set(key, { ...death, count: count + 1, oldest: Math.min(oldest, time), newest: Math.max(newest, time) });
    return true;
  });
  const largestFirst = [...groups.values()].sort((a, b) => b.count - a.count);
  return { groups: largestFirst, scanned, isComplete: isComplete && hasAllGroups };
}

const MAX_SKIP_CAUSES = 20;

/** Counts the messages of one move, and reports its progress. */
export class MoveTally {
  phase: MoveProgress["phase"] = "counting";
  total: number = 0;
  moved: number = 0;
  /** See {@link MoveProgress.passed}. */
  passed: number = 0;
  readonly #options: MoveOptions;
  readonly #skipped: Map<string, number> = new Map();
  readonly #unseen: Set<number>;
  /** The total at which the search for messages ends. */
  #count: number | undefined;
  #reportedAt: number = performance.now();

  constructor({ sequences, count }: MessageSelection, options: MoveOptions) {
    this.#options = options;
    this.#count = count;
    this.#unseen = new Set(sequences);
  }

  /** Notes that the queue has this message. */
  see(sequence: number): void {
    this.#unseen.delete(sequence);
  }

  skip(cause: string): void {
    const key = this.#skipped.has(cause) || this.#skipped.size < MAX_SKIP_CAUSES ? cause : "other causes";
    this.#skipped.set(key, (this.#skipped.get(key) ?? 0) + 1);
  }

  /** Skips a message that is already part of the total. */
  skipCounted(cause: string): void {
    this.total--;
    if (this.#count !== undefined) this.#count--;
    this.skip(cause);
  }

  /** Reports the progress from time to time. False once the caller has stopped the move. */
  proceed(): boolean {
    if (performance.now() - this.#reportedAt >= PROGRESS_INTERVAL_MS) {
      this.#reportedAt = performance.now();
      this.#options.onProgress?.(this.#progress);
    }
    return this.#options.signal?.aborted !== true;
  }

  finish(): MoveProgress {
    this.phase = "done";
    // A move that ends early has not looked at every message.
    const isEarly = this.#options.signal?.aborted === true || this.total === this.#count;
    return { ...this.#progress, ...(!isEarly && this.#unseen.size > 0 && { missing: [...this.#unseen] }) };
  }

  /** Says how far the move came before it failed. */
  failure(error: unknown): ExplorerError {
    const text = `stopped after ${this.moved} of ${this.total} messages: ${error instanceof Error ? error.message : error}`;
    return new ExplorerError(error instanceof ExplorerError ? error.failure : "unavailable", text);
  }

  get #progress(): MoveProgress {
    const skipped = [...this.#skipped].map(([cause, count]) => ({ cause, count }));
    const { phase, total, moved, passed } = this;
    return { phase, total, moved, ...(phase !== "done" && passed > 0 && { passed }), skipped };
  }
}
