// Commits a transaction over entities. One atomic batch stores the sent messages, the records of the settled messages and
// their dead-letter copies. If the cleanup after that fails, a message's next delivery completes it.

import { ErrorCondition } from "@amqp/codec10";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import type { Commit } from "../../amqp10/transactions/transactions.ts";
import { isUnanswered } from "../../core/ports/jetstream.ts";
import type { Log } from "../../logger.ts";
import { limitIn } from "../../nats-limits.ts";
import { pathFromToken, TEMPORARY_PREFIX, tokenIn, withoutNamespace } from "../entities/addresses.ts";
import { type Entities, missing } from "../entities/entities.ts";
import { storedBytes } from "../nats/admission.ts";
import { MAX_BATCH_MESSAGES, type NewMessage } from "../nats/batches.ts";
import { marksOf } from "../nats/marks.ts";
import { QuotaError } from "../nats/quota.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage, Step } from "../queue/held-message.ts";
import type { Write } from "./transactions.ts";

/** NATS keeps a batch in memory. */
const MAX_COPIED_BYTES: number = 32 * 1024 * 1024;
const SESSION_ENDED = errorOf(ErrorCondition.TRANSACTION_ROLLBACK, "the session lock was lost before the commit");
const NOT_SCHEDULED = errorOf(
  ErrorCondition.TRANSACTION_ROLLBACK,
  "a cancelled message was no longer scheduled at the commit",
);

/** Keeps only the last state of each session: JetStream allows one rollup per subject in a batch. */
function withoutOverwritten(writes: readonly Write[]): readonly Write[] {
  const last = new Map(writes.map((write) => [write.subject, write]));
  return writes.filter((write) => write.session === undefined || last.get(write.subject) === write);
}

/**
 * The messages to store for these writes. If the copies for all subscriptions exceed `room`, each message of a topic is stored
 * once, as due, and copied after the commit.
 */
function toMessages(writes: readonly Write[], room: number): readonly NewMessage[] {
  const copies = writes.flatMap((write) => write.copies ?? write);
  if (copies.length + marksOf(copies).length <= room && storedBytes(copies) <= MAX_COPIED_BYTES) return copies;
  // All messages of such a topic take the same way, to keep their order.
  const wide = new Set(writes.flatMap(({ subject, copies = [] }) => (copies.length > 1 ? subject : [])));
  return writes.flatMap((write) => (wide.has(write.subject) ? write : (write.copies ?? write)));
}

/**
 * Omits the messages for subscriptions and temporary entities that were deleted since the send, because nobody wants them. If another
 * destination was deleted, the transaction fails as a send to it would.
 */
function withoutDeleted(writes: readonly Write[], root: string, entities: Entities): readonly Write[] | ErrorInput {
  const isServed = ({ subject }: NewMessage): boolean => {
    const token = tokenIn(root, subject);
    // A subscription may be called "dlq".
    return (
      (entities.findByToken(token) ?? entities.findByToken(token.replace(/\$dlq(\$transfer)?$/, ""))) !== undefined
    );
  };
  for (const each of writes.flatMap((write) => (write.copies === undefined ? [] : [write, ...write.copies]))) {
    const token = tokenIn(root, each.subject);
    if (token.includes("$") || isServed(each)) continue;
    const path = pathFromToken(token);
    if (!withoutNamespace(path).startsWith(TEMPORARY_PREFIX))
      return errorOf(ErrorCondition.TRANSACTION_ROLLBACK, missing(path));
  }
  return writes.flatMap((write) => {
    if (write.copies === undefined) return write;
    return isServed(write) ? { ...write, copies: write.copies.filter(isServed) } : [];
  });
}

/** Omits the messages that are already settled. Fails only after all writes have ended, so that a rollback sees their records. */
async function prepareAll(
  settlements: Parameters<Commit<Write, HeldMessage>>[1],
): Promise<readonly (readonly [HeldMessage, Step])[]> {
  const preparing = settlements.map(async ({ delivery, state }) => {
    const step = await delivery.queue.settlement.prepare(delivery, state);
    return step === undefined ? [] : [[delivery, step] as const];
  });
  await Promise.allSettled(preparing);
  return (await Promise.all(preparing)).flat();
}

export function committer(store: Store, entities: Entities, log: Log): Commit<Write, HeldMessage> {
  return async (writes, settlements) => {
    const messages = withoutDeleted(withoutOverwritten(writes), store.root, entities);
    return "condition" in messages ? messages : await commit(store, log, messages, settlements);
  };
}

async function commit(
  store: Store,
  log: Log,
  ...[messages, settlements]: Parameters<Commit<Write, HeldMessage>>
): ReturnType<Commit<Write, HeldMessage>> {
  const sessions = messages.flatMap(({ session }) => session ?? []);
  if (sessions.some(({ ending }) => ending !== undefined)) return SESSION_ENDED;
  const suspended: HeldMessage[] = [];
  const resumeLocks = (): void => {
    for (const held of suspended) held.queue.settlement.resume(held);
  };
  for (const { delivery } of settlements) {
    if (!delivery.queue.settlement.suspend(delivery)) {
      resumeLocks();
      return "lost";
    }
    suspended.push(delivery);
  }
  let steps: readonly (readonly [HeldMessage, Step])[];
  try {
    steps = await prepareAll(settlements);
    const isWhole = steps.length === suspended.length && suspended.every(({ run, queue }) => run === queue.run);
    const records = steps.flatMap(([, step]) => step.messages);
    const all = [...toMessages(messages, store.maxBatchMessages - records.length), ...records];
    if (all.length + marksOf(all).length > MAX_BATCH_MESSAGES) {
      resumeLocks();
      return "too-many";
    }
    const before = Math.min(
      ...suspended.map((held) => held.queue.settlement.exclusiveUntil(held)),
      ...sessions.map(({ until }) => until),
    );
    if (
      !isWhole ||
      (all.length > 0 && (await store.append(all, { before, isSend: messages.length > sessions.length })) === undefined)
    ) {
      resumeLocks();
      return settlements.length === 0 ? NOT_SCHEDULED : "lost";
    }
  } catch (error) {
    log.warn({ err: error }, "a transaction over Service Bus entities was not committed");
    resumeLocks();
    if (error instanceof QuotaError) return "full";
    if (limitIn(String(error)) !== undefined) throw error;
    return isUnanswered(error) ? "unknown" : "refused";
  }
  for (const [{ queue }, step] of steps) queue.settlement.finish(step);
  return "stored";
}
