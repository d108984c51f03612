/**
 * The unsettled messages of one queue or priority level that its owner has not taken yet, as a list of sequences.
 *
 * The list is complete up to the feed's position, provided that the gateway still has its lease: a binding begins only
 * above the messages that were stored before all gateways with a lease knew of it (`leader/bindings/bindings.ts`).
 */
import type { Topology } from "@amqp/topology";
import { matches } from "@amqp/translator";
import type { StoredMessage } from "../ports/jetstream.ts";
import {
  type Checkpoint,
  isInQueue,
  merged,
  NO_CHECKPOINT,
  type Range,
  type ReaderPosition,
} from "../ports/records/checkpoint.ts";
import type { Lane } from "./lane.ts";
import { Sequences } from "./sequences.ts";

const NO_WAITERS: readonly never[] = [];

export interface FeedOwner {
  readonly name: string;
  readonly topology: Topology;
  /** The messages that are known to be settled. */
  checkpoint(): Checkpoint;
  /** The list has grown. The owner must not change the feed during this call. */
  grew(): void;
  /**
   * Returns the position for the trim and for reports, or undefined during a takeover. `end` is the stream's last
   * sequence.
   */
  report(end: number): ReaderPosition | undefined;
}

export class Feed {
  readonly owner: FeedOwner;
  readonly sequences: Sequences = new Sequences();
  /** Counts the messages that were ever listed. */
  added: number = 0;
  /** The distance in the stream between the last two listed messages. */
  spacing: number = 0;
  /** Whether the owner has consumers or other demand, so that it is going to take what is listed. */
  isConsumed: boolean = false;
  /** The following fields belong to the stream reader. */
  lane: Lane<Feed> | undefined;
  filters: readonly string[] = [];
  isWanted: boolean = false;
  /** One function for each operation that waits for the feed. It returns true when the wait is over. */
  waiters: readonly (() => boolean)[] = NO_WAITERS;
  /** Cleared when a search was not worth its cost. Set again when a lane finds no message for the feed. */
  maySeek: boolean = true;
  hasSought: boolean = false;
  /** The list takes too much memory, and grows again when the owner has taken most of it. */
  isFull: boolean = false;
  #position: number;
  /** Listed messages whose binding was opening or closing. */
  #undecided: StoredMessage[] = [];

  constructor(owner: FeedOwner, above: number) {
    this.owner = owner;
    this.#position = above;
  }

  get position(): number {
    return Math.max(this.#position, this.lane?.position ?? 0);
  }

  /** No message up to this sequence is left to take. */
  get takenUpTo(): number {
    return (this.sequences.first ?? this.position + 1) - 1;
  }

  /** Whether the feed is empty, and has listed no message above that sequence. */
  isStarvingSince(sequence: number): boolean {
    return this.sequences.length === 0 && this.#position <= sequence;
  }

  matches({ subject }: StoredMessage): boolean {
    const { topology, name } = this.owner;
    return topology.filters(name).some((filter) => matches(filter, subject));
  }

  /** Lists the message if it belongs to the queue, and returns whether it did. Messages must be offered in order. */
  offer(message: StoredMessage): boolean {
    const { sequence, subject } = message;
    if (sequence <= this.#position) return false;
    const verdict = this.#judge(message);
    if (verdict === "no") return false;
    if (verdict === "undecided") this.#undecided.push({ sequence, subject });
    this.spacing = sequence - this.#position;
    this.#position = sequence;
    this.sequences.push(sequence);
    this.added++;
    this.owner.grew();
    return true;
  }

  /** Continues with another list of the same queue, which must begin at or below this one's position. */
  append(other: Feed): void {
    const { position } = this;
    for (let next = other.sequences.next(position); next !== undefined; next = other.sequences.next(next)) {
      this.sequences.push(next);
      this.added++;
    }
    this.#undecided = this.#undecided.concat(other.#undecided.filter(({ sequence }) => sequence > position));
    this.moveTo(other.position);
    this.review();
    this.owner.grew();
  }

  /** Advances the position. The caller knows that the feed lacks no message up to that sequence. */
  moveTo(sequence: number): void {
    this.#position = Math.max(this.#position, sequence);
  }

  skipSettled(): void {
    const { position } = this;
    this.moveTo(
      this.owner.checkpoint().settled.find(([above, until]) => above <= position && position < until)?.[1] ?? 0,
    );
  }

  /** Forgets the messages up to that sequence, which were purged or deleted. */
  dropUpTo(sequence: number): void {
    this.sequences.remove([[0, sequence]]);
    this.moveTo(sequence);
  }

  /** Removes the messages that the records or the checkpoint have ruled out since they were listed. */
  review(): void {
    const { topology, name } = this.owner;
    const { from = 0, purged } = topology.queue(name) ?? {};
    const verdicts = Map.groupBy(this.#undecided, (message) => this.#judge(message));
    const no = verdicts.get("no") ?? [];
    this.#undecided = verdicts.get("undecided") ?? [];
    const settled: Range[] = [
      [0, from],
      ...(purged?.gaps ?? []),
      ...no.map(({ sequence }): Range => [sequence - 1, sequence]),
    ];
    this.sequences.remove(merged(this.owner.checkpoint(), { ...NO_CHECKPOINT, settled }).settled);
  }

  #judge(message: StoredMessage): ReturnType<typeof isInQueue> {
    const { owner } = this;
    return isInQueue(owner.topology, owner.name, owner.checkpoint(), message);
  }
}
