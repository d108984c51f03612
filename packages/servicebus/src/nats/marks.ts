// Marks make a write idempotent. A mark is a message that expects to be the first on its subject, and is stored in one
// batch with the messages that carry it. A message whose mark already exists is a duplicate, and is left out.
import { EMPTY, type NewMessage, ttlHeader } from "./batches.ts";

/** Creates a mark on `subject` that expires after `expiry` milliseconds. */
export function toMark(subject: string, expiry: number): NewMessage {
  const headers = { "Nats-Expected-Last-Subject-Sequence": "0", "Nats-TTL": ttlHeader(expiry) };
  return { subject, headers, payload: EMPTY };
}

/** Attaches a mark to the messages, so that none is stored if the mark exists. */
export function marked(messages: readonly NewMessage[], mark: NewMessage | undefined): readonly NewMessage[] {
  if (mark === undefined) return messages;
  // A message that is forwarded in a circle passes an entity twice, and a batch takes one mark for each subject.
  const isOther = ({ subject }: NewMessage): boolean => subject !== mark.subject;
  return messages.map((each) => ({ ...each, marks: [mark, ...(each.marks ?? []).filter(isOther)] }));
}

/** All marks of some messages, each once. */
export function marksOf(messages: readonly NewMessage[]): readonly NewMessage[] {
  return [...new Set(messages.flatMap(({ marks = [] }) => marks))];
}

/** Removes duplicates within the list: messages whose mark has the subject of an earlier message's mark. */
export function withoutRepeated(messages: readonly NewMessage[]): readonly NewMessage[] {
  const first = new Map<string, NewMessage>();
  return messages.filter(({ marks = [] }) => {
    const isNew = marks.every((mark) => (first.get(mark.subject) ?? mark) === mark);
    if (isNew) for (const mark of marks) first.set(mark.subject, mark);
    return isNew;
  });
}

/** Removes the messages that have a mark on one of these subjects. */
export function withoutMarked(messages: readonly NewMessage[], subjects: ReadonlySet<string>): readonly NewMessage[] {
  return messages.filter(({ marks = [] }) => !marks.some(({ subject }) => subjects.has(subject)));
}

/**
 * The marks by which duplicate detection has left messages out. `existing`: the subjects that had a mark before this
 * write.
 */
export function duplicatesAmong(messages: readonly NewMessage[], existing: ReadonlySet<string>): readonly NewMessage[] {
  const first = new Map(
    marksOf(messages)
      .toReversed()
      .map((mark) => [mark.subject, mark]),
  );
  const isRepeated = (mark: NewMessage): boolean => existing.has(mark.subject) || first.get(mark.subject) !== mark;
  const causes = new Set(messages.flatMap(({ marks }) => marks?.find(isRepeated) ?? []));
  return [...causes].filter(({ markOf }) => markOf !== undefined);
}
