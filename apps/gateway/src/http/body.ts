/**
 * The body of a request, as a text, within a limit of its size and of the time that it takes. Used by what answers requests.
 */
import type { IncomingMessage } from "node:http";

/** Undefined where it is longer than `most` octets, or does not come within `patience` milliseconds. */
export async function readBody(request: IncomingMessage, most: number, patience: number): Promise<string | undefined> {
  return (await readBytes(request, most, patience))?.toString("utf8");
}

/** Like {@link readBody}, without decoding. */
export async function readBytes(request: IncomingMessage, most: number, patience: number): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  const late = setTimeout(() => request.destroy(), patience);
  try {
    for await (const chunk of request as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > most) return undefined;
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } catch {
    return undefined; // the client is gone, or was too slow
  } finally {
    clearTimeout(late);
  }
}
