// Schedules messages, and cancels what is scheduled.
import { arrayOf } from "@amqp/codec10";
import type { StoredMessage } from "@amqp/jetstream";
import { scheduledTime } from "../message.ts";
import type { NewMessage } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import { cancelAll, findScheduled, reserveSequence, toCancellation, toScheduled } from "../queue/schedule.ts";
import { accept, storeSent } from "../sending.ts";
import type { Answer } from "./operation.ts";
import { BadArgument, notFound, OK, type Operation } from "./operation.ts";

/** The number of a schedule that duplicate detection has dropped. Cancelling it does nothing. */
const DUPLICATE_SEQUENCE = 0;

export const scheduleMessage: Operation = {
  right: "Send",
  moves: "Send",
  async run(body, { target, store, enlist, signal }) {
    if (target === undefined) throw new BadArgument(NO_TARGET);
    const sent = accept(
      target,
      body.each("messages").map((each) => each.binary("message")),
      store,
    );
    if ("condition" in sent) return { status: 400, ...sent };
    const messages = sent.map(({ message }) => {
      const at = scheduledTime(message);
      if (at === undefined) throw new BadArgument("a message lacks the annotation x-opt-scheduled-enqueue-time");
      return { message, at };
    });
    const sequences = await (enlist === undefined
      ? storeNumbered(
          store,
          messages.flatMap(({ message, at }) => toScheduled(target, message, at)),
          signal,
        )
      : Promise.all(messages.map(() => reserveSequence(store))));
    await enlist?.(
      messages.map(({ message, at }, index) => ({
        target,
        message,
        scheduled: toScheduled(target, message, at, sequences[index]),
      })),
    );
    return { ...OK, body: [["sequence-numbers", arrayOf("long", sequences.map(BigInt))]] };
  },
};

/** Stores all messages or none, and resolves to their sequences. A duplicate gets {@link DUPLICATE_SEQUENCE}. */
async function storeNumbered(
  store: Store,
  messages: readonly NewMessage[],
  signal: AbortSignal | undefined,
): Promise<readonly number[]> {
  const known = new Map<string, number>();
  const numbered = messages.map(
    (each): NewMessage => ({ ...each, onStored: (sequence) => known.set(each.subject, sequence) }),
  );
  await storeSent(store, numbered, signal);
  return await Promise.all(
    messages.map(
      async ({ subject }) =>
        known.get(subject) ?? (await store.get({ last_by_subj: subject }))?.sequence ?? DUPLICATE_SEQUENCE,
    ),
  );
}

export const cancelScheduledMessage: Operation = {
  right: "Send",
  async run(body, { target, store, enlist, signal }) {
    if (target === undefined) throw new BadArgument(NO_TARGET);
    const messages: StoredMessage[] = [];
    // All messages are looked up first, so that either all are cancelled or none.
    for (const sequence of new Set(body.numbers("sequence-numbers", DUPLICATE_SEQUENCE))) {
      if (sequence === DUPLICATE_SEQUENCE) continue;
      const message = await findScheduled(store, target, sequence);
      if (message === undefined) return notScheduled(sequence);
      messages.push(message);
    }
    if (enlist !== undefined) {
      await enlist(messages.map((message) => toCancellation(store, message)));
      return OK;
    }
    const late = await cancelAll(store, messages, signal);
    return late === undefined ? OK : notScheduled(late.sequence);
  },
};

function notScheduled(sequence: number): Answer {
  return notFound(`no message with the sequence number ${sequence} is scheduled here`);
}

const NO_TARGET = "nobody can send to this entity: schedule messages for its topic or queue";
