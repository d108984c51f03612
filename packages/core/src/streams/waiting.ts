/** Reports the delayed messages that wait for an exchange or a queue, by reading the stream of delayed messages. */
import { toName, toWord } from "@amqp/translator";
import type { Log } from "../logger.ts";
import type { DelayStream, PulledMessage } from "../ports/jetstream.ts";
import type { DelayedQuery, DelayedReport, StorageUse, WaitingMessage } from "../ports/reporting/reports.ts";
import { type Delayed, type DelayedAddress, decodeDelayed, isRetry } from "../routing/delayed.ts";
import { Tail } from "./tail.ts";

const LISTED_MESSAGES = 20;
/** A large message counts against the limit as several, because it takes longer to read. */
const BYTES_PER_SCANNED_MESSAGE: number = 16 * 1024;
/** A measurement reads this many messages, and takes them as a sample of the others. */
const MAX_MEASURED_MESSAGES = 10_000;

type Scan = Pick<DelayedReport, "scanned" | "total" | "isComplete">;

export async function readWaiting(stream: DelayStream, query: DelayedQuery, log: Log): Promise<DelayedReport> {
  const next: WaitingMessage[] = [];
  let count = 0;
  const extent = await scan(stream, query, log, ({ address, content }) => {
    if (!isFor(address, query)) return;
    count++;
    const { dueAt, keys } = address;
    const bytes = content.body[0]?.length ?? 0;
    const message = { dueAt, routingKey: keys[0] ?? "", bytes, isRetry: isRetry(address) };
    next.splice(next.findLastIndex((each) => each.dueAt <= dueAt) + 1, 0, message);
    next.length = Math.min(next.length, LISTED_MESSAGES);
  });
  return { count, next, ...extent };
}

/** A virtual host's delayed messages, for the leader and for the reports on storage. */
export interface WaitingMessages {
  /** Reads all of them, due or not, from the first. */
  openTail(): Tail;
  measure(): Promise<readonly StorageUse[]>;
}

export function waitingIn(stream: DelayStream, log: Log): WaitingMessages {
  return { openTail: () => openTail(stream, log), measure: () => measureWaiting(stream, log) };
}

function openTail(stream: DelayStream, log: Log): Tail {
  return new Tail(stream.waiting, 0, () => undefined, log);
}

/** Divides the stream's messages and bytes among the exchanges and queues for which they wait. */
async function measureWaiting(stream: DelayStream, log: Log): Promise<readonly StorageUse[]> {
  const samples = new Map<string, { kind: "queue" | "exchange"; name: string; messages: number; bytes: number }>();
  let sampledBytes = 0;
  const { scanned } = await scan(stream, { limit: MAX_MEASURED_MESSAGES }, log, ({ address }, bytes) => {
    const { exchange, keys } = address;
    const [kind, name] =
      exchange === "" ? (["queue", keys[0] ?? ""] as const) : (["exchange", toName(exchange)] as const);
    const sample = samples.getOrInsert(`${kind} ${name}`, { kind, name, messages: 0, bytes: 0 });
    sample.messages++;
    sample.bytes += bytes;
    sampledBytes += bytes;
  });
  if (samples.size === 0) return [];
  const all = await stream.state();
  return [...samples.values()].map(({ messages, bytes, ...object }) => ({
    ...object,
    messages: Math.round((messages / scanned) * all.messages),
    bytes: Math.round((bytes / sampledBytes) * all.bytes),
    delayStream: stream.name,
    sharers: 0,
    sharedWith: [],
  }));
}

async function scan(
  stream: DelayStream,
  { limit, signal }: Pick<DelayedQuery, "limit" | "signal">,
  log: Log,
  visit: (message: Delayed, bytes: number) => void,
): Promise<Scan> {
  let scanned = 0;
  let cost = 0;
  if (!(await stream.exists())) return { scanned, isComplete: true };
  const tail = openTail(stream, log);
  const close = (): void => tail.close();
  signal?.addEventListener("abort", close);
  try {
    while (signal?.aborted !== true && (await tail.hasMore())) {
      if (cost >= limit) return { scanned, total: (await stream.state()).messages, isComplete: false };
      const { body } = tail.take() as PulledMessage;
      scanned++;
      cost += Math.max(1, body.length / BYTES_PER_SCANNED_MESSAGE);
      const delayed = decodeDelayed(body);
      if (delayed !== undefined) visit(delayed, body.length);
    }
    return { scanned, isComplete: signal?.aborted !== true };
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/** A queue's messages wait for the default exchange. */
function isFor({ exchange, keys }: DelayedAddress, { kind, name }: DelayedQuery): boolean {
  return kind === "queue" ? exchange === "" && keys.includes(name) : exchange === toWord("exchange", name);
}
