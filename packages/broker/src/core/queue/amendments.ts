/**
 * Properties that consumers changed when they requeued a message (the annotations of AMQP 1.0's `modified`).
 *
 * A stored message is immutable and shared by its queues, and a copy would lose its position. So every replica keeps the changed
 * properties in memory: it receives them before the message is requeued, and copies them from another replica when it starts.
 */
import type { PulledMessage } from "../ports/jetstream.ts";
import type { Delivery, Properties } from "../ports/message.ts";

/** A message's key, and its properties in base64. */
export type Amendment = readonly [key: string, properties: string];

type Identity = Pick<Delivery, "sequence" | "time">;

/** Above this size the oldest amendments are forgotten. */
export const AMENDMENTS_MAX_BYTES: number = 8 * 1024 * 1024;

export class Amendments {
  readonly #entries: Map<string, string> = new Map<string, string>();
  readonly #share: (amendment: Amendment) => Promise<unknown>;
  /** By queue: resolves when the other replicas have its amendments. */
  readonly #sharing: Map<string, Promise<void>> = new Map<string, Promise<void>>();
  #bytes: number = 0;

  /** `share` sends an amendment to the other replicas. */
  constructor(share: (amendment: Amendment) => Promise<unknown>) {
    this.#share = share;
  }

  /** The oldest first. */
  get all(): readonly Amendment[] {
    return [...this.#entries];
  }

  amend(queue: string, message: Identity, properties: Properties): void {
    const amendment = [keyOf(queue, message), Buffer.from(properties).toString("base64")] as const;
    this.add(amendment);
    const sharing = Promise.allSettled([this.#sharing.get(queue), this.#share(amendment)]).then(() => {
      if (this.#sharing.get(queue) === sharing) this.#sharing.delete(queue);
    });
    this.#sharing.set(queue, sharing);
  }

  /** Resolves when the other replicas have the queue's amendments; undefined if they already do. */
  shared(queue: string): Promise<void> | undefined {
    return this.#sharing.get(queue);
  }

  add([key, properties]: Amendment): void {
    this.#delete(key);
    this.#entries.set(key, properties);
    this.#bytes += key.length + properties.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= AMENDMENTS_MAX_BYTES) break;
      this.#delete(oldest);
    }
  }

  /** Adds another replica's amendments without replacing newer ones that arrived meanwhile. */
  load(amendments: readonly Amendment[]): void {
    for (const amendment of [...amendments, ...this.all]) this.add(amendment);
  }

  /** The message as this queue delivers it. */
  apply(queue: string, message: PulledMessage): PulledMessage {
    const properties = this.#entries.size === 0 ? undefined : this.#entries.get(keyOf(queue, message));
    return properties === undefined ? message : { ...message, properties: Buffer.from(properties, "base64") };
  }

  #delete(key: string): void {
    const properties = this.#entries.get(key);
    if (properties !== undefined) this.#bytes -= key.length + properties.length;
    this.#entries.delete(key);
  }
}

/** Includes the time, because a stream that lost its end reuses sequences. */
function keyOf(queue: string, { sequence, time }: Identity): string {
  return `${queue} ${sequence} ${time}`;
}
