// Opens the Service Bus streams for a short-lived program, which serves no clients and does no background work.

import type { NatsConnections } from "@amqp/jetstream/internal";
import { Entities } from "../entities/entities.ts";
import { EntityRecords } from "../entities/records.ts";
import { cacheOf } from "../nats/cache-names.ts";
import { listNamespaceStreams } from "../nats/namespace-list.ts";
import { Store, type StoreOptions } from "../nats/store.ts";
import { type ExploredStream, ServiceBusExplorer } from "./explorer.ts";

/** `connect` opens the connections for a namespace's own stream. */
export async function visitEntities<T>(
  options: StoreOptions & { connect(): Promise<NatsConnections & { close(): Promise<void> }> },
  use: (explorer: ServiceBusExplorer) => Promise<T>,
): Promise<T> {
  const closers: (() => Promise<void> | void)[] = [];
  const open = async (given: StoreOptions): Promise<ExploredStream> => {
    const store = new Store({ ...given, visits: true });
    const records: EntityRecords = new EntityRecords(store, (path) => entities.update(path));
    const entities = new Entities(records, store);
    closers.push(
      () => store.close(),
      () => entities.close(),
    );
    await store.open();
    await records.open();
    return { entities, records, store };
  };
  try {
    const shared = await open(options);
    const listed = await listNamespaceStreams(options.publishing, options.domain);
    const own = new Map<string, Promise<ExploredStream>>();
    const of = async (namespace: string): Promise<ExploredStream> => {
      const { stream, root } = listed.get(namespace) ?? {};
      if (stream === undefined || root === undefined) return shared;
      const opening =
        own.get(namespace) ??
        options.connect().then((pair) => {
          closers.push(() => pair.close());
          const tenant = { root, announcements: cacheOf(options.owner?.bucket, root), tags: undefined };
          return open({ ...options, publishing: pair.publishing, delivering: pair.delivering, stream, tenant });
        });
      own.set(namespace, opening);
      return await opening;
    };
    const all = async (): Promise<readonly ExploredStream[]> => {
      const streams = [shared];
      for (const namespace of listed.keys()) streams.push(await of(namespace));
      return streams;
    };
    return await use(new ServiceBusExplorer({ of, all }));
  } finally {
    for (const close of closers.reverse()) await close();
  }
}
