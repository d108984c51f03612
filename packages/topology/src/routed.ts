/**
 * Routed bindings: those that no NATS filter expresses. They have no intervals, because the gateway applies them at
 * each publish.
 */
import type { Named } from "@amqp/translator";
import type { Stored } from "./entities.ts";
import { bindingKey } from "./keys.ts";
import type { RawRecord } from "./records.ts";

/** The identity of a routed binding. */
export interface RoutedPlace {
  readonly source: string;
  readonly destinationType: Named;
  readonly destination: string;
  readonly key: string;
  readonly arguments: string;
}

/** A routed binding as stored. It applies only while both ends exist with these ids. */
export interface RoutedRecord extends RoutedPlace {
  readonly sourceId: number;
  readonly destinationId: number;
}

/** A routed binding of the cache. */
export interface RoutedBinding extends RoutedRecord, Stored {}

/** Looks up routed bindings, including those whose source or destination was deleted. */
export interface RoutedBindings {
  readonly size: number;
  all(): Iterable<RoutedBinding>;
  find(place: RoutedPlace): RoutedBinding | undefined;
  from(exchange: string): readonly RoutedBinding[];
  to(type: Named, name: string): readonly RoutedBinding[];
}

/**
 * Like {@link bindingKey}, but with the prefix `e` for a binding to an exchange and `c` for one that copies to a queue.
 */
export function routedKey({ source, destinationType, destination, key, arguments: args }: RoutedPlace): string {
  const plain = bindingKey({ queue: destination, exchange: source, key, arguments: args });
  return (destinationType === "exchange" ? "e" : "c") + plain.slice(1);
}

export function isRoutedKey(key: string): boolean {
  return key.startsWith("e.") || key.startsWith("c.");
}

export function toRouted(raw: RawRecord): RoutedRecord | undefined {
  const { source, destinationType, destination, key, arguments: args, sourceId, destinationId } = raw;
  if (destinationType !== "queue" && destinationType !== "exchange") return undefined;
  if (typeof source !== "string" || typeof destination !== "string") return undefined;
  if (typeof key !== "string" || typeof args !== "string") return undefined;
  if (typeof sourceId !== "number" || typeof destinationId !== "number") return undefined;
  return { source, destinationType, destination, key, arguments: args, sourceId, destinationId };
}

export class RoutedIndex implements RoutedBindings {
  readonly #byKey: Map<string, RoutedBinding> = new Map();
  /** Each binding is in two groups: `from <exchange>` and `<destination type> <destination>`. */
  readonly #groups: Map<string, Set<RoutedBinding>> = new Map();

  get size(): number {
    return this.#byKey.size;
  }

  all(): Iterable<RoutedBinding> {
    return this.#byKey.values();
  }

  find(place: RoutedPlace): RoutedBinding | undefined {
    return place.source === "" || place.destination === "" ? undefined : this.#byKey.get(routedKey(place));
  }

  from(exchange: string): readonly RoutedBinding[] {
    return [...(this.#groups.get(`from ${exchange}`) ?? [])];
  }

  to(type: Named, name: string): readonly RoutedBinding[] {
    return [...(this.#groups.get(`${type} ${name}`) ?? [])];
  }

  set(key: string, binding: RoutedBinding | undefined): void {
    const before = this.#byKey.get(key);
    if (before !== undefined) {
      this.#byKey.delete(key);
      for (const name of groupsOf(before)) {
        const group = this.#groups.get(name);
        group?.delete(before);
        if (group?.size === 0) this.#groups.delete(name);
      }
    }
    if (binding === undefined) return;
    this.#byKey.set(key, binding);
    for (const name of groupsOf(binding)) this.#groups.getOrInsertComputed(name, () => new Set()).add(binding);
  }
}

function groupsOf({ source, destinationType, destination }: RoutedPlace): readonly string[] {
  return [`from ${source}`, `${destinationType} ${destination}`];
}
