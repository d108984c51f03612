// Service Bus clients with queues of their own: parked backlogs that wait until the end of the run, and backlogs that
// are read in receive-and-delete mode with waits so short that they end while messages are in flight.
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusClient } from "@azure/service-bus";
import { now } from "../../../harness/laws/history.ts";
import { PATIENCE, until } from "../../../harness/patience.ts";
import type { Random } from "../../../harness/random.ts";
import { connectionString } from "../../../harness/servicebus/entity-file.ts";
import type { Place, SdkWork } from "./clients.ts";
import type { Entry, Ledger } from "./ledger.ts";

const PARKED_MESSAGES = 3;
const BURST_MESSAGES = 500;
const SHORT_WAITS_PER_BURST = 10;
const QUEUE_CONCURRENCY = 16;
const RETRY_DELAY_MS = 250;

export async function park(place: Place, queues: readonly string[]): Promise<void> {
  await forEachQueue(place, queues, (client, queue) => fill(client, place.ledger, queue, PARKED_MESSAGES));
}

/**
 * Sends and reads one burst. Messages in flight may be lost only if the client fails, or a fault hits its gateway or
 * NATS.
 */
export function receiveAndDelete(
  queue: string,
  random: Random,
  wasDisturbed: (gateway: number, since: number) => boolean,
): SdkWork {
  return async (client, { gateway, ledger }) => {
    await fill(client, ledger, queue, BURST_MESSAGES);
    // A fault excuses only this burst. Older messages that are still owed were lost earlier.
    const exposed = owedBy(ledger, queue).slice(-BURST_MESSAGES);
    const began = now();
    for (const entry of exposed) entry.mayBeLost = true;
    const receiver = client.createReceiver(queue, { receiveMode: "receiveAndDelete" });
    for (let round = 0; exposed.some(({ isCompleted }) => !isCompleted); round++) {
      const isShort = round < SHORT_WAITS_PER_BURST;
      const maxWaitTimeInMs = isShort ? random.pick([5, 20, 50, 100]) : 2_000;
      const messages = await receiver.receiveMessages(random.pick([100, 500, 1_000]), { maxWaitTimeInMs });
      for (const message of messages) ledger.received(message, gateway).isCompleted = true;
      if (!isShort && messages.length === 0) break;
      await sleep(random.integer(0, 200));
    }
    if (!wasDisturbed(gateway, began)) for (const entry of exposed) entry.mayBeLost = false;
  };
}

/** Receives the messages that these clients' queues still owe. */
export async function drainBacklogs(place: Place): Promise<void> {
  const { gateway, ledger } = place;
  const queues = new Set(ledger.owed.flatMap(({ queue }) => queue ?? []));
  let progress = now();
  await forEachQueue(place, [...queues], async (client, queue) => {
    const receiver = client.createReceiver(queue, { receiveMode: "receiveAndDelete" });
    for (
      let owed = owedBy(ledger, queue);
      owed.length > 0 && now() < progress + PATIENCE;
      owed = owedBy(ledger, queue)
    ) {
      for (const message of await receiver.receiveMessages(owed.length, { maxWaitTimeInMs: 10_000 })) {
        ledger.received(message, gateway).isCompleted = true;
        progress = now();
      }
    }
    await receiver.close();
  });
}

async function fill(client: ServiceBusClient, ledger: Ledger, queue: string, count: number): Promise<void> {
  const entries = Array.from({ length: count }, () => Object.assign(ledger.sending(), { queue }));
  const sender = client.createSender(queue);
  await sender.sendMessages(entries.map(({ id }) => ({ messageId: id, body: id })));
  for (const entry of entries) entry.isStored = true;
  void sender.close().catch(() => undefined);
}

function owedBy(ledger: Ledger, queue: string): Entry[] {
  return ledger.owed.filter((entry) => entry.queue === queue);
}

/** Repeats failed work with a new client. The SDK's own retries could store a message twice. */
async function forEachQueue(
  { port, keyName }: Place,
  queues: readonly string[],
  work: (client: ServiceBusClient, queue: string) => Promise<void>,
): Promise<void> {
  const left = queues.values();
  const connect = (): ServiceBusClient =>
    new ServiceBusClient(connectionString(port, undefined, keyName), {
      retryOptions: { maxRetries: 0, timeoutInMs: 10_000 },
    });
  const worker = async (): Promise<void> => {
    let client = connect();
    for (const queue of left) {
      await until(() =>
        work(client, queue).catch(async () => {
          void client.close().catch(() => undefined);
          client = connect();
          return await sleep(RETRY_DELAY_MS, false);
        }),
      );
    }
    void client.close().catch(() => undefined);
  };
  await Promise.all(Array.from({ length: QUEUE_CONCURRENCY }, worker));
}
