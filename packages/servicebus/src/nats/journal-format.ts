// The bytes of a journal (journal.ts): the length of an index, the index as JSON, and the payloads. A payload that
// several messages share is written once, and so is the end that a payload has in common with the one before it, which
// is usually the body.
import { EMPTY, type NewMessage } from "./batches.ts";

interface Index {
  readonly subjects: readonly string[];
  readonly marks: readonly Pick<NewMessage, "subject" | "headers">[];
  readonly payloads: readonly (readonly [ownBytes: number, sharedBytes: number])[];
  /** Positions in the lists above. */
  readonly messages: readonly (readonly [subject: number, payload: number, ...marks: number[]])[];
  /** The headers of each message; absent if no message has any. */
  readonly headers?: readonly (NewMessage["headers"] | null)[];
}

const LENGTH_BYTES = 4;

export function encodeJournal(messages: readonly NewMessage[]): Buffer {
  const subjects = new Map<string, number>();
  const payloads = new Map<Uint8Array, number>();
  const marks = new Map<NewMessage, number>();
  const rows = messages.map(({ subject, payload, marks: own = [] }): Index["messages"][number] => [
    positionIn(subjects, subject),
    positionIn(payloads, payload),
    ...own.map((mark) => positionIn(marks, mark)),
  ]);
  const pieces = [...payloads.keys()].map((payload, at, all) => {
    const sharedBytes = commonEnd(payload, all[at - 1] ?? EMPTY);
    return { own: payload.subarray(0, payload.length - sharedBytes), sharedBytes };
  });
  const index: Index = {
    subjects: [...subjects.keys()],
    marks: [...marks.keys()].map(({ subject, headers = {} }) => ({ subject, headers })),
    payloads: pieces.map(({ own, sharedBytes }) => [own.length, sharedBytes]),
    messages: rows,
    ...(messages.some(({ headers }) => headers) && { headers: messages.map(({ headers }) => headers ?? null) }),
  };
  const json = Buffer.from(JSON.stringify(index));
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, ...pieces.map(({ own }) => own)]);
}

export function decodeJournal(bytes: Buffer): readonly NewMessage[] {
  let offset = LENGTH_BYTES + bytes.readUInt32BE(0);
  const index = JSON.parse(bytes.toString("utf8", LENGTH_BYTES, offset)) as Index;
  let previous: Uint8Array = EMPTY;
  const payloads = index.payloads.map(([ownBytes, sharedBytes]) => {
    const own = bytes.subarray(offset, offset + ownBytes);
    offset += ownBytes;
    previous = Buffer.concat([own, previous.subarray(previous.length - sharedBytes)]);
    return previous;
  });
  const marks = index.marks.map((mark): NewMessage => ({ ...mark, payload: EMPTY }));
  return index.messages.map(([subject, payload, ...own], at) => ({
    subject: index.subjects[subject] as string,
    payload: payloads[payload] as Uint8Array,
    ...(index.headers?.[at] && { headers: index.headers[at] }),
    ...(own.length > 0 && { marks: own.map((mark) => marks[mark] as NewMessage) }),
  }));
}

/** Adds the key if it is new. */
function positionIn<T>(positions: Map<T, number>, key: T): number {
  const position = positions.get(key) ?? positions.size;
  positions.set(key, position);
  return position;
}

/** The number of equal bytes at the ends of both. */
function commonEnd(one: Uint8Array, other: Uint8Array): number {
  const most = Math.min(one.length, other.length);
  let length = 0;
  let step = most;
  while (step > 0) {
    const before = (bytes: Uint8Array): Uint8Array =>
      bytes.subarray(bytes.length - length - step, bytes.length - length);
    if (length + step <= most && Buffer.compare(before(one), before(other)) === 0) length += step;
    else step >>= 1;
  }
  return length;
}
