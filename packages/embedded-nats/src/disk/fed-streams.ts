/**
 * Syncs the streams that have sources or are mirrors. nats-server copies messages into them without a confirm that
 * could wait for a sync, and their origin may then remove those messages.
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { ownerOf } from "@amqp/jetstream";
import { listFolder, streamsFolder } from "./layout.ts";

/**
 * A broker can have thousands of streams beside its message stream, and gives none of them a source. A source that
 * somebody else adds to one of them is noticed within this time.
 */
const OWN_STREAM_RECHECK_MS = 60_000;

interface Configuration {
  readonly isFed: boolean;
  /** How long a change of the configuration may go unnoticed. */
  readonly recheckMs: number;
}

interface KnownStream extends Configuration {
  /** Changes with the file of the stream's configuration. */
  readonly version: string;
  readonly checkedAt: number;
}

/** Returns a function that resolves when the messages that such streams have stored so far are on the disk. */
export function createFedStreamsSync(
  dataDir: string,
  syncStream: (stream: string) => Promise<void>,
): () => Promise<void> {
  let known = new Map<string, KnownStream>();
  return async () => {
    const [before, now] = [known, performance.now()];
    known = new Map();
    // A leading dot marks a deleted stream, or a file manager's own file.
    for (const stream of listFolder(streamsFolder(dataDir)).filter((name) => !name.includes("."))) {
      const cached = before.get(stream);
      if (cached !== undefined && now - cached.checkedAt < cached.recheckMs) {
        known.set(stream, cached);
        continue;
      }
      const path = join(streamsFolder(dataDir), stream, "meta.inf");
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) continue;
      const version = `${stats.ino}/${stats.mtimeMs}/${stats.size}`;
      known.set(stream, {
        ...(cached?.version === version ? cached : readConfiguration(path)),
        version,
        checkedAt: now,
      });
    }
    await Promise.all([...known].flatMap(([stream, { isFed }]) => (isFed ? syncStream(stream) : [])));
  };
}

function readConfiguration(path: string): Configuration {
  try {
    const config = JSON.parse(readFileSync(path, "utf8"));
    const { name, sources, mirror } = config;
    const owner = ownerOf(config);
    const recheckMs = owner === undefined || owner.stream === name ? 0 : OWN_STREAM_RECHECK_MS;
    return { isFed: sources !== undefined || mirror !== undefined, recheckMs };
  } catch {
    return { isFed: true, recheckMs: 0 };
  }
}
