/** A virtual host's `max-connections`, over all gateways. */

import type { ConnectionLimits } from "../ports/virtual-host.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { Replica } from "./replica.ts";

export class VirtualHostConnectionLimit implements ConnectionLimits {
  readonly #replica: Replica;
  #elsewhere = 0;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  countElsewhere(): Promise<unknown> | undefined {
    if (this.#limit < 0) return undefined;
    const { inspector, context } = this.#replica;
    return inspector.gateways().then(({ items }) => {
      const others = items.filter(({ id }) => id !== context.replicas.self);
      this.#elsewhere = others.reduce((sum, { connections }) => sum + connections, 0);
    });
  }

  checkConnection(): Refusal | undefined {
    const limit = this.#limit;
    if (limit < 0 || this.#elsewhere + this.#replica.clients.connected().length < limit) return undefined;
    return refuse("too-many-connections", { present: `${limit}` });
  }

  get #limit(): number {
    return this.#replica.context.topology.settings().metadata.maxConnections ?? -1;
  }
}
