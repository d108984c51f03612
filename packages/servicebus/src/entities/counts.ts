// How many messages entities hold. JetStream counts them by their subjects, of one entity or of all, in one answer.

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
