/**
 * Encodes the snapshot that nats-server restores (`server/stream_backup.go` and `server/archive`): entries for the
 * stream's state, its consumers and its messages, in uncompressed chunks of an S2 stream.
 */
import type { ArchivedMessage } from "@amqp/jetstream/internal";
import type { ArchivedConsumer } from "./consumer-states.ts";

const S2_START = Buffer.from("\xff\x06\x00\x00S2sTwO", "latin1");
const S2_UNCOMPRESSED = 1;
const CHUNK_HEAD_BYTES = 8;
const MAX_CHUNK_BYTES = 1024 * 1024;
const ARCHIVE_START = Buffer.from("NATSARC1");
const EMPTY = Buffer.alloc(0);
/** The bytes that the file store adds to a message, and to its headers. */
const RECORD_OVERHEAD_BYTES = 30;
const HEADER_OVERHEAD_BYTES = 4;

const CRC32C_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});

export interface SnapshotState {
  readonly messages: number;
  readonly bytes: number;
  readonly first_seq: number;
  readonly last_seq: number;
}

export interface Entry {
  readonly subject: string;
  readonly sequence: number;
  /** How much the message adds to the `bytes` of a stream. */
  readonly storedBytes: number;
  readonly encoded: Buffer;
}

export function encodeEntry({ subject, time, sequence, headers, body }: ArchivedMessage): readonly Uint8Array[] {
  const name = Buffer.from(subject);
  const fields: number[] = [];
  // The time is a signed varint.
  for (let value of [name.length, time * 2n, sequence, headers.length, body.length].map(BigInt)) {
    while (value > 0x7fn) {
      fields.push(Number(value & 0x7fn) | 0x80);
      value >>= 7n;
    }
    fields.push(Number(value));
  }
  return [Buffer.from(fields), name, headers, body];
}

export function* decodeEntries(entries: Buffer): Iterable<Entry> {
  let at = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = entries.readUInt8(at++);
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  };
  while (at < entries.length) {
    const start = at;
    const nameBytes = readVarint();
    readVarint();
    const [sequence, headerBytes, bodyBytes] = [readVarint(), readVarint(), readVarint()];
    const subject = entries.toString("utf8", at, at + nameBytes);
    const bytes = nameBytes + headerBytes + bodyBytes;
    at += bytes;
    const storedBytes = bytes + RECORD_OVERHEAD_BYTES + (headerBytes > 0 ? HEADER_OVERHEAD_BYTES : 0);
    yield { subject, sequence, storedBytes, encoded: entries.subarray(start, at) };
  }
}

/** Whether a snapshot that begins with these bytes was made by {@link encodeSnapshot}. */
export function isEncodedSnapshot(start: Uint8Array): boolean {
  const at = S2_START.length + CHUNK_HEAD_BYTES;
  return ARCHIVE_START.equals(start.subarray(at, at + ARCHIVE_START.length));
}

/** `messages` yields encoded entries in the order of their sequences. */
export async function* encodeSnapshot(
  state: SnapshotState,
  consumers: readonly ArchivedConsumer[],
  messages: AsyncIterable<Buffer>,
): AsyncIterable<Uint8Array> {
  const file = (subject: string, body: Uint8Array): readonly Uint8Array[] =>
    encodeEntry({ subject, time: 0n, sequence: 0, headers: EMPTY, body });
  const json = (name: string, value: object): readonly Uint8Array[] => file(name, Buffer.from(JSON.stringify(value)));
  yield S2_START;
  yield* toChunks(
    Buffer.concat([
      ARCHIVE_START,
      ...json("state.json", { ...state, consumer_count: consumers.length }),
      ...consumers.flatMap(({ name, ...consumer }) => json(`consumers/${name}`, consumer)),
    ]),
  );
  for await (const entries of messages) yield* toChunks(entries);
  yield* toChunks(Buffer.concat(file("", EMPTY)));
}

function* toChunks(data: Buffer): Iterable<Uint8Array> {
  for (let at = 0; at < data.length; at += MAX_CHUNK_BYTES) {
    const chunk = data.subarray(at, at + MAX_CHUNK_BYTES);
    const head = Buffer.alloc(CHUNK_HEAD_BYTES, S2_UNCOMPRESSED);
    head.writeUIntLE(chunk.length + 4, 1, 3);
    head.writeUInt32LE(maskedChecksum(chunk), 4);
    yield head;
    yield chunk;
  }
}

function maskedChecksum(data: Uint8Array): number {
  let crc = -1;
  for (let at = 0; at < data.length; at++) crc = (crc >>> 8) ^ (CRC32C_TABLE[(crc ^ (data[at] ?? 0)) & 0xff] ?? 0);
  crc = ~crc;
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
