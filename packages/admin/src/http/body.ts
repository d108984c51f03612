/** Reads a request's body within a size limit and a timeout. */
import type { IncomingMessage } from "node:http";

/** Large bodies are read only while those of the requests in progress stay below this. */
const MAX_RESERVED_BYTES: number = 4 * 1024 * 1024;
const SMALL_BODY_BYTES: number = 64 * 1024;
/** Assumed of a body without a length. */
const CHUNKED_BODY_BYTES: number = 1024 * 1024;
/** An upload that takes longer holds up no other. */
const SLOW_UPLOAD_MS = 1_000;

let reservedBytes = 0;
let released: PromiseWithResolvers<void> = Promise.withResolvers();

/**
 * Waits for room for the request's body. Resolves to the function that releases it, once the body is not needed any
 * more.
 */
export async function reserveBody(request: IncomingMessage): Promise<() => void> {
  const { "content-length": length, "transfer-encoding": encoding } = request.headers;
  let bytes = encoding === undefined ? Number(length ?? 0) : CHUNKED_BODY_BYTES;
  if (bytes <= SMALL_BODY_BYTES) return () => undefined;
  while (reservedBytes > 0 && reservedBytes + bytes > MAX_RESERVED_BYTES) await released.promise;
  reservedBytes += bytes;
  const release = (): void => {
    clearTimeout(slow);
    reservedBytes -= bytes;
    bytes = 0;
    released.resolve();
    released = Promise.withResolvers();
  };
  const slow = setTimeout(() => request.complete || release(), SLOW_UPLOAD_MS);
  return release;
}

/** Reads a request's body as text. Undefined if the body exceeds `maxBytes`, or does not arrive within `timeoutMs`. */
export async function readBody(
  request: IncomingMessage,
  maxBytes: number,
  timeoutMs: number,
): Promise<string | undefined> {
  return (await readBytes(request, maxBytes, timeoutMs))?.toString("utf8");
}

/** Like {@link readBody}, without decoding. */
export async function readBytes(
  request: IncomingMessage,
  maxBytes: number,
  timeoutMs: number,
): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  const late = setTimeout(() => request.destroy(), timeoutMs);
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > maxBytes) return undefined;
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } catch {
    return undefined; // the client is gone, or was too slow
  } finally {
    clearTimeout(late);
    // Discards the rest, because many clients read the answer only after they have sent everything.
    request.resume();
  }
}
