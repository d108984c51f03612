/**
 * Frees the delayed messages of a deleted exchange or queue.
 *
 * The deletion stores a note in the virtual host's settings, which names the end of the stream of delayed messages. The
 * leader then deletes the object's messages up to that end in the background, and removes the note last, so that the
 * next leader continues after a crash. The messages of a new exchange with the same name lie beyond that end.
 */
import { isDeepStrictEqual } from "node:util";
import { untilDone } from "@amqp/jetstream/util";
import type { Parameter, Queue } from "@amqp/topology";
import { applyChange } from "../policies/changes.ts";
import type { DelayStream, PulledMessage } from "../ports/jetstream.ts";
import { decodeDelayed } from "../routing/delayed.ts";
import { type LeaderContext, leaderTask, retryConflicts } from "./context.ts";

const COMPONENT = "dropped-delays";
const NOTES_LOCK = "dropped-delays.notes";
const SWEEP_LOCK = "dropped-delays.sweep";
const BATCH_MESSAGES = 512;
/** A pass reads the whole stream, so the next one waits this many times as long, and serves the notes of that time. */
const REST_RATIO = 9;
const MAX_REST_MS = 10_000;

/** The last message at the deletion. A stream that was replaced or has lost its end reuses sequences, but no times. */
interface StreamEnd {
  readonly sequence: number;
  readonly time: number;
}

const exchangeNote = (exchange: string): string => `exchange ${exchange}`;
const retriesNote = (queueId: number): string => `retries ${queueId}`;

const streamOf = ({ jetstream, topology }: LeaderContext): DelayStream => jetstream.sideStreams.ofDelays(topology.root);

const notesOf = ({ topology }: LeaderContext): readonly Parameter[] =>
  topology.settings().parameters?.filter(({ component }) => component === COMPONENT) ?? [];

/** Call this while the exchange is `deleting`, so that no new exchange has its name yet. */
export async function dropDelayed(context: LeaderContext, exchange: string): Promise<void> {
  await context.gateways.flushingBarrier(context.topology.revision);
  await addNote(context, exchangeNote(exchange));
}

/** A retry names its queue by id, so this may run at any time after the queue's deletion. */
export function dropRetries(context: LeaderContext, { id }: Queue): void {
  const task = leaderTask(context, "cleanup", "deleting the retries of a deleted queue failed");
  void untilDone(task, () => addNote(context, retriesNote(id)));
}

async function addNote(context: LeaderContext, name: string): Promise<void> {
  const stream = streamOf(context);
  if (!(await stream.exists())) return;
  const { lastSequence: sequence, newest: time } = await stream.state();
  if (time === undefined) return;
  const set = { component: COMPONENT, vhost: "", name, value: { sequence, time } satisfies StreamEnd };
  await changeNotes(context, () => applyChange(context.topology.settings(), { part: "parameters", set }).parameters);
  sweepDroppedDelays(context);
}

/** `change` returns all parameters. */
async function changeNotes(context: LeaderContext, change: () => readonly Parameter[] | undefined): Promise<void> {
  await context.mutex.run(NOTES_LOCK, () =>
    retryConflicts(context, () => context.topology.writeSettings({ parameters: change() ?? [] })),
  );
}

/** Works off the stored notes in the background. One pass through the stream serves all of them. */
export function sweepDroppedDelays(context: LeaderContext): void {
  if (notesOf(context).length === 0) return;
  const task = leaderTask(context, "cleanup", "deleting the delayed messages of a deleted exchange or queue failed");
  void untilDone(task, () =>
    context.mutex.run(SWEEP_LOCK, async () => {
      const notes = notesOf(context);
      if (notes.length === 0) return;
      const start = performance.now();
      await removeMessages(context, new Map(notes.map(({ name, value }) => [name, value as StreamEnd])));
      // A second deletion of the same name has replaced its note, which stays for the next pass.
      const isOpen = (each: Parameter): boolean => !notes.some((note) => isDeepStrictEqual(note, each));
      await changeNotes(context, () => context.topology.settings().parameters?.filter(isOpen));
      await context.lifetime.sleep(Math.min(MAX_REST_MS, REST_RATIO * (performance.now() - start)));
    }),
  );
}

async function removeMessages(context: LeaderContext, ends: ReadonlyMap<string, StreamEnd>): Promise<void> {
  const { election } = context;
  const stream = streamOf(context);
  if (!(await stream.exists())) return;
  const last = Math.max(...ends.values().map(({ sequence }) => sequence));
  const tail = context.delayed.openTail();
  const dropped: number[] = [];
  try {
    while (await tail.hasMore()) {
      election.requireLease();
      const { sequence, time, body } = tail.take() as PulledMessage;
      if (sequence > last) break;
      const { exchange = "", retry } = decodeDelayed(body)?.address ?? {};
      const end = ends.get(retry === undefined ? exchangeNote(exchange) : retriesNote(retry.queueId));
      // The stream's state rounds its time down to milliseconds.
      if (end !== undefined && sequence <= end.sequence && Math.floor(time) <= end.time + 1) dropped.push(sequence);
      if (dropped.length === BATCH_MESSAGES) await stream.remove(dropped.splice(0), election.leaseCheck);
    }
    await stream.remove(dropped, election.leaseCheck);
  } finally {
    tail.close();
  }
}
