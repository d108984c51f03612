/**
 * Deletes unneeded messages one by one from subjects with few messages each, such as replies to many clients.
 *
 * A purge of such a subject costs as much as ten or more deletions, and more with every message that it has to read.
 * The trim's view decides which messages are needed (docs/contributors/design/trim.md).
 */

import type { TrimmedStream } from "../ports/jetstream.ts";
import { isCheckpointSubject } from "../storage/checkpoints.ts";
import { BATCH_MESSAGES, longerBatch } from "../storage/header-scan.ts";
import { recordsLike } from "../storage/transaction.ts";
import type { RetentionContext } from "./context.ts";
import { neededBy } from "./settled.ts";
import type { RetentionView } from "./view.ts";

/** The trim waits for a run, so a longer one delays it. Shorter runs need a new view more often. */
const MAX_RUN_MS = 2_000;
/**
 * Another run follows if this one cleared many subjects with few messages each. Otherwise purges are cheaper than the
 * scan.
 */
const ACTIVE_MIN_SUBJECTS = 100;
const ACTIVE_MAX_MESSAGES_PER_SUBJECT = 10;
/** If one queue needs this share of the stream, a scan can free little, and runs at its minimum pace. */
const MOSTLY_NEEDED_RATIO = 0.9;

export class ScatteredMessages {
  readonly #context: RetentionContext;
  readonly #stream: TrimmedStream;
  /** The last sequence scanned. The scan restarts when it reaches the stream's end. */
  #readTo = 0;
  /**
   * How many needed messages the scan may still pass. Each published message adds one, so the cost follows the traffic,
   * and the stream at most doubles while the scan crosses a backlog.
   */
  #allowance = 0;
  /** The length of the next list, which grows while the scan crosses a backlog. */
  #count: number = BATCH_MESSAGES;
  #lastSequence = 0;
  #isActive: boolean = false;
  #isBehind: boolean = false;

  constructor(context: RetentionContext, stream: TrimmedStream) {
    this.#context = context;
    this.#stream = stream;
  }

  /** Whether the next run is due at the trim's next check. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Whether the last run ran out of time. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Cancels the run that is due. A later call of `remove` may make one due again. */
  stop(): void {
    this.#isActive = false;
    this.#isBehind = false;
  }

  /** Resolves to the number of messages removed. */
  async remove(view: RetentionView): Promise<number> {
    this.stop();
    const { lastSequence } = view.stream;
    const prefix = `${this.#context.topology.root}.`;
    const isNeeded = neededBy(view.consumers, new Map(), (state) => view.wantedBy(state));
    if (this.#readTo >= Math.min(this.#lastSequence, lastSequence)) this.#readTo = 0;
    this.#addAllowance(view);
    const hasWork = (): boolean => this.#readTo < lastSequence && this.#allowance > 0;
    const subjects = new Set<string>();
    let removed = 0;
    const end = performance.now() + MAX_RUN_MS;
    while (hasWork() && performance.now() < end) {
      // With any narrower filter, the server would visit every subject to create the listing consumer.
      const messages = await this.#stream.list(
        [">"],
        this.#readTo,
        Math.min(this.#count, Math.max(this.#allowance, BATCH_MESSAGES)),
      );
      const unneeded = messages
        .filter(({ sequence, subject }) => sequence <= lastSequence && subject.startsWith(prefix))
        .filter(({ subject }) => recordsLike(subject) === undefined && !isCheckpointSubject(subject))
        .filter((message) => !isNeeded(message));
      await view.remove(unneeded.map(({ sequence }) => sequence));
      for (const { subject } of unneeded) subjects.add(subject);
      removed += unneeded.length;
      this.#count = unneeded.length * 2 < BATCH_MESSAGES ? longerBatch(this.#count) : BATCH_MESSAGES;
      this.#allowance -= messages.length - unneeded.length;
      this.#readTo = messages.at(-1)?.sequence ?? lastSequence;
    }
    this.#isBehind = hasWork();
    this.#isActive =
      this.#isBehind || subjects.size > Math.max(ACTIVE_MIN_SUBJECTS, removed / ACTIVE_MAX_MESSAGES_PER_SUBJECT);
    return removed;
  }

  #addAllowance({ stream, consumers }: RetentionView): void {
    const isMostlyNeeded = consumers.some(
      ({ pending, ackPending }) => pending + ackPending >= stream.messages * MOSTLY_NEEDED_RATIO,
    );
    const earned = isMostlyNeeded ? 0 : this.#allowance + stream.lastSequence - this.#lastSequence;
    this.#allowance = Math.max(Math.min(earned, stream.messages), BATCH_MESSAGES);
    this.#lastSequence = stream.lastSequence;
  }
}
