/** A queue's subscriptions on this replica, for the detection of stalls. It only reads, so that a stalled pull cannot block it. */
import type { AlarmLabels } from "../../util/alarms.ts";
import type { Receiver } from "../../util/stalls.ts";
import { hasUndelivered, type QueueParts } from "./operation.ts";

export class QueueReceiver implements Receiver {
  readonly labels: AlarmLabels;
  readonly #parts: QueueParts;
  readonly #levels: () => readonly QueueParts[];
  readonly #isStandingBy: () => boolean;

  /** @param isStandingBy whether the queue has a single active consumer, and it is not on this replica */
  constructor(parts: QueueParts, levels: () => readonly QueueParts[], isStandingBy: () => boolean) {
    this.labels = { queue: parts.dispatcher.visibleName };
    this.#parts = parts;
    this.#levels = levels;
    this.#isStandingBy = isStandingBy;
  }

  get hasCredit(): boolean {
    const { dispatcher } = this.#parts;
    // These pauses wait for the client, or for room for dead letters.
    if (this.#levels().some((level) => level.dispatcher.isCongested || level.unacked.memory.isExhausted)) return false;
    return this.#isStandingBy() ? dispatcher.subscriptions.size > 0 : dispatcher.subscriptions.wanted(1) > 0;
  }

  get progress(): number {
    return this.#levels().reduce(
      (sum, level) => sum + level.dispatcher.traffic.delivered + level.settlements.removed,
      0,
    );
  }

  async findReady(): Promise<number | undefined> {
    const { name, options } = this.#parts;
    if (this.#isStandingBy() && (await options.isActiveElsewhere?.(name)) === true) return undefined;
    const levels = await Promise.all(this.#levels().map(readLevel));
    if (!levels.some(({ isReady }) => isReady)) return undefined;
    // JetStream also counts deliveries that reach no client.
    return options.isAlone() ? 0 : levels.reduce((sum, { deliveries }) => sum + deliveries, 0);
  }
}

async function readLevel(parts: QueueParts): Promise<{ readonly isReady: boolean; readonly deliveries: number }> {
  const { name, jetstream, unacked, options } = parts;
  const state = await jetstream.consumerState(name);
  if (state === undefined) throw new Error(`the consumer ${name} is missing`);
  const notHere = state.ackPending - unacked.knownAt(state.deliveredSequence);
  const isReady =
    (state.pending > 0 && (await hasUndelivered(parts, state, undefined))) ||
    (notHere > 0 && notHere > (await options.unackedElsewhere(name)).size);
  return { isReady, deliveries: state.deliveredSequence };
}
