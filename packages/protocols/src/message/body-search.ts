/** Searches a body in each form in which operators see it: as it is stored, decoded, and as indented JSON. */
import { toReadable } from "./readable-body.ts";

/** Decoding and indenting block the gateway. A list of messages decodes no larger body either. */
const MAX_DECODED_BYTES: number = 1024 * 1024;
const JSON_TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
const INDENTATION = /(?<=[{[,])\s+|(?<!\s)\s+(?=[}\]])/g;

export function hasText(body: Uint8Array, text: string): boolean {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  if (bytes.includes(text)) return true;
  const decoded = toReadable(body, MAX_DECODED_BYTES)?.text;
  if (decoded?.includes(text) === true) return true;
  if (!/\s/.test(text) || body.length > MAX_DECODED_BYTES) return false;
  return toSpacedJson(decoded ?? bytes.toString())?.includes(text.replace(INDENTATION, " ")) === true;
}

/** Indented JSON, with one space for each line break and its indentation. Undefined if the text is not JSON. */
function toSpacedJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text.trimStart());
  } catch {
    return undefined;
  }
  const tokens = text.match(JSON_TOKENS) ?? [];
  return tokens.map((token) => (/^[{[,:]$/.test(token) ? `${token} ` : token.replace(/^[}\]]$/, " $&"))).join("");
}
