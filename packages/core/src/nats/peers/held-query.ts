/** Asks the gateways which messages of a queue's consumer are unsettled, for the trim and for a backup. */
import type { ConsumerInfo } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import type { Held } from "../../ports/jetstream.ts";
import { toState } from "../queue-consumers.ts";
import { decodeHeld } from "./held.ts";

/** How long a leader may take to find out which messages clients hold. */
const HELD_TIMEOUT_MS = 5_000;

/** `within` is the scope of a tenant that has its own stream. */
export function heldSubject(bucket: string, within: string): string {
  return `_AMQP.${bucket}.${within}$held`;
}

/** Resolves to undefined if nobody answers. */
export async function requestHeld(client: NatsConnection, subject: string, queue: string): Promise<Held | undefined> {
  try {
    return decodeHeld((await client.request(subject, queue, { timeout: HELD_TIMEOUT_MS })).data);
  } catch {
    return undefined;
  }
}

/** Like {@link requestHeld}, for a program that has opened no broker. Undefined also if the consumer is no queue. */
export async function askHeld(
  client: NatsConnection,
  bucket: string,
  within: string,
  consumer: ConsumerInfo,
): Promise<Held | undefined> {
  const { queue, queueId } = toState(consumer);
  return queueId === 0 ? undefined : await requestHeld(client, heldSubject(bucket, within), queue);
}
