/**
 * Stores a checkpoint as a message on `<root>.$pos.<queue>`, behind the messages that it describes. A stream that loses
 * its tail therefore loses the checkpoint first. It must be stored nowhere else: when the stream refuses it, the
 * settlements go into the queue's record, which the leader corrects after a rollback.
 *
 * The message is signed with the epoch in the queue's record, because NATS users who may publish to every exchange can
 * write to its subject.
 */
import { createHmac, randomBytes } from "node:crypto";
import { isLiteralSubject } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { ROOT } from "@amqp/translator";
import type { StreamReader, WholeMessage } from "../ports/jetstream.ts";
import { type Checkpoint, merged, NO_CHECKPOINT, type Range } from "../ports/records/checkpoint.ts";
import type { QueueStorage } from "../ports/records/queue-storage.ts";
import { OWN_STREAM_ROOT } from "./tenant.ts";

/** No exchange has this name, since none contains a `$`. */
const TOKEN = "$pos";
const SUBJECT = new RegExp(`^(${ROOT}(\\.@[^.]+)?|${OWN_STREAM_ROOT}\\.[^.]+)\\.\\${TOKEN}\\.[^.]+$`);
const SIGNATURE_LENGTH = 22;
const MAX_BYTES: number = 1024 * 1024;
/** A checkpoint that took longer to be stored may have replaced a later owner's. */
const MAX_TRANSIT_MS = 2_000;
/** How many of those are read to find one that was on time. */
const MAX_MERGED = 8;

interface Content {
  /** When it was sent, by NATS's clock. */
  readonly at: number;
  readonly seenUpTo: number;
  readonly ahead?: number | undefined;
  /** The bounds of the ranges, each as its distance from the one before. */
  readonly settled: readonly number[];
  readonly failures: readonly (readonly [sequence: number, count: number])[];
}

export function newEpoch(): string {
  return randomBytes(12).toString("base64url");
}

/** The wildcard `*` stands for all queues. */
export function checkpointSubject(root: string, queue: string): string {
  return `${root}.${TOKEN}.${queue}`;
}

export function isCheckpointSubject(subject: string): boolean {
  return SUBJECT.test(subject) && isLiteralSubject(subject);
}

/** A checkpoint that is too large leaves out its highest ranges and counts. `wasCut` is called if it lacks a range. */
export function encodeCheckpoint(
  checkpoint: Checkpoint,
  epoch: string,
  at: number,
  maxBytes: number,
  wasCut?: () => void,
): Uint8Array {
  let { ahead } = checkpoint;
  let settled: number[] = [];
  let previous = 0;
  for (const [above, until] of checkpoint.settled) {
    settled.push(above - previous, until - above);
    previous = until;
  }
  let failures = [...checkpoint.failures];
  for (;;) {
    const text = JSON.stringify({ at, seenUpTo: checkpoint.seenUpTo, ahead, settled, failures } satisfies Content);
    const fits = SIGNATURE_LENGTH + text.length <= Math.min(maxBytes, MAX_BYTES);
    if (fits || settled.length + failures.length === 0) return Buffer.from(sign(text, epoch) + text);
    if (failures.length * 2 >= settled.length) failures = failures.slice(0, failures.length >> 1);
    else {
      settled = settled.slice(0, (settled.length >> 2) * 2);
      ahead = undefined;
      wasCut?.();
    }
  }
}

/** A message that is no valid checkpoint may hide one, so every message before it counts as seen. */
export function decodeCheckpoint(
  { body, sequence, time }: Pick<WholeMessage, "body" | "sequence" | "time">,
  epoch: string,
): Checkpoint {
  const whole = Buffer.from(body).toString("latin1");
  const text = whole.slice(SIGNATURE_LENGTH);
  const invalid = { ...NO_CHECKPOINT, seenUpTo: sequence };
  if (!whole.startsWith(sign(text, epoch))) return invalid;
  const content = JSON.parse(text) as Content;
  const settled: Range[] = [];
  let until = 0;
  for (let index = 0; index < content.settled.length; index += 2) {
    const above = until + (content.settled[index] as number);
    until = above + (content.settled[index + 1] as number);
    settled.push([above, until]);
  }
  // It speaks of messages that the stream had lost before it stored this one.
  if (until >= sequence) return invalid;
  const known = { settled, failures: new Map(content.failures) };
  if (time - content.at > MAX_TRANSIT_MS) return { ...known, seenUpTo: sequence };
  return { ...known, seenUpTo: content.seenUpTo, ...(content.ahead !== undefined && { ahead: content.ahead }) };
}

/** Whether the checkpoint in that message was late or is invalid, so that the ones before it may know more. */
export function mayHideOthers(message: Pick<WholeMessage, "body" | "sequence" | "time">, epoch: string): boolean {
  return decodeCheckpoint(message, epoch).seenUpTo === message.sequence;
}

/** The queue's last checkpoint; undefined if the stream has none. */
export async function readCheckpoint(
  stream: Pick<StreamReader, "lastOn" | "messageAbove">,
  root: string,
  { name, epoch }: Pick<Queue, "name"> & Pick<QueueStorage, "epoch">,
): Promise<Checkpoint | undefined> {
  if (epoch === undefined) return undefined;
  const subject = checkpointSubject(root, name);
  const last = await stream.lastOn(subject);
  if (last === undefined || !mayHideOthers(last, epoch)) return last && decodeCheckpoint(last, epoch);
  let checkpoint = decodeCheckpoint(last, epoch);
  let before = await lastBelow(stream, subject, last.sequence);
  for (let reads = 1; before !== undefined; reads++) {
    checkpoint = merged(decodeCheckpoint(before, epoch), checkpoint);
    before =
      reads < MAX_MERGED && mayHideOthers(before, epoch)
        ? await lastBelow(stream, subject, before.sequence)
        : undefined;
  }
  return checkpoint;
}

/** NATS searches only forwards, so this bisects. */
async function lastBelow(
  stream: Pick<StreamReader, "messageAbove">,
  subject: string,
  below: number,
): Promise<WholeMessage | undefined> {
  let found: WholeMessage | undefined;
  let low = 0;
  let high = below - 1;
  for (let above = 0; low < high; above = Math.floor((low + high) / 2)) {
    const next = await stream.messageAbove(subject, above);
    if (next === undefined || next.sequence > high) high = above;
    else {
      found = next;
      low = next.sequence;
    }
  }
  return found;
}

function sign(text: string, epoch: string): string {
  return createHmac("sha256", epoch).update(text).digest("base64url").slice(0, SIGNATURE_LENGTH);
}
