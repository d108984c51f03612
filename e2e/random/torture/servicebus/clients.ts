// The clients of a Service Bus torture. On Microsoft's SDK they send, schedule, complete, abandon, defer, and leave
// messages and sessions to their locks; on one of their own they do so in transactions, which that SDK has not. Each
// tells the ledger.
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { lookup, Message, type Typed } from "@amqp/codec10";
import type { Receiver, Sender } from "@amqp/engine10";
import { ServiceBusClient, type ServiceBusReceivedMessage, type ServiceBusReceiver } from "@azure/service-bus";
import { now } from "../../../harness/laws/history.ts";
import { connectionString, putToken } from "../../../harness/servicebus/entity-file.ts";
import { type Taken, Transactor } from "../../../harness/transactor.ts";
import type { Entry, Ledger, Received } from "./ledger.ts";

export const QUEUE = "tortured";
/** Only transactions read this queue, so they do not starve beside the other receivers. */
export const TRANSACTED = "tortured-transactions";
export const SESSIONS = "tortured-sessions";
const SESSION_WAIT_MS = 200;
const SDK_DRAIN_TIMEOUT_MS = 200;
/** A repeated deletion cannot tell whether its message was there. */
const DELETION_RESEND_MS = 1_500;
const NO_RENEWAL = { maxAutoLockRenewalDurationInMs: 0 };

/** Where a client works, and whom it tells. */
export interface Place {
  readonly gateway: number;
  readonly port: number;
  /** Selects the namespace. */
  readonly keyName: string | undefined;
  readonly ledger: Ledger;
  readonly stop: AbortSignal;
}

/** What one client does, until it fails or is told to stop. */
export type Work = (place: Place) => Promise<void>;

/** The same on Microsoft's SDK, with a client of its own. */
export type SdkWork = (client: ServiceBusClient, place: Place) => Promise<void>;

export function onSdk(work: SdkWork): Work {
  return async (place) => {
    const client = new ServiceBusClient(connectionString(place.port, undefined, place.keyName), {
      retryOptions: { maxRetries: 0, timeoutInMs: 10_000 },
    });
    try {
      await work(client, place);
    } finally {
      // That may take as long as a gateway is suspended.
      void client.close().catch(() => undefined);
    }
  };
}

export const send: SdkWork = async (client, { ledger, stop }) => {
  const sender = client.createSender(QUEUE);
  while (!stop.aborted) {
    const due = randomInt(4) === 0 ? Date.now() + randomInt(5_000) : 0;
    const entries = Array.from({ length: 1 + randomInt(5) }, () => ledger.sending(undefined, due));
    const messages = entries.map(({ id }) => ({ messageId: id, body: id }));
    if (due === 0) await sender.sendMessages(messages);
    else await sender.scheduleMessages(messages, new Date(due));
    for (const entry of entries) entry.isStored = true;
    await sleep(20);
  }
};

export const sendForTransactions: SdkWork = async (client, { ledger, stop }) => {
  const sender = client.createSender(TRANSACTED);
  while (!stop.aborted) {
    const entry = ledger.sending();
    await sender.sendMessages({ messageId: entry.id, body: entry.id });
    entry.isStored = true;
    await sleep(200);
  }
};

/** To sessions that no other client sends to: one after the other, so that their order is known. */
export function sendToSessions(name: string): SdkWork {
  return async (client, { ledger, stop }) => {
    const sender = client.createSender(SESSIONS);
    while (!stop.aborted) {
      const entry = ledger.sending(`${name}-${randomInt(3)}`);
      await sender.sendMessages({ messageId: entry.id, body: entry.id, sessionId: entry.session as string });
      entry.isStored = true;
      await sleep(50);
    }
  };
}

export const receive: SdkWork = async (client, { gateway, ledger, stop }) => {
  const receiver = client.createReceiver(QUEUE, NO_RENEWAL);
  while (!stop.aborted) {
    const messages = (await receiver.receiveMessages(10, { maxWaitTimeInMs: 1_000 })).filter((message) =>
      ledger.isHeld(message, gateway),
    );
    // All at once, since a lock may end while those before it are settled.
    const received = messages.map((message) => [message, ledger.received(message, gateway)] as const);
    // One by one: rhea writes outcomes of one turn as one range, in which the second takes the first one's.
    for (const [message, entry] of received) await settle(receiver, message, entry, ledger);
  }
};

async function settle(
  receiver: ServiceBusReceiver,
  message: ServiceBusReceivedMessage,
  entry: Entry,
  ledger: Ledger,
): Promise<void> {
  const chance = randomInt(10);
  if (chance === 0) return; // its lock expires
  if (chance >= 3) {
    ledger.completing(entry);
    await complete(receiver, message, entry);
    return;
  }
  // While it is being given up, another client may have it before this one is told.
  entry.lockedUntil = 0;
  if (chance === 1) await receiver.abandonMessage(message);
  else {
    entry.deferred = message.sequenceNumber;
    await receiver.deferMessage(message);
  }
}

export async function complete(
  receiver: ServiceBusReceiver,
  message: ServiceBusReceivedMessage,
  entry: Entry,
): Promise<void> {
  entry.isAsked = true;
  const [{ isRemoved }, began] = [entry, now()];
  await receiver.completeMessage(message);
  if (isRemoved && now() - began < DELETION_RESEND_MS) entry.completedRemovedAt = began;
  entry.isCompleted = true;
}

/** Has one session after the other, each for some messages. */
export const receiveSessions: SdkWork = async (client, { gateway, ledger, stop }) => {
  while (!stop.aborted) {
    const receiver = await client.acceptNextSession(SESSIONS, NO_RENEWAL);
    const { sessionId, sessionLockedUntilUtc } = receiver;
    const leave = ledger.accepted(sessionId, sessionLockedUntilUtc, gateway);
    try {
      for (let left = randomInt(1, 20); left > 0; left--) {
        // The SDK closes the link, and so gives the session up, when its drain after the wait is not answered in time.
        let isGivenUp = false;
        const closing = setTimeout(() => {
          isGivenUp = true;
          leave();
        }, SESSION_WAIT_MS + SDK_DRAIN_TIMEOUT_MS);
        const [message] = await receiver
          .receiveMessages(1, { maxWaitTimeInMs: SESSION_WAIT_MS })
          .finally(() => clearTimeout(closing));
        // It still returns a message that arrived meanwhile, which the session's next holder may have completed by now.
        if (message === undefined || isGivenUp) break;
        const entry = ledger.received(message, gateway);
        await (randomInt(10) === 0 ? receiver.abandonMessage(message) : complete(receiver, message, entry));
      }
      // Its lock expires.
      if (!stop.aborted && randomInt(10) === 0) await sleep(Math.max(0, Number(sessionLockedUntilUtc) - Date.now()));
    } finally {
      leave();
    }
    // Not waited for: where the connection is lost meanwhile, rhea-promise 3.1.0 never says that it is closed.
    void receiver.close().catch(() => undefined);
  }
};

/** Completes messages and sends others in one transaction, and disconnects without a word now and then. */
export async function move(place: Place, queue: string = QUEUE): Promise<void> {
  const { port, keyName, stop } = place;
  const client = await Transactor.connect(port, putToken(port, keyName));
  const leave = (): void => client.destroy();
  stop.addEventListener("abort", leave);
  try {
    const [source, target] = [await client.receiver(queue, 4), await client.sender(queue)];
    // On a link that was refused or detached, the client would wait for a message or for credit until the run ends.
    const failures = [source, target].map(async (link) => {
      throw (await client.ended(link)) ?? new Error("the gateway detached a link");
    });
    await Promise.race([transact(client, source, target, place), ...failures]);
  } finally {
    leave();
    stop.removeEventListener("abort", leave);
  }
}

async function transact(client: Transactor, source: Receiver, target: Sender, place: Place): Promise<void> {
  const { gateway, ledger, stop } = place;
  while (!stop.aborted) {
    const ready = [await client.take(source), ...client.takeReady(source)];
    const all = ready.filter((each) => ledger.isHeld(toReceived(each), gateway));
    for (const each of ready) if (!all.includes(each)) client.release(each);
    if (all.length === 0) continue;
    const taken = all.map((each) => ledger.received(toReceived(each), gateway));
    const sent = Array.from({ length: 1 + randomInt(4) }, () => ledger.sending());
    const transaction = ledger.committing(taken, sent);
    const txnId = await client.declare();
    for (const each of all) client.accept(each, txnId);
    for (const { id } of sent) await client.send(target, id, txnId, id); // its outcome is that of the transaction
    // Often before the answer: then only the queue tells what became of it.
    if (randomInt(10) === 0) setTimeout(() => client.destroy(), randomInt(30));
    const fail = randomInt(4) === 0;
    const { type } = await client.discharge(txnId, fail);
    ledger.ended(transaction, !fail && type === "accepted" ? "committed" : "rolled back");
  }
}

function toReceived({ deliveryCount, delivery }: Taken): Received {
  const { properties, messageAnnotations } = new Message(delivery.message);
  const lockedUntil = lookup(messageAnnotations, "x-opt-locked-until") as Typed<"timestamp">;
  return {
    messageId: properties?.messageId,
    sequenceNumber: lookup(messageAnnotations, "x-opt-sequence-number"),
    deliveryCount,
    lockedUntilUtc: new Date(Number(lockedUntil.value)),
  };
}

/** On a slow machine the lock may end before: then the message comes again. */
async function completeLate(...what: Parameters<typeof complete>): Promise<void> {
  await complete(...what).catch(() => undefined);
}

/** Completes all that is left, the deferred ones by their numbers, until nothing is owed or the time is over. */
export async function drain(client: ServiceBusClient, place: Place, end: number, name: string): Promise<void> {
  const { gateway, ledger } = place;
  const receiver = client.createReceiver(name, NO_RENEWAL);
  for (let isEmpty = false; (!isEmpty || ledger.owed.some(({ queue }) => queue === undefined)) && Date.now() < end;) {
    // Longer than a lock of a killed gateway lasts.
    const messages = await receiver.receiveMessages(10, { maxWaitTimeInMs: 10_000 });
    isEmpty = messages.length === 0;
    const held = messages.filter((message) => ledger.isHeld(message, gateway));
    const received = held.map((message) => [message, ledger.received(message, gateway)] as const);
    for (const [message, entry] of received) await completeLate(receiver, message, entry);
    if (name !== QUEUE) continue;
    for (const entry of ledger.owed) {
      if (entry.deferred === undefined) continue;
      const [message] = await receiver.receiveDeferredMessages(entry.deferred).catch(() => []);
      if (message !== undefined) await completeLate(receiver, message, entry);
    }
    for (const session of new Set(ledger.owed.flatMap((entry) => entry.session ?? []))) {
      await drainSession(client, place, session).catch(() => undefined); // its lock may last a while
    }
  }
}

async function drainSession(client: ServiceBusClient, { gateway, ledger }: Place, session: string): Promise<void> {
  const receiver = await client.acceptSession(SESSIONS, session);
  for (;;) {
    const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: 1_000 });
    if (message === undefined) break;
    await completeLate(receiver, message, ledger.received(message, gateway));
  }
  await receiver.close();
}
