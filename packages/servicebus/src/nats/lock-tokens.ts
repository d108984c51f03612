// The layout of a lock token.
// The token is the delivery-tag. It allows settling the message over any link, so it must be unguessable. Clients that
// follow .NET's GUID layout reorder its first eight bytes in requests, so those are random but symmetric under that
// reordering. Two bytes identify the state of the message, and the last six are its sequence, so that another
// gateway can adopt the lock.
import { randomFillSync } from "node:crypto";

export const TOKEN_BYTES = 16;
const STAMP_OFFSET = 8;
const STAMP_MODULUS = 65_536;
const SEQUENCE_OFFSET = 10;
/**
 * Pairs of token position and random byte. Reversing the GUID fields of 4, 2 and 2 bytes leaves the token unchanged.
 */
const RANDOM_BYTE_LAYOUT = [0, 1, 1, 0, 2, 2, 3, 3].map((from, at) => [at, from] as const);
const RANDOM_BYTES = 4;

/** A pool of random bytes for many tokens. */
const random: Buffer = Buffer.alloc(1_000 * RANDOM_BYTES);
let used = random.length;

/** @param stamp changes when a delivery of the message has failed */
export function newToken(sequence: number, stamp: number): Buffer {
  if (used === random.length) {
    randomFillSync(random);
    used = 0;
  }
  const token = Buffer.allocUnsafe(TOKEN_BYTES);
  for (const [at, from] of RANDOM_BYTE_LAYOUT) token[at] = random[used + from] ?? 0;
  used += RANDOM_BYTES;
  token.writeUInt16BE(stamp % STAMP_MODULUS, STAMP_OFFSET);
  token.writeUIntBE(sequence, SEQUENCE_OFFSET, TOKEN_BYTES - SEQUENCE_OFFSET);
  return token;
}

export function uuidOf(token: Buffer): string {
  return token.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

export function hasStamp(token: Buffer, stamp: number): boolean {
  return token.length === TOKEN_BYTES && token.readUInt16BE(STAMP_OFFSET) === stamp % STAMP_MODULUS;
}

/** The bytes that tell a token from the others of its message. */
export function randomPartOf(token: Uint8Array): number {
  return [0, 1, 4, 6].reduce((number, at) => number * 256 + (token[at] ?? 0), 0);
}

export function sequenceOf(token: Uint8Array): number {
  let number = 0;
  for (let at = SEQUENCE_OFFSET; at < TOKEN_BYTES; at++) number = number * 256 + (token[at] ?? 0);
  return number;
}

/** Identifies a message and the version of its record, for a lock token. */
export function stampOf(time: number, recordVersion: number = 0): number {
  return time + recordVersion;
}
