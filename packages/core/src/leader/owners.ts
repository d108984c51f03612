/**
 * Which gateway owns which queue. The first gateway that asks gets a queue, and keeps it until its lease ends or it
 * hands the queue over. Like the subscriptions, this is kept in memory only: a new leader asks the gateways. So a claim
 * needs no write to the bucket, and a full disk does not keep a queue from being drained.
 */
import type { Ownership } from "../gateways/rpc.ts";

interface Claim {
  readonly gateway: string;
  readonly queueId: number;
  /** The owner's latest request. A delayed handover names an earlier one. */
  readonly ticket: number;
}

export class OwnerRegistry {
  readonly #claims: Map<string, Claim> = new Map();
  readonly #hasLease: (gateway: string) => boolean;

  /** `hasLease`: under this very id. A gateway that takes a new one has given up its queues. */
  constructor(hasLease: (gateway: string) => boolean) {
    this.#hasLease = hasLease;
  }

  ownerOf(queue: string, queueId: number): string | undefined {
    const claim = this.#claims.get(queue);
    return claim?.queueId === queueId && this.#hasLease(claim.gateway) ? claim.gateway : undefined;
  }

  /** Returns the owner, which is `gateway` if there was none. */
  claim(gateway: string, { queue, queueId, ticket }: Ownership): string {
    const owner = this.ownerOf(queue, queueId);
    const before = owner === undefined ? 0 : (this.#claims.get(queue)?.ticket ?? 0);
    if ((owner ?? gateway) === gateway) this.#claims.set(queue, { gateway, queueId, ticket: Math.max(before, ticket) });
    return owner ?? gateway;
  }

  handOver(gateway: string, { queue, queueId, ticket }: Ownership, to: string): void {
    if (this.ownerOf(queue, queueId) === gateway && this.#claims.get(queue)?.ticket === ticket)
      this.#claims.set(queue, { gateway: to, queueId, ticket: 0 });
  }

  removeQueue(queue: string): void {
    this.#claims.delete(queue);
  }

  clear(): void {
    this.#claims.clear();
  }
}
