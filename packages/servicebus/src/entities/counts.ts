// How many messages entities hold. JetStream counts them by their subjects, of one entity or of all, in one answer.
import { TRANSFER_SUFFIX } from "../descriptions/addresses.ts";
import type { Store } from "../nats/store.ts";

/** A list of about this many subjects costs as much as the requests that count one entity. */
const SUBJECTS_PER_ENTITY = 500;

/** Messages of an entity by where they are; a topic has scheduled ones alone. */
export interface MessageCounts {
  readonly active: number;
  readonly deadLetter: number;
  readonly scheduled: number;
}

/** The same with the entity's path: `orders`, `events/Subscriptions/billing`; `run-1:orders` in the namespace of a key. */
export interface EntityStatus extends MessageCounts {
  readonly path: string;
}

export interface StoredMessageCounts extends MessageCounts {
  readonly transferDeadLetter: number;
}

/** Returns a function from an entity's token to its counts, for so many entities. Each session and schedule adds a subject. */
export async function counterOf(
  store: Store,
  entities: number,
): Promise<(token: string) => Promise<StoredMessageCounts>> {
  if (entities <= 1 || (await store.state()).subjects > entities * SUBJECTS_PER_ENTITY)
    return (token) => countOne(store, token);
  const countsOf = countsIn(await store.subjects(`${store.root}.*.m.>`), store.root);
  return async (token) => ({ ...countsOf(token), transferDeadLetter: countsOf(token + TRANSFER_SUFFIX).active });
}

async function countOne(store: Store, token: string): Promise<StoredMessageCounts> {
  const count = (subjects: string): Promise<number> => store.count(`${store.root}.${token}${subjects}`);
  const [due, active, sessions, scheduled, deadLetter, transferDeadLetter] = await Promise.all([
    count(".m.due"),
    count(".m.active"),
    count(".m.session.*"),
    count(".m.scheduled.*"),
    count("$dlq.m.>"),
    count(`${TRANSFER_SUFFIX}.m.>`),
  ]);
  return { active: active + sessions + due, deadLetter, scheduled, transferDeadLetter };
}

/** Returns a function from an entity's token to its counts. `subjects`: the number of messages on each subject. */
export function countsIn(subjects: ReadonlyMap<string, number>, root: string): (token: string) => MessageCounts {
  const held = new Map<string, number>();
  for (const [subject, count] of subjects) {
    const [token = "", , state] = subject.slice(root.length + 1).split(".", 3);
    const where = state === "scheduled" ? `${token}.scheduled` : token;
    held.set(where, (held.get(where) ?? 0) + count);
  }
  const count = (where: string): number => held.get(where) ?? 0;
  return (token) => ({
    active: count(token),
    deadLetter: count(`${token}$dlq`),
    scheduled: count(`${token}.scheduled`),
  });
}
