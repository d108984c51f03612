/**
 * Decodes a queue's kind of storage from its record. Only this file reads the stored fields, and only the topology
 * leader writes them: in `queue-lifecycle.ts`, `conversion.ts` and `consumer-restorer.ts`.
 */
import type { QueueRecord, ServerRun } from "@amqp/topology";
import { endsWithBroker, type QueueKind } from "../specs.ts";

interface Stored<Kind extends string, Epoch extends string | undefined> {
  readonly kind: Kind;
  /** The key that signs the queue's checkpoints; undefined if none are stored. */
  readonly epoch: Epoch;
  /** The queue may still have a consumer of its former kind, or already have one of its next kind. */
  readonly isConverting: boolean;
  /** On a cluster, the server of its consumer in memory. The record names it until that consumer has been replaced. */
  readonly server: ServerRun | undefined;
}

/** Where a queue's acknowledgements are kept. */
export type QueueStorage =
  /**
   * The state is in a consumer with files, and on a cluster a Raft group. A stream queue counts as this kind, because
   * its stream costs the same.
   */
  | Stored<"replicated", undefined>
  /**
   * The state is in a consumer that NATS may keep in memory, on one server. A queue without an epoch ends with its
   * connection or the broker.
   */
  | Stored<"memory", string | undefined>
  /**
   * The state is in the queue's owner, which gets the messages from its gateway's reader. Only an exclusive queue has
   * no epoch.
   */
  | Stored<"reader", string | undefined>;

export type StorageKind = QueueStorage["kind"];

/** A record, or the declaration of a queue that has none yet. */
type StorageFields = QueueKind & Pick<QueueRecord, "epoch" | "reader" | "server" | "isConverting">;

export function storageOf(queue: StorageFields): QueueStorage;
export function storageOf(queue: StorageFields | undefined): QueueStorage | undefined;
export function storageOf(queue: StorageFields | undefined): QueueStorage | undefined {
  if (queue === undefined) return undefined;
  const { epoch, server } = queue;
  const isConverting = queue.isConverting === true;
  if (queue.reader === (epoch ?? "")) return { kind: "reader", epoch, isConverting, server };
  if (epoch !== undefined || endsWithBroker(queue)) return { kind: "memory", epoch, isConverting, server };
  return { kind: "replicated", epoch, isConverting, server };
}

const TRAITS: Readonly<Record<StorageKind, { readonly usesReader: boolean; readonly isUnreplicated: boolean }>> = {
  replicated: { usesReader: false, isUnreplicated: false },
  memory: { usesReader: false, isUnreplicated: true },
  reader: { usesReader: true, isUnreplicated: true },
};

/** Whether the queue has no consumer, and its owner gets its messages from the gateway's reader. */
export function usesReader(queue: StorageFields | undefined): boolean {
  return queue !== undefined && TRAITS[storageOf(queue).kind].usesReader;
}

/** Whether the queue's position may be in memory only, so that its loss is routine. */
export function isUnreplicated(queue: StorageFields): boolean {
  return TRAITS[storageOf(queue).kind].isUnreplicated;
}

export function storesCheckpoints(queue: StorageFields | undefined): boolean {
  return storageOf(queue)?.epoch !== undefined;
}

/** A converting queue stores checkpoints, but may not have had its first one. */
export function reliesOnCheckpoints(queue: StorageFields): boolean {
  const { epoch, isConverting } = storageOf(queue);
  return epoch !== undefined && !isConverting;
}

/** Whether the queue costs files, and on a cluster a Raft group. A converting one may. */
export function countsAsReplicated(queue: StorageFields): boolean {
  return !endsWithBroker(queue) && !reliesOnCheckpoints(queue);
}
