/** Publishes to one side stream, with a window of its own: its elections hold up no other stream. */
import type { PublishSink } from "../../core/ports/jetstream.ts";
import { SinkWrapper } from "../../core/ports/sink-wrapper.ts";
import type { Log } from "../../logger.ts";
import type { Connection } from "../connection/connection.ts";
import { type SyncStream, syncOf } from "../publish/persistence.ts";
import type { Publisher } from "../publish/publisher.ts";
import type { SpaceWriter, StreamSpace } from "../publish/space.ts";
import type { GuardedStream } from "../stream/guarded-stream.ts";
import { StreamWriter } from "../stream/writer.ts";
import { LargeSchedules } from "./large-schedules.ts";

export interface WriterOptions {
  readonly publishing: Connection;
  readonly api: Connection;
  readonly groupCommit?: boolean | undefined;
  readonly syncStream?: SyncStream | undefined;
  readonly inboxPrefix: string;
  readonly timeoutMs: number;
  readonly log: Log;
  /** A side stream has no room. The message stream shares its account and disk, and may have none either. */
  full(): void;
}

/** Keeps a side stream guarded. */
export interface SideUse {
  readonly guarded: GuardedStream;
  release(): void;
}

export class SideWriter {
  readonly publisher: Publisher;
  readonly schedules: LargeSchedules;
  readonly #space: StreamSpace;
  readonly #writer: StreamWriter;
  readonly #spaceWriter: SpaceWriter;
  readonly #release: () => void;
  #unanswered = 0;
  #isUsed: boolean = true;

  constructor(stream: string, { guarded, release }: SideUse, options: WriterOptions) {
    this.#release = release;
    const { publishing, api, groupCommit, inboxPrefix, timeoutMs, log, full } = options;
    const { space } = guarded;
    this.#space = space;
    this.schedules = new LargeSchedules(guarded);
    this.#writer = new StreamWriter({
      stream,
      guarded,
      link: publishing,
      advisories: api,
      space: {
        admit: (bytes, usesReserve) => (space.readAt === 0 ? "wait" : space.admit(bytes, usesReserve)),
        admitOverflow: (bytes) => space.admitOverflow(bytes),
      },
      groupCommit,
      sync: syncOf({ ...options, stream }),
      refuses: () => guarded.refusesPublishes,
      listener: { writable: () => undefined, leaderless: () => undefined, full: (bytes) => space.refused(bytes) },
      inboxPrefix,
      timeout: timeoutMs,
      log,
    });
    this.publisher = this.#writer.publisher;
    this.#spaceWriter = {
      pendingBytes: () => this.publisher.pendingBytes,
      retry: () => this.publisher.retry(),
      full: (isFull) => isFull && full(),
    };
    space.writers.add(this.#spaceWriter);
    void space.read();
  }

  get isFull(): boolean {
    return this.#space.isFull;
  }

  /** Returns the sink to publish with. */
  track(sink: PublishSink): PublishSink {
    this.#unanswered++;
    this.#isUsed = true;
    return new SinkWrapper(sink, (tag, outcome, subject) => {
      this.#unanswered--;
      sink.published(tag, outcome, subject);
    });
  }

  /** Whether nothing was published since the last call, and nothing waits. */
  wasIdle(): boolean {
    const isIdle = !this.#isUsed && this.#unanswered === 0 && !this.isFull;
    this.#isUsed = false;
    return isIdle;
  }

  close(): void {
    this.#space.writers.delete(this.#spaceWriter);
    this.#writer.close();
    this.#release();
  }
}
