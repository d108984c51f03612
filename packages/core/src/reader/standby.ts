/**
 * Lists a backlog for the queues that have no feed yet, while a lane reads it for another queue. After an outage,
 * clients come back one by one, and each of their queues would otherwise read the whole backlog again.
 *
 * A list is handed over only if its queue's records are still the ones by which it was made. It then has exactly the
 * messages that the queue's own feed would have listed, apart from the settled ones.
 */
import type { Binding, Queue, Topology } from "@amqp/topology";
import type { StoredMessage } from "../ports/jetstream.ts";
import { NO_CHECKPOINT } from "../ports/records/checkpoint.ts";
import { usesReader } from "../ports/records/queue-storage.ts";
import { Feed } from "./feed.ts";
import { FeedIndex } from "./feed-index.ts";

/** How long unused lists are kept. A longer time holds their memory, and saves late queues a pass over the stream. */
const MAX_IDLE_TICKS = 60;

interface List {
  readonly feed: Feed;
  readonly queue: Queue;
  readonly bindings: readonly Binding[];
}

export class Standby {
  /** The lists cover the sequences above the first, up to the second. */
  readonly #above: number;
  #end: number;
  readonly #topology: Topology;
  readonly #lists: Map<string, List> = new Map();
  readonly #index: FeedIndex = new FeedIndex();
  /** The lists are complete up to this sequence. */
  #position: number;
  #idleTicks = 0;

  /** `owned`: the queues that have a feed. */
  constructor(topology: Topology, owned: ReadonlySet<string>, above: number, end: number) {
    this.#above = above;
    this.#position = above;
    this.#end = end;
    this.#topology = topology;
    for (const queue of topology.queues()) {
      const { name } = queue;
      if (!usesReader(queue) || owned.has(name)) continue;
      const owner = { name, topology, checkpoint: () => NO_CHECKPOINT, grew: () => undefined, report: () => undefined };
      const feed = new Feed(owner, above);
      this.#lists.set(name, { feed, queue, bindings: topology.bindingsOf(name) });
      this.#index.update(feed);
    }
  }

  get runs(): number {
    return this.#lists.values().reduce((sum, { feed }) => sum + feed.sequences.runs, 0);
  }

  /**
   * A lane is going to read the sequences above `above`, up to `end`. The lists follow it if it joins on to them, as
   * while the backlog still grows. Returns how many of those sequences they are not going to cover.
   */
  follow(above: number, end: number): number {
    if (above <= this.#position) this.#end = Math.max(this.#end, end);
    return Math.max(0, this.#above - above) + Math.max(0, end - Math.max(above, this.#end));
  }

  /** Takes the stream's next message after the sequence `above`. */
  offer(message: StoredMessage, above: number): void {
    const isNext = above <= this.#position && this.#position < message.sequence;
    if (!isNext || message.sequence > this.#end || this.#lists.size === 0) return;
    for (const feed of this.#index.matching(message)) feed.offer(message);
    this.#position = message.sequence;
    this.#idleTicks = 0;
  }

  /** Extends the feed by its queue's list, if that joins on to it. Returns whether the feed has moved. */
  handOver(feed: Feed): boolean {
    const { name } = feed.owner;
    const list = this.#lists.get(name);
    if (list === undefined || feed.position < this.#above) return false;
    this.#lists.delete(name);
    this.#index.remove(list.feed);
    this.#idleTicks = 0;
    const isCurrent = list.queue === this.#topology.queue(name) && list.bindings === this.#topology.bindingsOf(name);
    if (!isCurrent || feed.position >= this.#position) return false;
    list.feed.moveTo(this.#position);
    feed.append(list.feed);
    return true;
  }

  /** Runs once a second. Returns whether the lists are still worth their memory. */
  tick(): boolean {
    return ++this.#idleTicks <= MAX_IDLE_TICKS;
  }
}
