/**
 * Syncs the streams that have sources or are mirrors. nats-server copies messages into them without a confirm that
 * could wait for a sync, and their origin may then remove those messages.
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { listFolder, streamsFolder } from "./layout.ts";

/** Returns a function that resolves when the messages that such streams have stored so far are on the disk. */
export function createFedStreamsSync(
  dataDir: string,
  syncStream: (stream: string) => Promise<void>,
): () => Promise<void> {
  /** `version` changes with the file of the stream's configuration. */
  let known = new Map<string, { readonly version: string; readonly isFed: boolean }>();
  return async () => {
    const before = known;
    known = new Map();
    // A leading dot marks a deleted stream, or a file manager's own file.
    for (const stream of listFolder(streamsFolder(dataDir)).filter((name) => !name.includes("."))) {
      const path = join(streamsFolder(dataDir), stream, "meta.inf");
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) continue;
      const version = `${stats.ino}/${stats.mtimeMs}/${stats.size}`;
      const cached = before.get(stream);
      known.set(stream, cached?.version === version ? cached : { version, isFed: mayBeFed(path) });
    }
    await Promise.all([...known].flatMap(([stream, { isFed }]) => (isFed ? syncStream(stream) : [])));
  };
}

function mayBeFed(configuration: string): boolean {
  try {
    const { sources, mirror } = JSON.parse(readFileSync(configuration, "utf8"));
    return sources !== undefined || mirror !== undefined;
  } catch {
    return true;
  }
}
