/**
 * Messages that JetStream sent to a pull that was ended, and that nobody received.
 *
 * A single nats-server notices that, and requeues them. On a cluster they go to the server that the client is connected to,
 * which drops them silently, and JetStream waits for five minutes for their acknowledgement. So a moment after a pull has ended
 * what was delivered until then must be settled. Where it is not, perhaps since a client still has it, the queue is recovered.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { JetStream } from "../ports/jetstream.ts";

/** Until everything on its way has arrived, and as long again until clients have acknowledged it; milliseconds. */
const PAUSE = 500;

export class Strays {
  readonly #queue: string;
  readonly #jetstream: JetStream;
  readonly #recover: () => void;
  #isSuspected: boolean = false;
  #isLooking: boolean = false;

  constructor(queue: string, jetstream: JetStream, recover: () => void) {
    this.#queue = queue;
    this.#jetstream = jetstream;
    this.#recover = recover;
  }

  /** A pull was ended before everything that it requested arrived. */
  suspect(): void {
    if (!this.#jetstream.isClustered) return;
    this.#isSuspected = true;
    if (!this.#isLooking) void this.#look();
  }

  /** Once for all pulls that end meanwhile. */
  async #look(): Promise<void> {
    this.#isLooking = true;
    while (this.#isSuspected) {
      await sleep(PAUSE, undefined, { ref: false });
      this.#isSuspected = false;
      // While JetStream is unavailable nothing can be found, and afterwards the queue is recovered anyway.
      if (await this.#areAny().catch(() => false)) this.#recover();
    }
    this.#isLooking = false;
  }

  async #areAny(): Promise<boolean> {
    const before = await this.#jetstream.consumerState(this.#queue);
    if (before === undefined || before.ackPending === 0) return false;
    await sleep(PAUSE, undefined, { ref: false });
    const after = await this.#jetstream.consumerState(this.#queue);
    return after !== undefined && after.ackPending > 0 && after.ackFloor < before.delivered;
  }
}
