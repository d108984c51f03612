// The due messages whose copies do not fit into the storage. They wait here, without their bodies, and return oldest
// first as room appears. A smaller message overtakes one that still does not fit, because its departure may be the only
// way to make room.

import type { Delivery } from "@amqp/jetstream/internal";
import { pathFromToken, tokenIn } from "./descriptions/addresses.ts";
import type { Store } from "./nats/store.ts";

const POLL_INTERVAL_MS = 250;
/** Well below the ack wait, after which JetStream would send each body again. */
const KEEP_INTERVAL_MS = 10_000;
/** Bounds the memory. JetStream offers further messages again after the ack wait. */
const MAX_MESSAGES = 50_000;

/** A due message without its body. */
export interface DueMessage extends Pick<Delivery, "sequence" | "attempts" | "subject" | "ackSubject"> {
  readonly bytes: number;
  /** The server's restart count at the delivery. */
  readonly restarts: number;
  /** The size of its copies, if it has waited for room. */
  readonly neededBytes?: number;
}

interface DueSender {
  /** Takes back a message whose copies fit now. */
  resume(message: DueMessage): void;
  /** Changes when a message may have fewer copies than before. */
  routingVersion(): number;
}

export class DueBacklog {
  readonly #store: Store;
  readonly #sender: DueSender;
  readonly #messages: Map<number, Required<DueMessage>> = new Map();
  #isPolling: boolean = false;
  /** The subjects that the log has named during this shortage. */
  readonly #reported: Set<string> = new Set();

  constructor(store: Store, sender: DueSender) {
    this.#store = store;
    this.#sender = sender;
  }

  /** Whether messages wait, or did so a moment ago. */
  get isInUse(): boolean {
    return this.#isPolling;
  }

  add(message: Required<DueMessage>): void {
    if (this.#messages.size < MAX_MESSAGES) this.#messages.set(message.sequence, message);
    if (!this.#isPolling) void this.#poll();
  }

  /** Forgets a message that JetStream has delivered again. */
  delete(sequence: number): void {
    this.#messages.delete(sequence);
  }

  /** Removes and returns all messages. */
  takeAll(): readonly DueMessage[] {
    const all = [...this.#messages.values()];
    this.#messages.clear();
    return all;
  }

  async #poll(): Promise<void> {
    const { lifetime, admission, consumers } = this.#store;
    this.#isPolling = true;
    let keptAt = performance.now();
    let version = this.#sender.routingVersion();
    while ((await lifetime.sleep(POLL_INTERVAL_MS)) && this.#messages.size > 0) {
      await admission.readRoom();
      this.#resumeFitting();
      if (performance.now() - keptAt < KEEP_INTERVAL_MS) continue;
      keptAt = performance.now();
      for (const { ackSubject } of this.#messages.values()) consumers.keep(ackSubject);
      if (version === this.#sender.routingVersion()) continue;
      version = this.#sender.routingVersion();
      for (const { neededBytes: _, ...unmeasured } of this.takeAll()) this.#sender.resume(unmeasured);
    }
    this.#isPolling = false;
    this.#reported.clear();
  }

  #resumeFitting(): void {
    let room = this.#store.admission.forwardBytes;
    for (const message of [...this.#messages.values()].sort((one, other) => one.sequence - other.sequence)) {
      if (message.neededBytes > room) {
        this.#report(message);
        continue;
      }
      room -= message.neededBytes;
      this.#messages.delete(message.sequence);
      this.#sender.resume(message);
    }
  }

  #report({ subject, neededBytes }: DueMessage): void {
    if (this.#reported.has(subject)) return;
    this.#reported.add(subject);
    this.#store.log.warn(
      { entity: pathFromToken(tokenIn(this.#store.root, subject)), neededBytes },
      "due messages wait until their copies fit into the storage: receive messages, delete subscriptions, or raise the storage limit",
    );
  }
}
