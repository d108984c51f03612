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
    return this.#gateway.inspector.connectionsElsewhere().then((count) => {
      this.#elsewhere = count;
    });
  }

  checkConnection(): Refusal | undefined {
    const limit = this.#limit;
    if (limit < 0 || this.#elsewhere + this.#gateway.clients.connectionCount < limit) return undefined;
    return refuse("too-many-connections", { present: `${limit}` });
  }

  get #limit(): number {
    return this.#gateway.context.topology.settings().metadata.maxConnections ?? -1;
  }
}
