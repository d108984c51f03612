/**
 * Resources that connections share by key, such as a tenant's virtual host or a login's NATS connections. A resource is
 * opened for its first user and closed some time after its last.
 *
 *   opening ──► open, in use ⇄ open, unused ── a while, and nothing would be lost ──► closing ──► (none)
 *      └─ it cannot be opened: all who wait for it are refused, and the next one tries again
 */
import { JetStreamUnavailable } from "@amqp/core/ports";

export interface Resource {
  /** Whether closing it while it is unused would lose something. */
  readonly holdsTransient: boolean;
  /** Closes the resource. Never rejects. */
  close(): Promise<void>;
}

/** One use of a resource. */
export interface Reference<T> {
  readonly resource: T;
  /** Ends this use of the resource. Call it only once. */
  leave(): void;
}

/** To a client that logs in now, the broker is unreachable. */
class Stopping extends JetStreamUnavailable {
  override readonly name: string = "Stopping";
}

interface Entry<T> {
  readonly key: string;
  readonly resource: Promise<T>;
  uses: number;
  timer: NodeJS.Timeout | undefined;
  closing: Promise<void> | undefined;
}

export class RefCounted<T extends Resource> {
  readonly #linger: number;
  readonly #entries: Map<string, Entry<T>> = new Map<string, Entry<T>>();
  /** Including those that were dropped, until they are closed. */
  readonly #all: Set<Entry<T>> = new Set<Entry<T>>();
  #closed: boolean = false;

  /** `linger`: milliseconds for which a resource stays open while it is unused. */
  constructor(linger: number) {
    this.#linger = linger;
  }

  /** The number of open resources. */
  get size(): number {
    return this.#all.size;
  }

  /** The keys of the open resources. */
  get keys(): readonly string[] {
    return [...this.#entries.keys()];
  }

  /** Takes a reference to a resource, opening it if necessary. Rejects with the error of `open`. */
  async use(key: string, open: () => Promise<T>): Promise<Reference<T>> {
    for (;;) {
      if (this.#closed) throw new Stopping("the broker is stopping");
      const present = this.#entries.get(key);
      if (present?.closing !== undefined) {
        await present.closing;
        continue;
      }
      const entry = present ?? this.#open(key, open);
      clearTimeout(entry.timer);
      entry.uses++;
      return { resource: await entry.resource, leave: () => this.#leave(entry) };
    }
  }

  /** Makes the next use of this key open a new resource. The old one is closed when its uses have ended. */
  drop(key: string): void {
    this.#entries.delete(key);
  }

  /** After all uses have ended: closes all. */
  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all(
      [...this.#all].map(async (entry) => {
        clearTimeout(entry.timer);
        await (entry.closing ?? entry.resource.then((resource) => resource.close()).catch(() => undefined));
      }),
    );
    this.#entries.clear();
    this.#all.clear();
  }

  #open(key: string, open: () => Promise<T>): Entry<T> {
    const resource = open();
    const entry: Entry<T> = { key, resource, uses: 0, timer: undefined, closing: undefined };
    this.#entries.set(key, entry);
    this.#all.add(entry);
    resource.catch(() => this.#forget(entry));
    return entry;
  }

  #leave(entry: Entry<T>): void {
    if (--entry.uses === 0) this.#wait(entry);
  }

  #wait(entry: Entry<T>): void {
    entry.timer = setTimeout(() => void this.#retire(entry), this.#linger);
    entry.timer.unref();
  }

  async #retire(entry: Entry<T>): Promise<void> {
    const resource = await entry.resource;
    if (entry.uses > 0 || this.#closed || entry.closing !== undefined) return;
    if (resource.holdsTransient) {
      this.#wait(entry);
      return;
    }
    entry.closing = resource.close().finally(() => this.#forget(entry));
    await entry.closing;
  }

  #forget(entry: Entry<T>): void {
    this.#all.delete(entry);
    if (this.#entries.get(entry.key) === entry) this.#entries.delete(entry.key);
  }
}
