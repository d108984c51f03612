// The calls of a store to the entities that it holds.

import type { Message } from "@amqp/codec10";
import type { Discard } from "@amqp/core/ports";

/** A message that ends without a receiver. */
export type EntityDiscard = Omit<Discard, "kind" | "name" | "message"> & { readonly message?: Message | undefined };

export interface StoreListener {
  /** Called after a standalone server has restarted, and so has forgotten which messages are held. */
  readonly restarted: () => void;
  /** Counts a discard for the entity that has this subject. */
  readonly discarded: (subject: string, discard: EntityDiscard) => void;
  /** Removes expired messages, before a send is refused. */
  readonly makeRoom: () => Promise<void>;
  /** False for the subject of an entity that was deleted. */
  readonly isServed: (subject: string) => boolean;
}

/** The listener of a visitor, which serves no clients and does no background work. */
export const NO_LISTENER: StoreListener = {
  restarted: () => undefined,
  discarded: () => undefined,
  makeRoom: async () => undefined,
  isServed: () => true,
};
