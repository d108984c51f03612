/**
 * Frees the memory of large buffers at once.
 *
 * V8 counts the bytes of all buffers, and collects the whole heap whenever about 32 MiB have been added. With bodies of 1 MiB
 * that was half of the gateway's CPU time (docs/contributors/performance-notes.md). So the buffers of large messages are freed
 * explicitly.
 */

/** In bytes. Smaller buffers are not worth freeing, and Node carves some of them from shared pools. */
export const MIN_FREED_BYTES: number = 40 * 1024;

/**
 * Frees a buffer that nobody reads any more: a chunk of a socket, or the payload of a frame that came in several chunks.
 * A small buffer, or a view of part of a buffer, is left to the garbage collector.
 */
export function free({ buffer, byteOffset, byteLength }: Uint8Array): void {
  // The octet that ends a frame is gathered with its payload.
  if (byteLength < MIN_FREED_BYTES || byteOffset > 0 || buffer.byteLength > byteLength + 1) return;
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}

const freeableBodies: WeakSet<Uint8Array> = new WeakSet();

/** Records that no other message has bytes in this body's buffer. Only the code that filled the buffer can know that. */
export function markFreeable(body: Uint8Array): void {
  if (body.length >= MIN_FREED_BYTES) freeableBodies.add(body);
}

/** Whether the body's whole buffer may be freed together with its message. */
export function isFreeable(body: Uint8Array): boolean {
  return body.length >= MIN_FREED_BYTES && freeableBodies.has(body);
}
