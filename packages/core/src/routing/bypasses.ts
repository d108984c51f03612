/**
 * Counts the messages that an exchange routes without storing them on its own subject, where NATS consumers would read
 * them.
 */
import { toName } from "@amqp/translator";
import type { Bypass } from "../ports/outlets.ts";
import { type Plan, storingExchange } from "./plan.ts";

const KEPT_KEYS = 16;
/** Bounds the entries of deleted exchanges. */
const MAX_EXCHANGES = 4_096;

export class Bypasses {
  /** The entries, by the exchange's word. `keys` is a ring buffer. */
  readonly #entries: Map<string, { count: number; readonly keys: string[] }> = new Map();

  record(plan: Plan, routingKey: string): void {
    if (plan.reach === undefined) return;
    const storing = storingExchange(plan);
    for (const exchange of plan.reach.passed) {
      if (exchange === storing || exchange === "") continue;
      let entry = this.#entries.get(exchange);
      if (entry === undefined) {
        if (this.#entries.size >= MAX_EXCHANGES) this.#entries.clear();
        entry = { count: 0, keys: [] };
        this.#entries.set(exchange, entry);
      }
      entry.keys[entry.count++ % KEPT_KEYS] = routingKey;
    }
  }

  list(gateway: string): readonly Bypass[] {
    return [...this.#entries].map(([exchange, { count, keys }]) => {
      const oldest = count % KEPT_KEYS;
      return { gateway, exchange: toName(exchange), count, keys: [...keys.slice(oldest), ...keys.slice(0, oldest)] };
    });
  }
}
