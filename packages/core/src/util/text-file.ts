/** Turns the bytes of users' files into text: UTF-8, or UTF-16 with a byte order mark. */
import { readFile } from "node:fs/promises";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** @throws SyntaxError that names the cause */
export function decodeText(bytes: Uint8Array): string {
  const encoding = getBOMEncoding(bytes) ?? "utf-8";
  // Read loosely first, because UTF-16 without a mark is seldom valid UTF-8.
  if (new TextDecoder(encoding).decode(bytes).includes("\0"))
    throw new SyntaxError("the text has zero bytes, as in UTF-16 without a byte order mark: save it as UTF-8");
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new SyntaxError(`the text is not valid ${encoding.toUpperCase()}: save it as UTF-8`);
  }
}

export async function readText(path: string): Promise<string> {
  return decodeText(await readFile(path));
}
