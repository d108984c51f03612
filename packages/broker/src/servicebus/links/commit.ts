// Commits a transaction over entities: in one atomic batch are stored what its client has sent, what has changed of the messages
// that it has settled, and the copies of those that go to dead-letter queues. What is left to do then, the next delivery does where
// it fails.
import type { Commit } from "../../amqp10/transactions.ts";
import { isUnanswered } from "../../core/jetstream.ts";
import type { Log } from "../../logger.ts";
import type { NewMessage } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage, Step } from "../queue/queue.ts";

export function committer(store: Store, log: Log): Commit<NewMessage, HeldMessage> {
  return async (messages, settlements) => {
    const suspended: HeldMessage[] = [];
    const giveUp = (): void => {
      for (const held of suspended) held.queue.resume(held);
    };
    for (const { delivery } of settlements) {
      if (!delivery.queue.suspend(delivery)) {
        giveUp();
        return "lost";
      }
      suspended.push(delivery);
    }
    const steps: (readonly [HeldMessage, Step])[] = [];
    try {
      for (const { delivery, state } of settlements) {
        const step = await delivery.queue.prepare(delivery, state);
        if (step !== undefined) steps.push([delivery, step]);
      }
      const isWhole = steps.length === suspended.length && suspended.every(({ run, queue }) => run === queue.run);
      const all = [...messages, ...steps.flatMap(([, step]) => step.messages)];
      const before = Math.min(...suspended.map((held) => held.queue.endOf(held)));
      if (
        !isWhole ||
        (all.length > 0 && (await store.append(all, { before, isSend: messages.length > 0 })) === undefined)
      ) {
        giveUp();
        return "lost";
      }
    } catch (error) {
      log.warn({ err: error }, "a transaction over Service Bus entities was not committed");
      giveUp();
      return isUnanswered(error) ? "unknown" : "refused";
    }
    for (const [{ queue }, step] of steps) queue.finish(step);
    return "stored";
  };
}
