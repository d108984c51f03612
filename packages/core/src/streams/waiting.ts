/** Reports the delayed messages that wait for an exchange or a queue, by reading the stream of delayed messages. */
import { toWord } from "@amqp/translator";
import type { Log } from "../logger.ts";
import type { DelayStream, PulledMessage } from "../ports/jetstream.ts";
import type { DelayedQuery, DelayedReport, WaitingMessage } from "../ports/reporting/reports.ts";
import { type DelayedAddress, decodeDelayed, isRetry } from "../routing/delayed.ts";
import { Tail } from "./tail.ts";

const LISTED_MESSAGES = 20;
/** A large message counts against the limit as several, because it takes longer to read. */
const BYTES_PER_SCANNED_MESSAGE: number = 16 * 1024;

export async function readWaiting(stream: DelayStream, query: DelayedQuery, log: Log): Promise<DelayedReport> {
  const { limit, signal } = query;
  const next: WaitingMessage[] = [];
  let count = 0;
  let scanned = 0;
  let cost = 0;
  if (!(await stream.exists())) return { count, next, scanned, isComplete: true };
  const tail = new Tail(stream.waiting, 0, () => undefined, log);
  const close = (): void => tail.close();
  signal?.addEventListener("abort", close);
  try {
    while (signal?.aborted !== true && (await tail.hasMore())) {
      if (cost >= limit) return { count, next, scanned, total: (await stream.state()).messages, isComplete: false };
      const { body } = tail.take() as PulledMessage;
      scanned++;
      cost += Math.max(1, body.length / BYTES_PER_SCANNED_MESSAGE);
      const { address, content } = decodeDelayed(body) ?? {};
      if (address === undefined || !isFor(address, query)) continue;
      count++;
      const { dueAt, keys } = address;
      const bytes = content?.body[0]?.length ?? 0;
      const message = { dueAt, routingKey: keys[0] ?? "", bytes, isRetry: isRetry(address) };
      next.splice(next.findLastIndex((each) => each.dueAt <= dueAt) + 1, 0, message);
      next.length = Math.min(next.length, LISTED_MESSAGES);
    }
    return { count, next, scanned, isComplete: signal?.aborted !== true };
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/** A queue's messages wait for the default exchange. */
function isFor({ exchange, keys }: DelayedAddress, { kind, name }: DelayedQuery): boolean {
  return kind === "queue" ? exchange === "" && keys.includes(name) : exchange === toWord("exchange", name);
}
