/**
 * A synced copy of all consumers' states. nats-server renames an unsynced file over a consumer's state, which a power
 * cut leaves empty on XFS. The queue would then repeat every message that the stream still stores. The copy is one
 * file, so it costs one sync.
 *
 * A consumer that feeds a stream has the opposite problem: its state can reach the disk before the fed messages do. The
 * copy is written only after they are synced, so a power cut sets such a consumer back to the copy.
 */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { flushFile, flushFolder } from "./flush.ts";
import { CONFIG_FILES, listConsumerFolders } from "./layout.ts";

const COPY_FILE = "consumers.json";
const STATE_FILE = "o.dat";
/**
 * For a consumer that is too new for the copy. Without a state it would start at the stream's end. The bytes are the
 * magic number and version, the ack floor and the last delivery (each delivery 1 at sequence 0), and two empty lists.
 */
const FIRST_STATE: string = Buffer.of(22, 2, 1, 0, 1, 0, 0, 0).toString("base64");
const CONSUMERS_PER_TURN = 100;
/** The kernel has written an older file by itself. */
const WRITTEN_BACK_MS = 60_000;

interface SavedState {
  /**
   * The checksum of the configuration. It covers the time of creation, so a later consumer of the same name has
   * another.
   */
  readonly checksum: string;
  /** The consumer's state, encoded in base64. */
  readonly state: string;
  /** The modification time of the consumer's folder. */
  readonly modifiedMs: number;
}

export class ConsumerStates {
  readonly #dataDir: string;
  readonly #syncFedStreams: () => Promise<void>;
  /** The saved states, by the consumer's folder. */
  #saved: ReadonlyMap<string, SavedState> = new Map();

  constructor(dataDir: string, syncFedStreams: () => Promise<void>) {
    this.#dataDir = dataDir;
    this.#syncFedStreams = syncFedStreams;
  }

  /**
   * Puts back the states that are lost or may be ahead, and returns the folders of their consumers. Call it before
   * nats-server starts.
   */
  restore({ afterPowerCut }: { readonly afterPowerCut: boolean }): readonly string[] {
    const saved = this.#readCopy();
    return listConsumerFolders(this.#dataDir).filter((folder) => {
      const copy = saved.get(relative(this.#dataDir, folder));
      const state = copy?.checksum === checksumOf(folder) ? copy.state : "";
      const stored = read(folder, STATE_FILE);
      // A file system can extend a file before it writes the data.
      const isLost = state !== "" && (stored[0] ?? 0) === 0;
      const mayBeAhead = afterPowerCut && feedsStream(folder) && stored.toString("base64") !== state;
      if (!isLost && !mayBeAhead) return false;
      writeFileSync(join(folder, STATE_FILE), state || FIRST_STATE, { encoding: "base64", mode: 0o600, flush: true });
      return true;
    });
  }

  /**
   * Writes the copy if a state has changed, and syncs new configurations until `signal` is aborted. Calls must not
   * overlap.
   */
  async save(signal: AbortSignal): Promise<void> {
    const states = new Map<string, SavedState>();
    const reconfigured: string[] = [];
    let isChanged = false;
    for (const folder of listConsumerFolders(this.#dataDir)) {
      if (states.size % CONSUMERS_PER_TURN === 0) await nextTurn();
      const before = this.#saved.get(folder);
      const modifiedMs = modifiedAt(folder);
      if (before?.modifiedMs === modifiedMs) {
        states.set(folder, before);
        continue;
      }
      // The checksum is read before the state, so that a deleted consumer's state never gets its successor's checksum.
      const checksum = checksumOf(folder);
      states.set(folder, { checksum, state: read(folder, STATE_FILE).toString("base64"), modifiedMs });
      if (checksum !== before?.checksum) reconfigured.push(folder);
      isChanged = true;
    }
    if (!isChanged && states.size === this.#saved.size) return;
    await this.#syncFedStreams();
    const path = join(this.#dataDir, COPY_FILE);
    const entries = [...states].map(([folder, state]) => [relative(this.#dataDir, folder), state]);
    await writeFile(`${path}.new`, JSON.stringify(entries), { mode: 0o600, flush: true });
    await rename(`${path}.new`, path);
    await flushFolder(this.#dataDir);
    // nats-server drops a consumer whose configuration is empty, and every bind rewrites it.
    for (const file of reconfigured.flatMap((folder) => CONFIG_FILES.map((name) => join(folder, name))))
      if (!signal.aborted && Date.now() - modifiedAt(file) < WRITTEN_BACK_MS) await flushFile(file);
    this.#saved = states;
  }

  #readCopy(): ReadonlyMap<string, SavedState> {
    try {
      return new Map(JSON.parse(read(this.#dataDir, COPY_FILE).toString()));
    } catch {
      return new Map();
    }
  }
}

/** Syncs one consumer's files. A consumer in memory, as for a listing or a watch, has none and costs no sync. */
export async function syncConsumer(folder: string): Promise<void> {
  const flushed = await Promise.all([...CONFIG_FILES, STATE_FILE].map((name) => flushFile(join(folder, name))));
  if (flushed.includes(true)) await Promise.all([folder, dirname(folder), dirname(dirname(folder))].map(flushFolder));
}

/** Only sources and mirrors acknowledge by flow control. */
function feedsStream(folder: string): boolean {
  return read(folder, "meta.inf").includes('"ack_policy":"flow_control"');
}

function checksumOf(folder: string): string {
  return read(folder, "meta.sum").toString("latin1");
}

function modifiedAt(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Returns a file's content, which is empty if the file cannot be read, as when its consumer was just deleted. */
function read(folder: string, name: string): Buffer {
  try {
    return readFileSync(join(folder, name));
  } catch {
    return Buffer.alloc(0);
  }
}
