/**
 * Keeps a shovel from using up the delivery limit of another broker's quorum queue. That broker counts each return of a
 * message, also the one that a crash of this gateway causes, and does not tell its limit.
 *
 * A copy at the end of the queue starts the count again, but changes the order. A message that has failed once may
 * have been returned with a whole prefetch of others, so it stays in its place as long as the shovel can hold it.
 * If the source takes no copy, the shovel is halted in advance, so that a crash costs one delivery and no more.
 */

/** With this limit, which is the lowest that the guide allows, the next return would drop the message. */
const MAX_HELD_FAILURES = 2;

/** The earlier deliveries of a message, which count towards a limit. */
export interface FailedDeliveries {
  readonly count: number;
  /** Replaces the message by a copy at the end of its queue. */
  requeueCopy(): Promise<void>;
  /** Rejects if the shovel's login may not write a copy. */
  checkCopy(): Promise<void>;
}

type HeldMessages = Set<{ readonly message: { readonly failures?: FailedDeliveries | undefined } }>;

/** Stores why the shovel must not start again by itself, or that it may. Never rejects. */
export type Halt = (reason: string | undefined) => Promise<void>;

/** Completes the reason of a halted shovel. */
export function withRestart(reason: string): string {
  return `${reason}. Remove the cause, and restart the shovel`;
}

export function isAtRisk(held: HeldMessages): boolean {
  return held.values().some(({ message }) => message.failures !== undefined);
}

/** Its methods remove the replaced messages from `held`, and never reject. `cause` tells why those were not stored. */
export class DeliveryLimitGuard {
  /** Set while a held message cannot be copied. */
  hazard: string | undefined;
  readonly #halt: Halt;
  readonly #checked: WeakSet<FailedDeliveries> = new WeakSet();

  constructor(halt: Halt) {
    this.#halt = halt;
  }

  /** Prepares the messages that the destination has refused for a crash. */
  async beforeWait(held: HeldMessages, cause: string): Promise<void> {
    // A broker that has not answered may still store each copy, so a failed one is not repeated at every attempt.
    if (this.hazard === undefined) await this.#protect(held, cause, MAX_HELD_FAILURES);
  }

  async beforeReturn(held: HeldMessages, cause: string): Promise<void> {
    await this.#protect(held, cause, 1);
    await this.afterStore(held);
  }

  async afterStore(held: HeldMessages): Promise<void> {
    if (this.hazard === undefined || isAtRisk(held)) return;
    this.hazard = undefined;
    await this.#halt(undefined);
  }

  async #protect(held: HeldMessages, cause: string, copiedFrom: number): Promise<void> {
    try {
      for (const one of held) {
        const { failures } = one.message;
        if (failures === undefined) continue;
        if (failures.count >= copiedFrom) {
          await failures.requeueCopy();
          held.delete(one);
        } else if (!this.#checked.has(failures)) {
          await failures.checkCopy();
          this.#checked.add(failures);
        }
      }
    } catch (error) {
      this.hazard = `each restart brings a message closer to the delivery limit of the source, which takes no copy of it: ${(error as Error).message}`;
      await this.#halt(`${cause}; ${this.hazard}`);
    }
  }
}
