// Text and UUIDs between octets and strings.
// Short ASCII text, which nearly all of it is, takes a path without the decoder's cost.
import { decodeError } from "./error.ts";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const MAX_ASCII_SCAN_BYTES = 48;

/** A view on the same octets as a Buffer, without a copy. */
export function asBuffer(octets: Uint8Array): Buffer {
  return octets instanceof Buffer ? octets : Buffer.from(octets.buffer, octets.byteOffset, octets.byteLength);
}

/** UTF-8 from `start` to `end`; malformed text is a decode error. */
export function decodeText(octets: Buffer, start: number, end: number): string {
  if (end - start <= MAX_ASCII_SCAN_BYTES) {
    let i = start;
    while (i < end && (octets[i] as number) < 0x80) i++;
    if (i === end) return octets.toString("latin1", start, end);
  }
  try {
    return decoder.decode(octets.subarray(start, end));
  } catch {
    throw decodeError("a string is not UTF-8");
  }
}

/** 16 octets as `01234567-89ab-cdef-0123-456789abcdef`. */
export function decodeUuid(octets: Buffer, start: number): string {
  const hex = octets.toString("hex", start, start + 16);
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

/** The 16 octets of a UUID, or undefined where the text is none. */
export function encodeUuid(text: string): Buffer | undefined {
  return typeof text === "string" && UUID.test(text) ? Buffer.from(text.replaceAll("-", ""), "hex") : undefined;
}
