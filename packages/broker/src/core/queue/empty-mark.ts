/**
 * Proves with one round trip that a queue is still empty, for clients that poll it.
 *
 * Once a consumer has settled everything up to a sequence, every message that is ready later lies above that sequence, whoever
 * delivers or requeues it. So a search of the stream replaces the pull and the consumer's state.
 */
import type { Topology } from "@amqp/topology";
import type { ConsumerState, StreamReader } from "../ports/jetstream.ts";

/** Bounds how far a search has to go, and how long a damaged consumer or a revoked permission stays unnoticed. */
const MAX_AGE_MS = 1_000;
const MAX_FILTERS = 4;

export class EmptyMark {
  readonly #name: string;
  readonly #stream: StreamReader;
  readonly #topology: Topology;
  readonly #isCacheCurrent: () => boolean;
  #mark: { readonly above: number; readonly expiresAt: number } | undefined;

  /** @param isCacheCurrent whether the cached topology has every confirmed binding */
  constructor(name: string, stream: StreamReader, topology: Topology, isCacheCurrent: () => boolean) {
    this.#name = name;
    this.#stream = stream;
    this.#topology = topology;
    this.#isCacheCurrent = isCacheCurrent;
  }

  /** The stream had no message of the queue above this state's last delivery. */
  set({ ackPending, delivered, filters }: ConsumerState): void {
    if (ackPending === 0 && filters.length <= MAX_FILTERS)
      this.#mark = { above: delivered, expiresAt: performance.now() + MAX_AGE_MS };
  }

  get isSet(): boolean {
    return this.#mark !== undefined;
  }

  clear(): void {
    this.#mark = undefined;
  }

  /** False means that the queue has to be read. */
  async holds(): Promise<boolean> {
    const mark = this.#mark;
    if (mark === undefined || performance.now() > mark.expiresAt) return false;
    const { version } = this.#topology;
    const found = await Promise.all([
      ...this.#topology.filters(this.#name).map((filter) => this.#stream.nextAbove(filter, mark.above)),
      this.#isCacheCurrent() ? undefined : this.#topology.sync(),
    ]);
    if (found.some((sequence) => sequence !== undefined) || version !== this.#topology.version) this.clear();
    return this.#mark === mark;
  }
}
