/** A virtual host's `max-connections`, over all gateways. */

import type { ConnectionLimits } from "../ports/virtual-host.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { LocalGateway } from "./local-gateway.ts";

export class VirtualHostConnectionLimit implements ConnectionLimits {
  readonly #gateway: LocalGateway;
  #elsewhere = 0;

  constructor(gateway: LocalGateway) {
    this.#gateway = gateway;
  }

  countElsewhere(): Promise<unknown> | undefined {
    if (this.#limit < 0) return undefined;
    const { inspector, context } = this.#gateway;
    return inspector.gateways().then(({ items }) => {
      const others = items.filter(({ id }) => id !== context.gateways.self);
      this.#elsewhere = others.reduce((sum, { connections }) => sum + connections, 0);
    });
  }

  checkConnection(): Refusal | undefined {
    const limit = this.#limit;
    if (limit < 0 || this.#elsewhere + this.#gateway.clients.connected().length < limit) return undefined;
    return refuse("too-many-connections", { present: `${limit}` });
  }

  get #limit(): number {
    return this.#gateway.context.topology.settings().metadata.maxConnections ?? -1;
  }
}
