// Scheduled messages. JetStream keeps each on its own subject and, when due, publishes it to the entity as a new
// message. Until then a client can cancel it by its sequence number.
import { randomUUID } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { StoredMessage } from "@amqp/jetstream/internal";
import { cancelling } from "@amqp/jetstream/internal";
import { natsNow } from "@amqp/jetstream/util";
import { MessageState } from "../annotations.ts";
import { readMessage, scheduledTime, withState } from "../message.ts";
import { type NewMessage, toTransient } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import type { Store } from "../nats/store.ts";
import type { Target } from "./target.ts";

/** The counterpart of `copiesOf` for a scheduled message. `at` is in milliseconds since the epoch. */
export function toScheduled(
  target: Target,
  message: Message,
  at: number,
  id: string | number = randomUUID(),
): readonly NewMessage[] {
  const { scheduled, due, duplicates } = target;
  const headers = { "Nats-Schedule": `@at ${new Date(at).toISOString()}`, "Nats-Schedule-Target": due };
  const stored = { subject: `${scheduled}.${id}`, headers, payload: withState(message, MessageState.SCHEDULED).octets };
  const dueCopies = (): readonly NewMessage[] => target.copies(message);
  return marked([{ ...stored, dueCopies }], duplicates?.idOf(message));
}

/**
 * Uses up a sequence number for a message that is scheduled in a transaction, whose client needs the number before the
 * message is stored. It becomes the `id` of {@link toScheduled}.
 */
export async function reserveSequence(store: Store): Promise<number> {
  const sequence = await store.append([toTransient(`${store.root}.$reserved`)], { kind: "upkeep" });
  if (sequence === undefined) throw new Error("JetStream refused an unconditional write");
  return sequence;
}

/** Finds a scheduled message by its own or its reserved sequence number. */
export async function findScheduled(
  store: Store,
  { scheduled }: Target,
  sequence: number,
): Promise<StoredMessage | undefined> {
  const message = await store.get({ seq: sequence });
  return message?.subject.startsWith(scheduled) === true
    ? message
    : await store.get({ last_by_subj: `${scheduled}.${sequence}` });
}

/** Cancels schedules in one write. Resolves to one that may have fired first, if any. */
export async function cancelAll(
  store: Store,
  schedules: readonly StoredMessage[],
  signal: AbortSignal | undefined,
): Promise<StoredMessage | undefined> {
  const isDue = ({ payload }: StoredMessage): boolean => (scheduledTime(readMessage(payload)) ?? 0) <= natsNow();
  if (schedules.length > 1) {
    const fits = schedules.length <= store.maxBatchMessages;
    const writes = schedules
      .map((each) => toCancellation(store, each))
      .map((each) => (fits ? each : withoutCondition(each)));
    // After a failure the deletions below finish the work. They need no room in the stream.
    const last = await store.append(writes, { kind: "upkeep", signal }).catch(() => undefined);
    if (last !== undefined) return fits ? undefined : schedules.find(isDue);
  }
  signal?.throwIfAborted();
  const removed = await Promise.all(schedules.map(({ sequence }) => store.remove(sequence)));
  // A schedule that is gone before its time was cancelled, as by an attempt whose answer was lost.
  return schedules.find((each, at) => removed[at]?.count === 0 && isDue(each));
}

/** The journal takes no conditions. */
function withoutCondition({ headers = {}, ...message }: NewMessage): NewMessage {
  const kept = Object.entries(headers).filter(([name]) => !name.startsWith("Nats-Expected-"));
  return { ...message, headers: Object.fromEntries(kept) };
}

/**
 * A message that makes JetStream delete a schedule. Its batch is refused if the schedule has fired or was cancelled.
 */
export function toCancellation(store: Store, schedule: StoredMessage): NewMessage {
  return toTransient(`${store.root}.$cancelled`, cancelling(schedule));
}
