// Subscriptions that outlive their link: where a source's expiry-policy is session-end or connection-close, a client
// may detach the link and attach one of the same name later, and gets what came meanwhile (AMQP 3.5.3, 3.5.5).
import type { Session } from "@amqp/engine10";

export interface KeptSubscription {
  /** The session that it ends with; undefined if it ends with the connection. */
  readonly session: Session | undefined;
  readonly queue: string;
  /** The subscription's purpose. A link that wants something else gets another one. */
  readonly description: string;
  /** Gives the subscription up. */
  release(): void;
}

/** A connection's kept subscriptions, by link name. */
export class KeptSubscriptions {
  readonly #kept: Map<string, KeptSubscription> = new Map<string, KeptSubscription>();

  keep(link: string, kept: KeptSubscription): void {
    this.release(link);
    this.#kept.set(link, kept);
  }

  /** The queue of a subscription that a link of that name has left. */
  find(link: string, description: string): string | undefined {
    const kept = this.#kept.get(link);
    return kept?.description === description ? kept.queue : undefined;
  }

  /** Releases the kept subscription of a link name, because a new link of that name has attached. */
  release(link: string): void {
    const kept = this.#kept.get(link);
    this.#kept.delete(link);
    kept?.release();
  }

  /** Releases the subscriptions that end with this session, or all of them if the connection has ended. */
  ended(session?: Session): void {
    for (const [link, kept] of this.#kept) if (session === undefined || kept.session === session) this.release(link);
  }
}
