/**
 * nats-server names a folder after each stream and consumer. On a file system that ignores case, as is usual on macOS
 * and Windows, two names that differ only in case would share a folder and overwrite each other's state (nats-server
 * #3789).
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { NameClash } from "../ports/jetstream.ts";

/** The folders that this process is creating, by their path in lower case. */
const creating: Map<string, string> = new Map();

/**
 * Runs `create` unless the store would give `name` the folder of another name.
 * @param storeDir the store directory of a NATS server on this machine; without it nothing is checked
 * @param stream set if `name` is one of its consumers
 * @throws NameClash
 */
export async function withOwnFolder<T>(
  {
    storeDir,
    stream,
    name,
  }: { readonly storeDir?: string | undefined; readonly stream?: string; readonly name: string },
  create: () => Promise<T>,
): Promise<T> {
  if (storeDir === undefined || !existsSync(join(storeDir, "JETSTREAM"))) return await create();
  const streams = join(storeDir, "jetstream", "$G", "streams");
  const parent = stream === undefined ? streams : join(streams, stream, "obs");
  const key = join(parent, name).toLowerCase();
  const stored = existsSync(join(parent, name)) ? readdirSync(parent) : [];
  const other = creating.get(key) ?? stored.find((each) => each.toLowerCase() === name.toLowerCase());
  if (other !== undefined && other !== name) throw new NameClash(name, other);
  creating.set(key, name);
  try {
    return await create();
  } finally {
    creating.delete(key);
  }
}
