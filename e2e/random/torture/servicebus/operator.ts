// A queue that is mostly full, and an operator who discards and moves its messages and those of sessions, also locked
// ones.
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { complete, type Place, type SdkWork, SESSIONS, type Work } from "./clients.ts";

export const FULL = "tortured-full";
export const MOVED = "tortured-moved";
const BODY = Buffer.alloc(150_000);
const REQUEST_TIMEOUT_MS = 10_000;

interface Peeked {
  readonly sequence: number;
  readonly properties: { readonly message_id: string };
}

export const overfill: SdkWork = async (client, { ledger, stop }) => {
  const sender = client.createSender(FULL);
  while (!stop.aborted) {
    const entry = Object.assign(ledger.sending(), { queue: FULL });
    try {
      await sender.sendMessages({ messageId: entry.id, body: BODY });
      entry.isStored = true;
    } catch (error) {
      if ((error as { code?: string }).code !== "QuotaExceeded") throw error;
      entry.isRefused = true;
      await sleep(500);
    }
  }
};

/** Holds each message long enough for the operator to remove it. */
export const receiveSlowly: SdkWork = async (client, { gateway, ledger, stop }) => {
  const receiver = client.createReceiver(FULL, { maxAutoLockRenewalDurationInMs: 0, skipParsingBodyAsJson: true });
  while (!stop.aborted) {
    const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: 1_000 });
    if (message === undefined || !ledger.isHeld(message, gateway)) continue;
    const entry = ledger.received(message, gateway);
    await sleep(randomInt(1_500));
    await complete(receiver, message, entry).catch((error: { code?: string }) => {
      if (error.code !== "MessageLockLost") throw error;
    });
  }
};

/** A moved message gets a new id, under which the ledger expects it in {@link MOVED}. */
export function operate(apiOf: (gateway: number) => string | undefined): Work {
  return async ({ gateway, keyName, ledger, stop }: Place) => {
    const queue = randomInt(2) === 0 ? FULL : SESSIONS;
    const ask = async <T>(action: string, body?: object): Promise<T> => {
      const response = await fetch(`${apiOf(gateway)}/servicebus/${keyName ? `${keyName}:` : ""}${queue}/${action}`, {
        headers: { authorization: `Basic ${btoa("guest:guest")}`, "content-type": "application/json" },
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
        ...(body && { method: "POST", body: JSON.stringify(body) }),
      });
      if (!response.ok) throw new Error(`${action}: ${response.status} ${await response.text()}`);
      return (await response.json()) as T;
    };
    await sleep(randomInt(200));
    const found = (await ask<readonly Peeked[]>("peek?count=2&truncate=1"))[randomInt(2)];
    if (found === undefined || stop.aborted) return;
    const { sequence, properties } = found;
    const entry = ledger.removing(properties.message_id);
    const copy = randomInt(2) === 0 ? undefined : Object.assign(ledger.sending(), { queue: MOVED });
    const { moved } = await (copy === undefined
      ? ask<{ moved: number }>("discard", { sequences: [sequence], message_id: entry.id })
      : ask<{ moved: number }>("repair", { sequence, to_queue: MOVED, properties: { message_id: copy.id } }));
    entry.isRemoved ||= moved === 1;
    if (copy !== undefined) copy.isStored = moved === 1;
  };
}
