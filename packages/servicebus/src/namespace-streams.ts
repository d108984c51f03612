// The streams of the namespaces that have their own. Every gateway keeps all of them open: scheduled messages need no
// client, and the key of a single entity does not name its namespace.

import { decodePlacement, NAMESPACE_ROOT, type Placement, tenantStreamName } from "@amqp/core/nats";
import { BOOT_WAIT_MS, childLogger, openEventually } from "@amqp/core/ports";
import type { NatsConnections } from "@amqp/jetstream/internal";
import type { Bucket, Watch } from "@amqp/topology";
import { atMost } from "@amqp/util";
import { pathFromToken, tokenOf } from "./descriptions/addresses.ts";
import { EntityStream, type EntityStreamOptions } from "./entity-stream.ts";
import { cacheOf } from "./nats/cache-names.ts";

export interface NamespaceStreamsOptions {
  readonly placement: Placement;
  readonly bucket: Bucket;
  connect(): Promise<NatsConnections & { close(): Promise<void> }>;
}

const KEY_PREFIX = "n.";

export class NamespaceStreams {
  readonly #options: EntityStreamOptions & NamespaceStreamsOptions;
  readonly #shared: EntityStream;
  readonly #opening: Map<string, Promise<EntityStream>> = new Map();
  readonly #own: Map<string, { readonly stream: EntityStream; close(): Promise<void> }> = new Map();
  readonly #closed: AbortController = new AbortController();
  #watch: Watch | undefined;

  constructor(shared: EntityStream, options: EntityStreamOptions & NamespaceStreamsOptions) {
    this.#shared = shared;
    this.#options = options;
  }

  /** The shared stream first. */
  get all(): readonly EntityStream[] {
    return [this.#shared, ...this.#own.values().map(({ stream }) => stream)];
  }

  /** Opens the existing streams, and from now on those that other gateways create. */
  async follow(): Promise<void> {
    const { bucket, log } = this.#options;
    const { signal } = this.#closed;
    this.#watch = await bucket.within(KEY_PREFIX).watch({
      entry: ({ key, value }) => {
        if (value === undefined || decodePlacement(value) === undefined) return;
        void openEventually("namespace", pathFromToken(key), { log, signal }, (name) => this.open(name));
      },
      // The watch of the topology, on the same bucket, reports it.
      lost: () => undefined,
    });
    await atMost(BOOT_WAIT_MS, Promise.allSettled(this.#opening.values()));
  }

  /** The stream of a namespace that {@link open} has resolved for. */
  of(namespace: string): EntityStream {
    return this.#own.get(namespace)?.stream ?? this.#shared;
  }

  async open(namespace: string): Promise<EntityStream> {
    if (namespace === "") return this.#shared;
    this.#closed.signal.throwIfAborted();
    const opening = this.#opening.getOrInsertComputed(namespace, () => this.#open(namespace));
    try {
      return await opening;
    } catch (error) {
      if (this.#opening.get(namespace) === opening) this.#opening.delete(namespace);
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#watch?.stop();
    await Promise.allSettled(this.#opening.values());
    await Promise.all([...this.#own.values()].map(({ close }) => close()));
  }

  async #open(namespace: string): Promise<EntityStream> {
    const { placement, connect, owner, stream: sharedName } = this.#options;
    const log = childLogger(this.#options.log, { namespace });
    const token = tokenOf(namespace);
    const own = await placement.of({
      kind: "namespaces",
      name: namespace,
      key: KEY_PREFIX + token,
      stream: tenantStreamName(sharedName, namespace),
      isOnSharedStream: async () => this.#shared.namespaces.has(namespace),
      log,
    });
    if (own === undefined) return this.#shared;
    const pair = await connect();
    const { publishing, delivering } = pair;
    const { stream: name, replicas, maxBytes, tags } = own;
    const root = `${NAMESPACE_ROOT}.${token}`;
    const tenant = { root, announcements: cacheOf(owner?.bucket, root), tags };
    const options = { ...this.#options, publishing, delivering, stream: name, replicas, maxBytes, tenant, log };
    const stream = await EntityStream.open(options).catch(async (error: unknown) => {
      await pair.close();
      throw error;
    });
    this.#own.set(namespace, { stream, close: () => stream.close().finally(() => pair.close()) });
    return stream;
  }
}
