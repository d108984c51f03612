// Reads and fills the storage of a gateway that was started with a small limit and the queue "jobs".

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { expect } from "vitest";
import type { BootedGateway } from "../gateways/booted.ts";
import { connectionString, connect as connectSdk } from "./namespace.ts";

/** For `--stream-max-bytes`. Its last tenth is the reserve. */
export const LIMIT_BYTES: number = 1024 * 1024;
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

/**
 * Fills the storage up to this part of its reserve, with a message of no entity. Resolves to the function that deletes
 * that.
 */
export async function fillReserve(gateway: BootedGateway, ratio: number): Promise<() => Promise<void>> {
  const bytes = Math.floor(LIMIT_BYTES * (0.9 + ratio / 10)) - (await storedBytes(gateway));
  const { seq } = await request<{ seq: number }>(gateway, "amqp-sb.$ballast", Buffer.alloc(bytes));
  // After a second without sends, the next one makes the gateway read the storage's usage.
  await sleep(1_100);
  const sending = connectSdk(connectionString(gateway.port))
    .createSender("jobs")
    .sendMessages({ body: "", sessionId: "a" });
  await expect(sending).rejects.toMatchObject({ code: "QuotaExceeded" });
  return async () => {
    await request(gateway, `$JS.API.STREAM.MSG.DELETE.${STREAM}`, JSON.stringify({ seq, no_erase: true }));
  };
}
