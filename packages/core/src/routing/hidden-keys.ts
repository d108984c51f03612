/** Chooses the `BCC` keys that are stored with each copy of a message, so that its dead letter can follow them. */
import type { Route } from "../ports/virtual-host.ts";

/**
 * In base64, hidden keys of this size fit a NATS header beside the largest properties that are never moved to the
 * payload.
 */
const MAX_STORED_BYTES = 12_000;

/** Each key is stored behind one byte of length. */
export function sizeOfKeys(keys: readonly string[] = []): number {
  return keys.reduce((sum, key) => sum + 1 + Buffer.byteLength(key), 0);
}

/** Returns the keys for a copy that goes to these queues: all if they fit, and otherwise those that led there. */
export function keysByCopy(
  keys: readonly string[],
  routes: readonly Route[],
  reached: (route: Route) => readonly string[],
): (queues: readonly string[]) => readonly string[] {
  if (sizeOfKeys(keys) <= MAX_STORED_BYTES) return () => keys;
  const hidden = new Set(keys);
  const pairs = routes
    .filter(({ routingKey }) => hidden.has(routingKey))
    .flatMap((route) => reached(route).map((queue) => ({ queue, key: route.routingKey })));
  const byQueue = Map.groupBy(pairs, ({ queue }) => queue);
  return (queues) => {
    let size = 0;
    return [...new Set(queues.flatMap((queue) => byQueue.get(queue) ?? []).map(({ key }) => key))].filter((key) => {
      size += sizeOfKeys([key]);
      return size <= MAX_STORED_BYTES;
    });
  };
}
