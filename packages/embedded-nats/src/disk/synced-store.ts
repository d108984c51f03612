/**
 * The store of the embedded server across its runs: repaired after a power cut, protected by hard links while confirms
 * wait for the disk, and left without links after an orderly stop.
 */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { createStreamSync } from "./confirm-sync.ts";
import { ConsumerStates, syncConsumer } from "./consumer-states.ts";
import { createFedStreamsSync } from "./fed-streams.ts";
import { flushFolder, flushTree } from "./flush.ts";
import { consumerFolder, LINKS_FOLDER, listStreams, streamsFolder } from "./layout.ts";
import { findFileSystemObstacle } from "./probe.ts";
import { recoverStream } from "./recovery.ts";
import { StreamSync } from "./stream-sync.ts";

/** Exists while the store has links. It names the page cache that holds the store's unsynced data. */
const MARKER_FILE = "synced.id";
const RELEASE_INTERVAL_MS = 500;
/** A power cut loses what an application's own sources have copied within this time. */
const FED_INTERVAL_MS = 500;
const SAVE_INTERVAL_MS = 3_000;

/** Whether the gateway that runs on this folder syncs before it confirms. */
export function syncsBeforeConfirm(dataDir: string): boolean {
  return existsSync(join(dataDir, MARKER_FILE));
}

export class SyncedStore {
  readonly #dataDir: string;
  readonly #log: Logger;
  readonly #streams: Map<string, StreamSync> = new Map();
  readonly #warnings: Set<string> = new Set();
  readonly #closing: AbortController = new AbortController();
  readonly #syncStream: (stream: string) => Promise<void>;
  readonly #syncFedStreams: () => Promise<void>;
  readonly #consumers: ConsumerStates;
  #protecting: Promise<unknown> | undefined;

  constructor(dataDir: string, log: Logger) {
    this.#dataDir = dataDir;
    this.#log = log;
    this.#syncStream = createStreamSync(dataDir, log);
    this.#syncFedStreams = createFedStreamsSync(dataDir, this.#syncStream);
    this.#consumers = new ConsumerStates(dataDir, this.#syncFedStreams);
  }

  /** Call this before nats-server starts. A killed process loses no cached data, so only a new cache needs a repair. */
  async recover(): Promise<void> {
    const wasInterrupted = syncsBeforeConfirm(this.#dataDir);
    const afterPowerCut = wasInterrupted && this.#hasNewCache();
    // The states are restored also after an orderly stop, which does not sync the latest states.
    for (const folder of this.#consumers.restore({ afterPowerCut })) {
      const text = "the machine stopped before a queue's position was synced: it repeats its latest messages";
      this.#log.warn({ consumer: basename(folder) }, text);
    }
    if (!wasInterrupted) return;
    if (afterPowerCut) {
      for (const stream of listStreams(this.#dataDir)) {
        const repairs = recoverStream(this.#folderOf(stream));
        if (repairs.restoredFiles + repairs.droppedMessages === 0) continue;
        this.#log.warn(
          { stream, ...repairs },
          "the machine stopped before the stream was synced: its files were repaired",
        );
      }
    }
    // The folder may have been copied to a file system on which `StreamSync` does not work.
    await this.#unlink((await findFileSystemObstacle(this.#dataDir)) === undefined);
  }

  /**
   * Links every block, and from then on releases the links that are no longer needed, syncs the streams with
   * sources, and saves the consumers' states.
   */
  async protect(): Promise<void> {
    writeFileSync(join(this.#dataDir, MARKER_FILE), identifyPageCache(this.#dataDir) ?? "", { flush: true });
    await Promise.all([this.#dataDir, dirname(this.#dataDir)].map((path) => flushFolder(path).catch(() => false)));
    await this.#eachStream((stream) => stream.syncMessages());
    this.#protecting = Promise.all([this.#releaseLinks(), this.#keepSyncingFedStreams(), this.#keepSavingConsumers()]);
  }

  /** Resolves when that consumer's files are on the disk, or without one the stream, or without that all streams. */
  async sync(stream?: string, consumer?: string): Promise<void> {
    if (stream === undefined) await Promise.all(listStreams(this.#dataDir).map((name) => this.#syncStream(name)));
    else if (consumer === undefined) await this.#syncStream(stream);
    else
      await syncConsumer(consumerFolder(this.#folderOf(stream), consumer)).catch((error: unknown) =>
        // A full disk must not keep clients from creating the consumers that drain it.
        this.#warnOnce("a new consumer cannot be synced, so a power cut can delete it", error),
      );
  }

  /** Call this after nats-server has exited. Never rejects. */
  async close(): Promise<void> {
    if (this.#protecting === undefined) return;
    this.#closing.abort();
    await this.#protecting;
    await this.#unlink().catch((err: unknown) => this.#log.warn({ err }, "the store was not synced at the stop"));
  }

  #hasNewCache(): boolean {
    const cache = identifyPageCache(this.#dataDir);
    return cache === undefined || cache !== readFileSync(join(this.#dataDir, MARKER_FILE), "utf8");
  }

  async #releaseLinks(): Promise<void> {
    const { signal } = this.#closing;
    while (await sleep(RELEASE_INTERVAL_MS, true, { signal, ref: false }).catch(() => false)) {
      await this.#eachStream((stream) => stream.releaseLinks()).catch((error: unknown) =>
        this.#warnOnce("the store cannot be synced, so deleted blocks keep their disk space", error),
      );
    }
  }

  async #keepSyncingFedStreams(): Promise<void> {
    const { signal } = this.#closing;
    while (await sleep(FED_INTERVAL_MS, true, { signal, ref: false }).catch(() => false))
      await this.#syncFedStreams().catch((error: unknown) =>
        this.#warnOnce("a stream with sources cannot be synced", error),
      );
  }

  async #keepSavingConsumers(): Promise<void> {
    const { signal } = this.#closing;
    while (await sleep(SAVE_INTERVAL_MS, true, { signal, ref: false }).catch(() => false)) {
      await this.#consumers
        .save(signal)
        .catch((error: unknown) =>
          this.#warnOnce("the queues' positions cannot be saved, so a power cut can repeat old messages", error),
        );
    }
  }

  async #unlink(canLink: boolean = true): Promise<void> {
    this.#streams.clear();
    if (canLink) await this.#eachStream((stream) => stream.syncMessages());
    for (const stream of listStreams(this.#dataDir)) {
      if (!canLink) await flushTree(this.#folderOf(stream));
      await rm(join(this.#folderOf(stream), LINKS_FOLDER), { recursive: true, force: true });
    }
    this.#streams.clear();
    rmSync(join(this.#dataDir, MARKER_FILE), { force: true });
  }

  /** Visits all streams even if one fails. */
  async #eachStream(visit: (stream: StreamSync) => Promise<void>): Promise<void> {
    const names = new Set(listStreams(this.#dataDir));
    for (const name of this.#streams.keys()) if (!names.has(name)) this.#streams.delete(name);
    const linkFailed = (error: unknown): void =>
      this.#warnOnce("a block cannot be hard-linked: a power cut can lose messages that nats-server is moving", error);
    const errors: unknown[] = [];
    for (const name of names) {
      const stream = this.#streams.getOrInsertComputed(name, () => new StreamSync(this.#folderOf(name), linkFailed));
      await visit(stream).catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  #warnOnce(text: string, err: unknown): void {
    if (!this.#warnings.has(text)) this.#log.warn({ err }, text);
    this.#warnings.add(text);
  }

  #folderOf(stream: string): string {
    return join(streamsFolder(this.#dataDir), stream);
  }
}

/**
 * Changes when the machine has restarted or the folder's disk was attached again. Undefined if the system does not say.
 */
function identifyPageCache(folder: string): string | undefined {
  try {
    const { dev } = statSync(folder, { bigint: true });
    if (process.platform === "darwin") {
      return `${execFileSync("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"], { encoding: "utf8" }).trim()}/${dev}`;
    }
    const device = `/sys/dev/block/${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`;
    // A partition has the number in its disk's folder.
    const attachment = [`${device}/diskseq`, `${device}/../diskseq`].filter((path) => existsSync(path));
    return ["/proc/sys/kernel/random/boot_id", ...attachment]
      .map((path) => readFileSync(path, "utf8").trim())
      .join("/");
  } catch {
    return undefined;
  }
}
