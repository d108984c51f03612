/**
 * Makes a message that stays in memory keep only its own bytes. It arrives as a view of a socket's chunk, of an owner's
 * batch or of Node's buffer pool, and keeps all of that alive.
 *
 * Most messages leave before a copy would pay, so their holders call this once a second.
 */

import type { Slices } from "@amqp/util";

interface Content {
  body: Uint8Array;
  properties: Uint8Array;
}

/** Lets all holders of a view share one copy. */
const copies: WeakMap<Uint8Array, Uint8Array> = new WeakMap();

/** Replaces the message's views with equal copies. */
export function keepOwnBytes(message: Content): void {
  message.body = unshared(message.body);
  message.properties = unshared(message.properties);
}

/** Remembers which messages of a map are new, so that each is examined once, however long it stays. */
export class NewMessages<Item> {
  readonly #items: ReadonlyMap<number, Item>;
  readonly #contentOf: (item: Item) => Content | undefined;
  #sequences: number[] = [];

  constructor(items: ReadonlyMap<number, Item>, contentOf: (item: Item) => Content | undefined) {
    this.#items = items;
    this.#contentOf = contentOf;
  }

  add(sequence: number): void {
    this.#sequences.push(sequence);
  }

  /** Makes the new messages that are still in the map keep only their own bytes. */
  compact(slices: Slices): void {
    if (this.#sequences.length === 0) return;
    const sequences = this.#items.size < this.#sequences.length ? [...this.#items.keys()] : this.#sequences;
    this.#sequences = [];
    if (sequences.length === 0) return;
    void slices.forEach(sequences, (sequence) => {
      const item = this.#items.get(sequence);
      const content = item === undefined ? undefined : this.#contentOf(item);
      if (content !== undefined) keepOwnBytes(content);
    });
  }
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
