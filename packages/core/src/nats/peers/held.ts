/**
 * Encodes a queue's unsettled sequences as one NATS message: JSON, or compressed distances if that would exceed
 * `max_payload`.
 */
import { gunzipSync, gzipSync } from "node:zlib";
import type { Held } from "../../ports/jetstream.ts";

const GZIP_FIRST_BYTE = 0x1f;
/** Room for millions of sequences, which is more than the memory budget lets clients hold. */
const MAX_UNPACKED_BYTES: number = 64 * 1024 * 1024;

export function encodeHeld(held: Held, maxBytes: number): Uint8Array {
  const plain = Buffer.from(JSON.stringify(held));
  if (plain.length <= maxBytes) return plain;
  const ascending = held.sequences.toSorted((a, b) => a - b);
  const distances = ascending.map((sequence, index) => sequence - (ascending[index - 1] ?? 0));
  return gzipSync(JSON.stringify({ upTo: held.upTo, distances }));
}

export function decodeHeld(payload: Uint8Array): Held {
  if (payload[0] !== GZIP_FIRST_BYTE) return JSON.parse(Buffer.from(payload).toString()) as Held;
  const text = gunzipSync(payload, { maxOutputLength: MAX_UNPACKED_BYTES }).toString();
  const { upTo, distances } = JSON.parse(text) as { upTo: number; distances: number[] };
  const sequences: number[] = [];
  for (const distance of distances) sequences.push((sequences.at(-1) ?? 0) + distance);
  return { upTo, sequences };
}
