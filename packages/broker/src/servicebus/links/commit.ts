// Commits a transaction over entities. One atomic batch stores the sent messages, the records of the settled messages and
// their dead-letter copies. If the cleanup after that fails, a message's next delivery completes it.

import { ErrorCondition } from "@amqp/codec10";
import { errorOf } from "@amqp/engine10";
import type { Commit } from "../../amqp10/transactions/transactions.ts";
import { isUnanswered } from "../../core/ports/jetstream.ts";
import type { Log } from "../../logger.ts";
import { limitIn } from "../../nats-limits.ts";
import { QuotaError } from "../nats/quota.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage, Step } from "../queue/held-message.ts";
import type { Write } from "./transactions.ts";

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

export function committer(store: Store, log: Log): Commit<Write, HeldMessage> {
  return async (writes, settlements) => {
    const messages = withoutOverwritten(writes);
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
      const all = [...messages, ...steps.flatMap(([, step]) => step.messages)];
      const before = Math.min(
        ...suspended.map((held) => held.queue.settlement.exclusiveUntil(held)),
        ...sessions.map(({ until }) => until),
      );
      if (
        !isWhole ||
        (all.length > 0 &&
          (await store.append(all, { before, isSend: messages.length > sessions.length })) === undefined)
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
  };
}
