/** Recognises the messages that RabbitMQ delivers again because the connection was lost after they were stored here. */
import type { RemoteDelivery } from "../shovels/remote.ts";

export class StoredMessages {
  /** Messages that may return without being recognised. */
  unrecognisable = 0;
  #round: { readonly digest: string; readonly hasId: boolean }[] = [];
  /** How many messages with each digest are expected back. */
  readonly #expected: Map<string, number> = new Map();

  /** How many messages a later run could store again. */
  get uncertain(): number {
    return this.#expected.values().reduce((sum, count) => sum + count, this.unrecognisable);
  }

  add(delivery: RemoteDelivery): void {
    this.#round.push({ digest: delivery.digest(), hasId: delivery.messageId !== undefined });
  }

  /** RabbitMQ has answered a request that followed their acknowledgement. Returns their number. */
  acknowledged(): number {
    return this.#round.splice(0).length;
  }

  /**
   * Expects the round's messages back. Unless they are sure to return, only an id tells them from other messages with
   * the same content.
   */
  connectionLost({ willReturn }: { readonly willReturn: boolean }): void {
    for (const { digest, hasId } of this.#round.splice(0))
      if (willReturn || hasId) this.#expected.set(digest, (this.#expected.get(digest) ?? 0) + 1);
      else this.unrecognisable++;
  }

  mayBeAmong(deliveries: Iterable<RemoteDelivery>): boolean {
    return this.#expected.size > 0 && [...deliveries].some(({ isRedelivered }) => isRedelivered);
  }

  /** Whether the delivery was stored before. True once for each message that is expected back. */
  recognise(delivery: RemoteDelivery): boolean {
    if (this.#expected.size === 0 || !delivery.isRedelivered) return false;
    const digest = delivery.digest();
    const count = this.#expected.get(digest) ?? 0;
    if (count > 1) this.#expected.set(digest, count - 1);
    else this.#expected.delete(digest);
    return count > 0;
  }
}
