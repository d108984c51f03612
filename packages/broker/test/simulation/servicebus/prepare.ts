// The site and the clients' steps that the scripted scenarios of Service Bus share.
import { arrayOf } from "../../../../codec10/src/index.ts";
import { uuidOf } from "../../../../servicebus/src/nats/lock-tokens.ts";
import { time } from "../time.ts";
import { Client, Failure } from "./client.ts";
import { type BusGateway, BusSite } from "./site.ts";

export const JOB = { body: { type: "amqp-value", value: "job" } } as const;
export const LOCK_MS = 20_000;
/** By then the other gateways know that a silent one has lost its lease. */
export const LEASE_END_MS = 6_000;

/**
 * Starts so many gateways, of which the first has the client. The queue `jobs` has these properties and one message,
 * and the queue `results` is empty.
 */
export async function prepare(gatewayCount: number, properties: object = {}) {
  const site = new BusSite({
    Queues: [
      { Name: "jobs", Properties: { LockDuration: `PT${LOCK_MS / 1_000}S`, ...properties } },
      { Name: "results" },
    ],
    Topics: [],
  });
  while (site.running.length < gatewayCount) await site.start();
  const gateways = site.running as [BusGateway, BusGateway, BusGateway];
  const client = await Client.connect(gateways[0]);
  await client.send("jobs", JOB);
  return { site, gateways, client };
}

/** Receives the next message of `jobs`. Its lock can be renewed and settled through any client. */
export async function lockAt(client: Client, timeoutMs?: number) {
  const delivery = await client.receive(await client.receiver("jobs"), timeoutMs);
  return { delivery, receivedAt: time.now, ...lockOf(uuidOf(Buffer.from(delivery.tag))) };
}

/** Returns the requests to the $management node of `jobs` for the lock with this token. */
export function lockOf(uuid: string) {
  const tokens = { "lock-tokens": arrayOf("uuid", [uuid]) };
  return {
    renew: (client: Client) => client.manage("jobs", "renew-lock", tokens),
    settle: (client: Client, status: "completed" | "abandoned" | "defered") =>
      client.manage("jobs", "update-disposition", { ...tokens, "disposition-status": status }),
  };
}

/** Resolves to the AMQP condition of the operation's failure, or to undefined if it succeeds. */
export function failureOf(operation: Promise<unknown>): Promise<string | undefined> {
  return operation.then(
    () => undefined,
    (error: unknown) => (error instanceof Failure ? error.message : Promise.reject(error)),
  );
}
