// Commits a transaction over entities. One atomic batch stores the sent messages, the records of the settled messages and
// their dead-letter copies. If the cleanup after that fails, a message's next delivery completes it.
import type { Commit } from "../../amqp10/transactions.ts";
import { isUnanswered } from "../../core/jetstream.ts";
import type { Log } from "../../logger.ts";
import type { NewMessage } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage, Step } from "../queue/held-message.ts";

export function committer(store: Store, log: Log): Commit<NewMessage, HeldMessage> {
  return async (messages, settlements) => {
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
    const steps: (readonly [HeldMessage, Step])[] = [];
    try {
      for (const { delivery, state } of settlements) {
        const step = await delivery.queue.settlement.prepare(delivery, state);
        if (step !== undefined) steps.push([delivery, step]);
      }
      const isWhole = steps.length === suspended.length && suspended.every(({ run, queue }) => run === queue.run);
      const all = [...messages, ...steps.flatMap(([, step]) => step.messages)];
      const before = Math.min(...suspended.map((held) => held.queue.settlement.exclusiveUntil(held)));
      if (
        !isWhole ||
        (all.length > 0 && (await store.append(all, { before, isSend: messages.length > 0 })) === undefined)
      ) {
        resumeLocks();
        return "lost";
      }
    } catch (error) {
      log.warn({ err: error }, "a transaction over Service Bus entities was not committed");
      resumeLocks();
      return isUnanswered(error) ? "unknown" : "refused";
    }
    for (const [{ queue }, step] of steps) queue.settlement.finish(step);
    return "stored";
  };
}
