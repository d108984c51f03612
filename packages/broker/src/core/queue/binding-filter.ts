/**
 * Which of the consumer's messages are in the queue: its filters may be wider than its bindings for a while.
 *
 * A message that no binding holds is decided after a sync with the bucket, or when the end of a closing
 * binding is known (UNBIND); messages behind it wait, so that order is kept.
 */
import type { Topology } from "@amqp/topology";
import type { PulledMessage } from "../ports/jetstream.ts";
import type { PullGeneration } from "./pull.ts";

/** How long a change of a closing binding is waited for before the topology is read again, milliseconds. */
const AGAIN = 1_000;

/** Where messages go from here, in order. */
export interface BindingFilterSink {
  inside(message: PulledMessage, pull: PullGeneration): void;
  /** It was never in the queue. */
  outside(message: PulledMessage, pull: PullGeneration): void;
  /** The topology is unavailable or does not know yet, and the caller cannot wait. */
  undecided(message: PulledMessage, pull: PullGeneration): void;
}

interface Waiting {
  readonly message: PulledMessage;
  readonly pull: PullGeneration;
}

export class BindingFilter {
  readonly #queue: string;
  readonly #topology: Topology;
  readonly #sink: BindingFilterSink;
  /** The first one is undecided; the others keep their order behind it. */
  #waiting: Waiting[] = [];
  #deciding: Promise<void> | undefined;
  /** Called when the bindings change. */
  readonly #wakes: Set<() => void> = new Set<() => void>();
  /** How many callers wait for {@link drained}. */
  #hurried = 0;
  #ending: boolean = false;

  constructor(queue: string, topology: Topology, sink: BindingFilterSink) {
    this.#queue = queue;
    this.#topology = topology;
    this.#sink = sink;
  }

  /** Messages that arrived and were not passed on: each may take a subscription's credit. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /** Whether it is in the queue according to the cache. `false` is provisional. */
  holds(message: PulledMessage): boolean {
    return this.#topology.holds(this.#queue, message.subject, message.sequence);
  }

  /** Whether the cache cannot tell yet. */
  isUndecided(message: PulledMessage): boolean {
    return this.#topology.isUndecided(this.#queue, message.subject, message.sequence);
  }

  /** As {@link holds}, but certain: waits until it is known. Undefined after {@link end}, if it is still unknown. */
  async decide(message: PulledMessage): Promise<boolean | undefined> {
    while (!this.holds(message)) {
      await this.#topology.sync();
      if (this.holds(message)) return true;
      if (!this.isUndecided(message)) return false;
      if (this.#ending) return undefined;
      await this.#change();
    }
    return true;
  }

  /** The messages that one sync proves to be outside the queue; none if it fails. */
  findOutside(messages: readonly PulledMessage[]): Promise<readonly PulledMessage[]> {
    const isOutside = (message: PulledMessage): boolean => !this.holds(message) && !this.isUndecided(message);
    return this.#topology.sync().then(
      () => messages.filter(isOutside),
      () => [],
    );
  }

  /** From now on nothing waits for the end of a closing binding. */
  end(): void {
    this.#ending = true;
    this.#hurried++;
    this.changed();
  }

  pass(message: PulledMessage, pull: PullGeneration): void {
    if (this.#deciding === undefined && this.holds(message)) {
      this.#sink.inside(message, pull);
      return;
    }
    this.#waiting.push({ message, pull });
    this.#deciding ??= this.#decideWaiting();
  }

  /** The queue or its bindings changed: undecided messages may be decided now. */
  changed(): void {
    for (const wake of [...this.#wakes]) wake();
  }

  /** Resolves when no message waits. What a sync does not decide is passed on as undecided. */
  async drained(): Promise<void> {
    this.#hurried++;
    this.changed();
    while (this.#deciding !== undefined) await this.#deciding;
    this.#hurried--;
  }

  async #decideWaiting(): Promise<void> {
    while (this.#waiting.length > 0) {
      // A message that arrives from now on may depend on a write that this sync does not cover: it needs the next one.
      const covered = this.#waiting.length;
      let failed = false;
      try {
        await this.#topology.sync();
      } catch {
        failed = true;
      }
      if (this.#passOn(covered, failed)) await this.#change();
    }
    this.#deciding = undefined;
  }

  /**
   * Passes on what is decided, up to the first that is not. Returns true if only a change of the bindings can decide
   * that one.
   */
  #passOn(covered: number, failed: boolean): boolean {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const [place, { message, pull }] of waiting.entries()) {
      const isCovered = place < covered;
      if (this.holds(message)) this.#sink.inside(message, pull);
      else if (failed) this.#sink.undecided(message, pull);
      else if (isCovered && !this.isUndecided(message)) this.#sink.outside(message, pull);
      else if (isCovered && this.#hurried > 0) this.#sink.undecided(message, pull);
      else {
        this.#waiting = waiting.slice(place);
        return isCovered;
      }
    }
    return false;
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#wakes.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, AGAIN).unref();
      this.#wakes.add(wake);
    });
  }
}
