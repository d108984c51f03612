/** The first steps of a client's operation on a queue. */
import type { Owner, Queue } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import { usableQueue } from "../leader/context.ts";
import type { Caller } from "../ports/virtual-host.ts";
import { isRefusal, type Refusal } from "../refusals.ts";
import type { LocalGateway } from "./local-gateway.ts";
import type { Names } from "./names.ts";

/** The queue of that name, if this client may use it. The use postpones the queue's expiry. */
export async function useQueue(
  gateway: LocalGateway,
  names: Names,
  client: Caller,
  name: string,
): Promise<Queue | Refusal> {
  const refusal = names.check("queue", name);
  if (refusal !== undefined) return refusal;
  const queue = await usableQueue(gateway.context, client.id, toWord("queue", name));
  if (!isRefusal(queue) && queue.policy?.expires !== undefined)
    // Not awaited: the leader asks for pending uses before it deletes the queue.
    void gateway.context.localQueues
      .whileUsing(queue.name, () => gateway.leaderClient.call("used", { queue: queue.name }))
      .catch(() => undefined);
  return queue;
}

/** The client as the leader knows it. */
export function toAsker(gateway: LocalGateway, client: Caller): Owner {
  return { replica: gateway.id, connection: client.id };
}
