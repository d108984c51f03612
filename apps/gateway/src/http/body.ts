/** Reads a request's body within a size limit and a timeout. */
import type { IncomingMessage } from "node:http";

/** Undefined if the body exceeds `maxBytes`, or does not arrive within `timeoutMs`. */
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
    for await (const chunk of request as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > maxBytes) return undefined;
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } catch {
    return undefined; // the client is gone, or was too slow
  } finally {
    clearTimeout(late);
  }
}
