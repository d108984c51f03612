// The torture test's laws for one queue, judged at each delivery and at the end.
import type { Delivery } from "../../../src/ports/message.ts";
import type { Gateway } from "./cluster.ts";

interface Fate {
  holder?: Gateway | undefined;
  /** Who acknowledged or rejected it. */
  ended?: { readonly by: Gateway };
  deliveries: number;
  failures: number;
}

export class Laws {
  readonly violations: string[] = [];
  readonly trace: string[] = [];
  /** An owner or JetStream has lost its memory, after which flags may be too many and counts too low. */
  hasLostMemory = false;
  /** A handover counts the deliveries that were on their way as seen. */
  handedOverUpTo = 0;
  readonly #fates: Map<number, Fate> = new Map();
  readonly #highest: Map<unknown, Map<string, number>> = new Map();
  /** Gateways whose deliveries became void. */
  readonly #voided: Set<Gateway> = new Set();

  get count(): number {
    return this.#fates.size;
  }

  require(holds: boolean, text: string): void {
    if (!holds) this.violations.push(text);
  }

  published(sequence: number): void {
    this.#fates.set(sequence, { deliveries: 0, failures: 0 });
  }

  /** `receiver`: the consumer, or the gateway of a get. */
  delivered(gateway: Gateway, receiver: unknown, { sequence, redelivered, deliveryCount, queue }: Delivery): void {
    const fate = this.#fates.get(sequence) as Fate;
    const { holder, ended } = fate;
    const isGone = (other: Gateway) => other.state === "dead" || other.isDisowned || this.#voided.has(other);
    this.require(holder === undefined || holder.state === "dead" || holder.isDisowned, `${sequence} is held twice`);
    this.require(
      ended === undefined || (this.hasLostMemory && isGone(ended.by)),
      `${sequence} came again after it was settled`,
    );
    this.require(redelivered || fate.deliveries === 0, `${sequence} came again without the flag`);
    const highest = this.#highest.get(receiver) ?? new Map<string, number>();
    this.require(redelivered || sequence > (highest.get(queue) ?? 0), `${sequence} was overtaken`);
    this.#highest.set(receiver, highest.set(queue, Math.max(sequence, highest.get(queue) ?? 0)));
    if (!this.hasLostMemory) {
      const isLate = [...this.#fates].some(([other, { deliveries }]) => other > sequence && deliveries > 0);
      this.require(
        !redelivered || fate.deliveries > 0 || isLate || sequence <= this.handedOverUpTo,
        `${sequence} was flagged without a cause`,
      );
      this.require(
        deliveryCount === fate.failures,
        `${sequence} has failed ${fate.failures} times, not ${deliveryCount}`,
      );
    }
    fate.deliveries++;
    fate.holder = gateway;
  }

  settled(gateway: Gateway, sequence: number, outcome: string): void {
    const fate = this.#fates.get(sequence) as Fate;
    if (fate.holder !== gateway) return;
    fate.holder = undefined;
    if (outcome === "requeue") fate.failures++;
    else if (outcome !== "release") fate.ended = { by: gateway };
  }

  voided(gateway: Gateway): void {
    this.#voided.add(gateway);
    for (const fate of this.#fates.values()) if (fate.holder === gateway) fate.holder = undefined;
  }

  /** The messages that no client has settled and that are no dead letters. */
  open(deadLetters: readonly number[]): number[] {
    return [...this.#fates].flatMap(([sequence, { ended }]) =>
      ended || deadLetters.includes(sequence) ? [] : sequence,
    );
  }

  /** The held messages among {@link open}. */
  isHeld(sequence: number): boolean {
    const { holder } = this.#fates.get(sequence) as Fate;
    return holder !== undefined && holder.state !== "dead";
  }
}
