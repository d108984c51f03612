// Reads and fills the storage of a gateway that was started with a small limit and the queue "jobs".

import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage } from "@amqp/codec10";
import type { ServiceBusMessage, ServiceBusSender } from "@azure/service-bus";
import { connect } from "@nats-io/transport-node";
import { expect } from "vitest";
import type { BootedGateway } from "../gateways/booted.ts";
import { connectionString, connect as connectSdk } from "./namespace.ts";

/** For `--stream-max-bytes`. Its last tenth is the reserve. */
export const LIMIT_BYTES: number = 1024 * 1024;
/** More than an empty entity may take of the reserve. */
const REFUSED_BYTES = 80_000;
const STREAM = "AMQP_SB";

async function request<T>({ natsUrl }: BootedGateway, subject: string, payload: string | Uint8Array = ""): Promise<T> {
  const nats = await connect({ servers: natsUrl });
  try {
    return (await nats.request(subject, payload, { timeout: 30_000 })).json<T>();
  } finally {
    await nats.close();
  }
}

export async function storedBytes(gateway: BootedGateway): Promise<number> {
  return (await request<{ state: { bytes: number } }>(gateway, `$JS.API.STREAM.INFO.${STREAM}`)).state.bytes;
}

/** Stores messages in a queue past the gateway, so that it admits no room for their settlements. */
export async function storeUnpaid({ natsUrl }: BootedGateway, count: number, queue: string = "jobs"): Promise<void> {
  const nats = await connect({ servers: natsUrl });
  const payload = encodeMessage({ body: Buffer.alloc(0) });
  for (let left = count; left > 1; left--) nats.publish(`amqp-sb.${queue}.m.active`, payload);
  await nats.request(`amqp-sb.${queue}.m.active`, payload, { timeout: 30_000 }).finally(() => nats.close());
}

/** Sends the message in batches of this size, and then alone, until it is refused. Resolves to the number stored. */
export async function fillBySending(sender: ServiceBusSender, message: ServiceBusMessage, batch = 1): Promise<number> {
  let count = 0;
  const sendAll = async (length: number): Promise<never> => {
    for (; ; count += length) await sender.sendMessages(Array.from({ length }, () => ({ ...message })));
  };
  for (const length of new Set([batch, 1]))
    await expect(sendAll(length)).rejects.toMatchObject({ code: "QuotaExceeded" });
  return count;
}

/**
 * Fills the storage up to this part of its reserve with a message of no entity, which takes the room that the stored
 * messages have prepaid. Resolves to the function that deletes that message.
 */
export async function fillReserve(gateway: BootedGateway, ratio: number): Promise<() => Promise<void>> {
  const bytes = Math.floor(LIMIT_BYTES * (0.9 + ratio / 10)) - (await storedBytes(gateway));
  const { seq } = await request<{ seq: number }>(gateway, "amqp-sb.$ballast", Buffer.alloc(bytes));
  // After a second without sends, the next one makes the gateway read the storage's usage.
  await sleep(1_100);
  const sending = connectSdk(connectionString(gateway.port))
    .createSender("jobs")
    .sendMessages({ body: Buffer.alloc(REFUSED_BYTES), sessionId: "a" });
  await expect(sending).rejects.toMatchObject({ code: "QuotaExceeded" });
  return async () => {
    await request(gateway, `$JS.API.STREAM.MSG.DELETE.${STREAM}`, JSON.stringify({ seq, no_erase: true }));
  };
}
