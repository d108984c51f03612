/** Deletes an object for an operator, and counts the messages that end with it. */

import { isRefusal, type Refusal, refuse } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";
import { toWord } from "@amqp/translator";

/** How many delayed messages of the virtual host are read for a report. */
const MAX_SCANNED_MESSAGES = 10_000;

/** The messages that a deletion has removed. All but a queue's ready ones are counted just before it. */
export interface DeletedMessages {
  readonly total: number;
  readonly unacked: number;
  /** Those that were waiting for a retry or a delay. */
  readonly delayed: number;
  /** False if there may have been more. */
  readonly isComplete: boolean;
}

type Delayed = Pick<DeletedMessages, "delayed" | "isComplete">;

const NONE_DELAYED: Delayed = { delayed: 0, isComplete: true };

/** `ifEmpty` also keeps a queue whose messages wait for a retry. Undefined if there is no such queue. */
export async function deleteQueue(
  management: Management,
  name: string,
  options: Parameters<Management["deleteQueue"]>[1] = {},
): Promise<Refusal | DeletedMessages | undefined> {
  const queue = await management.queue(name);
  const limit = options.ifEmpty === true ? Number.POSITIVE_INFINITY : MAX_SCANNED_MESSAGES;
  // Only a quorum queue delays its retries.
  const waiting = queue?.type === "quorum" ? await countDelayed(management, "queue", name, limit) : NONE_DELAYED;
  if (options.ifEmpty === true && waiting.delayed > 0)
    return refuse("queue-not-empty", { queue: toWord("queue", name) });
  const deleted = await management.deleteQueue(name, options);
  if (isRefusal(deleted)) return deleted;
  if (queue === undefined) return undefined;
  return { ...waiting, unacked: queue.unacked, total: deleted.messages + queue.unacked + waiting.delayed };
}

/** A delayed exchange has messages of its own. */
export async function deleteExchange(
  management: Management,
  name: string,
  options: Parameters<Management["deleteExchange"]>[1],
): Promise<Refusal | DeletedMessages> {
  const isDelaying = management.exchanges().some((each) => each.name === name && "x-delayed-type" in each.arguments);
  const waiting = isDelaying ? await countDelayed(management, "exchange", name, MAX_SCANNED_MESSAGES) : NONE_DELAYED;
  return (await management.deleteExchange(name, options)) ?? { ...waiting, unacked: 0, total: waiting.delayed };
}

export async function deleteOutlet(management: Management, name: string): Promise<Refusal | DeletedMessages> {
  const { outlets } = await management.inspector.nats.readers({ isFresh: true });
  const { state = "missing" } = outlets.find((each) => each.name === name) ?? {};
  const { ready = 0, unacked = 0 } = typeof state === "string" ? {} : state;
  const counted = { total: ready + unacked, unacked, delayed: 0, isComplete: state !== "unavailable" };
  return (await management.deleteOutlet(name)) ?? counted;
}

/** Counts the delayed messages of the virtual host. Any search reports their number, even if it reads only one. */
export async function countAllDelayed(management: Management): Promise<number> {
  const report = await management.readDelayed({ kind: "exchange", name: "amq.direct", limit: 1 });
  return isRefusal(report) ? 0 : (report.total ?? report.scanned);
}

async function countDelayed(
  management: Management,
  kind: "queue" | "exchange",
  name: string,
  limit: number,
): Promise<Delayed> {
  const report = await management.readDelayed({ kind, name, limit });
  return isRefusal(report)
    ? { delayed: 0, isComplete: false }
    : { delayed: report.count, isComplete: report.isComplete };
}
