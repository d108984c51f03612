/** Stores whether an operator has paused a queue's deliveries. The queue's owner obeys the record. */
import type { Queue } from "@amqp/topology";
import type { Done } from "../gateways/rpc.ts";
import { refuse } from "../refusals.ts";
import { changeQueue, type LeaderContext, queueLock, readyQueue } from "./context.ts";

/** Resolves when every gateway with a lease knows the state, so that the owner starts no delivery after a pause. */
export async function setPaused(
  context: LeaderContext,
  { name, isPaused }: { readonly name: string; readonly isPaused: boolean },
  signal?: AbortSignal,
): Promise<Done> {
  const refusal = await context.mutex.run(queueLock(name), async () => {
    const queue = await readyQueue(context, name);
    if (queue === undefined || queue.level !== undefined) return refuse("no-queue", { queue: name });
    const text = isPaused ? obstacleIn(queue) : undefined;
    if (text !== undefined) return refuse("not-pausable", { queue: name, text });
    signal?.throwIfAborted();
    await changeQueue(context, queue, () => ({ isPaused: isPaused || undefined }));
    return undefined;
  });
  // A repeated call needs the barrier too, because the first may have ended before it.
  if (refusal === undefined) await context.gateways.barrier(context.topology.revision);
  return refusal;
}

/** Why the queue cannot be paused, with the remedy. */
function obstacleIn({ type, exclusive, autoDelete }: Queue): string | undefined {
  if (type === "stream") return "a stream queue keeps its messages anyway, so stop its consumers instead";
  if (exclusive === null && !autoDelete) return undefined;
  const end = exclusive === null ? "last consumer" : "connection";
  return `it would be deleted with its ${end}, so move its messages to a lasting queue instead`;
}
