// How many messages entities hold. JetStream counts them by their subjects, of one entity or of all, in one answer.

import type { Store } from "../nats/store.ts";
import { tokensOf } from "./deletion.ts";
import type { EntityRecord } from "./records.ts";

/** A list of about this many subjects costs as much as the requests that count one entity. */
const SUBJECTS_PER_ENTITY = 500;

/** Messages of an entity by where they are; a topic has scheduled ones alone. */
export interface MessageCounts {
  readonly active: number;
  readonly deadLetter: number;
  readonly scheduled: number;
}

/**
 * Message counts with the entity's path: `orders`, `events/Subscriptions/billing`; `run-1:orders` in the namespace of a
 * key.
 */
export interface EntityStatus extends MessageCounts {
  readonly path: string;
}

export interface StoredMessageCounts extends MessageCounts {
  readonly transferDeadLetter: number;
}

type Counted = Pick<EntityRecord, "kind" | "path">;

/** Returns a function that counts one entity, for so many entities. Each session and schedule adds a subject. */
export async function counterOf(
  store: Store,
  entities: number,
): Promise<(entity: Counted) => Promise<StoredMessageCounts>> {
  if (entities <= 1 || (await store.state()).subjects > entities * SUBJECTS_PER_ENTITY)
    return (entity) => countOne(store, entity);
  const countsOf = countsIn(await store.subjects(`${store.root}.*.m.>`), store.root);
  return async (entity) => countsOf(entity);
}

async function countOne(store: Store, entity: Counted): Promise<StoredMessageCounts> {
  const [own, dead, transfer] = tokensOf(entity);
  const count = (token: string | undefined, states: string): Promise<number> | number =>
    token === undefined ? 0 : store.count(`${store.root}.${token}.m.${states}`);
  const [due, active, sessions, scheduled, deadLetter, transferDeadLetter] = await Promise.all([
    count(own, "due"),
    count(own, "active"),
    count(own, "session.*"),
    count(own, "scheduled.*"),
    count(dead, ">"),
    count(transfer, ">"),
  ]);
  return { active: active + sessions + due, deadLetter, scheduled, transferDeadLetter };
}

/** Returns a function that counts one entity. `subjects`: the number of messages on each subject. */
export function countsIn(
  subjects: ReadonlyMap<string, number>,
  root: string,
): (entity: Counted) => StoredMessageCounts {
  const held = new Map<string, number>();
  for (const [subject, count] of subjects) {
    const [token = "", , state] = subject.slice(root.length + 1).split(".", 3);
    const where = state === "scheduled" ? `${token}.scheduled` : token;
    held.set(where, (held.get(where) ?? 0) + count);
  }
  return (entity) => {
    const tokens = tokensOf(entity);
    const [active = 0, deadLetter = 0, transferDeadLetter = 0] = tokens.map((token) => held.get(token));
    return { active, deadLetter, scheduled: held.get(`${tokens[0]}.scheduled`) ?? 0, transferDeadLetter };
  };
}
