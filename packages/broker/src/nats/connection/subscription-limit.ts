/**
 * Probes `max_subscriptions`. A server does not reveal this limit, nor which subscription it refuses: a pull on a refused inbox is
 * just never answered.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";
import { atMost } from "../../util/at-most.ts";

const PROBE_TIMEOUT_MS = 1_000;

const refusals: WeakMap<NatsConnection, number> = new WeakMap();

/** Whether the connection may have so many more subscriptions. True if the server does not answer. */
export async function hasSpareSubscriptions(client: NatsConnection, count: number): Promise<boolean> {
  if (client.isClosed() || client.isDraining()) return true;
  if (!refusals.has(client)) void countRefusals(client);
  const [before, inbox] = [refusals.get(client), createInbox()];
  const probes = Array.from({ length: count }, () => client.subscribe(inbox, { callback: () => undefined }));
  for (const probe of probes) probe.unsubscribe();
  await atMost(PROBE_TIMEOUT_MS, client.flush());
  // The client reports errors through an asynchronous iterator.
  await nextTurn();
  return refusals.get(client) === before;
}

async function countRefusals(client: NatsConnection): Promise<void> {
  let count = 0;
  refusals.set(client, count);
  for await (const status of client.status())
    if (status.type === "error" && status.error.message.includes("maximum subscriptions"))
      refusals.set(client, ++count);
}
