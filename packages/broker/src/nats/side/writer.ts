/** Publishes to one side stream, with a window, a room and a guard of its own: its elections hold up no other stream. */
import type { StreamSnapshot, StreamSpec } from "@amqp/topology";
import type { PublishSink } from "../../core/jetstream.ts";
import type { Log } from "../../logger.ts";
import type { Requests } from "../api.ts";
import { Elections } from "../cluster.ts";
import type { Connection } from "../connection/connection.ts";
import { type SyncStream, syncOf } from "../persistence.ts";
import { StreamGuard } from "../provision/guard.ts";
import { Publisher } from "../publisher.ts";
import { StreamSpace } from "../space.ts";

export interface WriterOptions {
  readonly publishing: Connection;
  readonly api: Connection;
  readonly requests: Requests;
  readonly storeDir?: string | undefined;
  readonly groupCommit?: boolean | undefined;
  readonly syncStream?: SyncStream | undefined;
  readonly visits?: boolean | undefined;
  readonly inboxPrefix: string;
  readonly timeoutMs: number;
  readonly log: Log;
}

export interface WriterLimits {
  /** A limit in addition to the stream's `max_bytes`. */
  readonly maxBytes?: number | undefined;
  /** Whether `max_bytes` is the queue's retention, at which the oldest messages make room. */
  readonly isRetention?: () => boolean;
  /** A write was refused for lack of room. */
  full(): void;
}

export class SideWriter {
  readonly publisher: Publisher;
  readonly #space: StreamSpace;
  readonly #elections: Elections;
  readonly #options: WriterOptions;
  #guard: StreamGuard | undefined;
  #unanswered = 0;
  #isUsed: boolean = true;
  #isClosed: boolean = false;

  constructor(stream: string, options: WriterOptions, { full, ...limits }: WriterLimits) {
    const { publishing, api, requests, storeDir, groupCommit, inboxPrefix, timeoutMs, log } = options;
    this.#options = options;
    const space = new StreamSpace({ requests, stream, storeDir, log, ...limits });
    this.#space = space;
    this.publisher = new Publisher({
      link: publishing,
      space: {
        admit: (bytes, usesReserve) => (space.readAt === 0 ? "wait" : space.admit(bytes, usesReserve)),
        admitOverflow: (bytes) => space.admitOverflow(bytes),
      },
      groupCommit,
      sync: syncOf({ ...options, stream }),
      refuses: () => this.#guard?.refusesPublishes === true,
      listener: { writable: () => undefined, leaderless: () => undefined, full: (bytes) => space.refused(bytes) },
      inboxPrefix,
      timeout: timeoutMs,
      log,
    });
    if (!publishing.isUp) this.publisher.down();
    space.writers.add({
      pendingBytes: () => this.publisher.pendingBytes,
      retry: () => this.publisher.retry(),
      full: (isFull) => isFull && full(),
    });
    void space.read();
    this.#elections = new Elections({ connection: api.client, stream, logElected: () => this.publisher.elected() });
  }

  get isFull(): boolean {
    return this.#space.isFull;
  }

  /** Starts to apply the provisioning rules. */
  guard(spec: StreamSpec, present: StreamSnapshot): void {
    const { api, requests, visits, log } = this.#options;
    if (!this.#isClosed)
      this.#guard = new StreamGuard(spec, present, { connection: api.client, requests, visits, log });
  }

  /** Returns the sink to publish with. */
  track(sink: PublishSink): PublishSink {
    this.#unanswered++;
    this.#isUsed = true;
    return {
      blocksWhenFull: sink.blocksWhenFull,
      published: (tag, outcome, subject) => {
        this.#unanswered--;
        sink.published(tag, outcome, subject);
      },
    };
  }

  /** Whether nothing was published since the last call, and nothing waits. */
  wasIdle(): boolean {
    const isIdle = !this.#isUsed && this.#unanswered === 0 && !this.isFull;
    this.#isUsed = false;
    return isIdle;
  }

  close(): void {
    this.#isClosed = true;
    this.#guard?.close();
    this.#elections.close();
    this.#space.close();
    this.publisher.close();
  }
}
