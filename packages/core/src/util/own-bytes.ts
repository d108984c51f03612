/**
 * Makes a message that stays in memory keep only its own bytes. It arrives as a view of a socket's chunk, of an owner's batch or of
 * Node's buffer pool, and keeps all of that alive.
 *
 * Most messages leave before a copy would pay, so their holders call this once a second.
 */

/** Lets all holders of a view share one copy. */
const copies: WeakMap<Uint8Array, Uint8Array> = new WeakMap();

/** Replaces the message's views with equal copies. */
export function keepOwnBytes(message: { body: Uint8Array; properties: Uint8Array }): void {
  message.body = unshared(message.body);
  message.properties = unshared(message.properties);
}

function unshared(view: Uint8Array): Uint8Array {
  if (view.buffer.byteLength <= view.length * 2) return view;
  let copy = copies.get(view);
  if (copy === undefined) {
    copy = Buffer.allocUnsafeSlow(view.length);
    copy.set(view);
    copies.set(view, copy);
  }
  return copy;
}
