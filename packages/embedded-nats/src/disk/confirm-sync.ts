/**
 * The broker's `syncStream` for the embedded server: one sync of a stream runs at a time, and covers all who waited for
 * it.
 */
import { join } from "node:path";
import type { Logger } from "pino";
import { streamsFolder } from "./layout.ts";
import { StreamSync } from "./stream-sync.ts";

/** Streams come and go with their queues. Forgetting one only makes its next sync longer. */
const MAX_KNOWN_STREAMS = 10_000;

/** Returns a function that resolves when the messages that a stream has stored so far are on the disk. */
export function createStreamSync(dataDir: string, log: Logger): (stream: string) => Promise<void> {
  const groups = new Map<string, GroupedSync>();
  return (stream) => {
    let group = groups.get(stream);
    if (group === undefined) {
      if (groups.size >= MAX_KNOWN_STREAMS) groups.clear();
      group = new GroupedSync(join(streamsFolder(dataDir), stream), log.child({ stream }));
      groups.set(stream, group);
    }
    return group.run();
  };
}

class GroupedSync {
  readonly #stream: StreamSync;
  readonly #log: Logger;
  /** The sync that has not begun yet. */
  #next: Promise<void> | undefined;
  #running: Promise<void> = Promise.resolve();
  #isFailing: boolean = false;

  constructor(folder: string, log: Logger) {
    // The process that runs the server reports links that fail.
    this.#stream = new StreamSync(folder, () => undefined);
    this.#log = log;
  }

  run(): Promise<void> {
    if (this.#next !== undefined) return this.#next;
    const next = this.#running.then(() => {
      this.#next = undefined;
      return this.#stream.syncMessages();
    });
    this.#next = next;
    this.#running = next.then(
      () => this.#succeeded(),
      (error: unknown) => this.#failed(error),
    );
    return next;
  }

  #succeeded(): void {
    if (this.#isFailing) this.#log.info("the stream is synced to disk again");
    this.#isFailing = false;
  }

  #failed(err: unknown): void {
    if (!this.#isFailing) {
      const remedy = "repair the disk, mount it again, and restart the gateway";
      this.#log.error({ err }, `the stream cannot be synced to disk, so persistent messages are refused: ${remedy}`);
    }
    this.#isFailing = true;
  }
}
