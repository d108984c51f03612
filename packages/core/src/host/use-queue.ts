/** The first steps of a client's operation on a queue. */
import type { Owner, Queue } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import { usableQueue } from "../leader/context.ts";
import type { Client } from "../ports/virtual-host.ts";
import { isRefusal, type Refusal } from "../refusals.ts";
import type { LocalGateway } from "./local-gateway.ts";
import type { Names } from "./names.ts";

/** The queue of that name, if this client may use it. */
export async function findQueue(
  gateway: LocalGateway,
  names: Names,
  client: Client,
  name: string,
): Promise<Queue | Refusal> {
  return names.check("queue", name) ?? (await usableQueue(gateway.context, client.id, toWord("queue", name)));
}

/** Like {@link findQueue}, for a use that postpones the queue's expiry. */
export async function useQueue(
  gateway: LocalGateway,
  names: Names,
  client: Client,
  name: string,
): Promise<Queue | Refusal> {
  const queue = await findQueue(gateway, names, client, name);
  if (!isRefusal(queue) && queue.policy?.expires !== undefined)
    // Not awaited: the leader asks for pending uses before it deletes the queue.
    void gateway.context.localQueues
      .whileUsing(queue.name, () => gateway.leaderClient.call("used", { queue: queue.name }))
      .catch(() => undefined);
  return queue;
}

/** The client as the leader knows it. */
export function toAsker(gateway: LocalGateway, client: Client): Owner {
  return { replica: gateway.id, connection: client.id };
}
