// Uses a message lock by its token, on any gateway. The gateway that holds the lock carries out the request. If none
// holds it, because that gateway has ended, the asking one adopts the lock.
import { ACCEPTED, decodeValue, encodeValue, type Outcome, toComposite, toDescribed } from "@amqp/codec10";
import type { Entities, Node } from "./entities/entities.ts";
import type { LockRequest } from "./nats/announcements.ts";
import { silentHolder } from "./nats/holders.ts";
import type { Store } from "./nats/store.ts";
import type { HeldMessage } from "./queue/held-message.ts";
import { FAILED } from "./queue/settlement.ts";

export function toAction(outcome: Outcome): Pick<LockRequest, "action" | "outcome"> {
  if (outcome.type === "accepted") return { action: "complete" };
  return { action: "settle", outcome: Buffer.from(encodeValue(toDescribed(outcome))).toString("base64") };
}

/**
 * Resolves to the lock if this gateway has it now, to true if another gateway has carried out the request, and to false
 * if the lock was lost.
 * @throws JetStreamError if that is unknown
 */
export async function findOrRelay(
  store: Store,
  { queue, sessions }: Node,
  request: LockRequest,
): Promise<HeldMessage | boolean> {
  // The locks of a session end with its link.
  if (queue === undefined || sessions !== undefined) return false;
  const held = queue.find(tokenOf(request));
  if (held !== undefined) return mayComplete(request) && (await dropIfVoided(store, held)) ? false : held;
  // A gateway that has missed the request during its reconnect may be back in time to prevent the adoption.
  for (let attempt = 0; attempt < 2; attempt++) {
    const isDone = await store.announcements?.relay(request);
    if (isDone === true && request.action !== "hand-over") return true;
    const adopted = await queue.adoptions.adopt(tokenOf(request), { isHandedOver: isDone === true });
    if (adopted !== undefined) return adopted;
    if (isDone === undefined) throw silentHolder();
  }
  return false;
}

/** Answers another gateway; false if this one does not hold the lock. */
export async function settleHere(store: Store, entities: Entities, request: LockRequest): Promise<boolean> {
  const held = await entities.find(request.path)?.queue?.adoptions.find(tokenOf(request));
  if (held === undefined) return false;
  held.hasMoved = true;
  if (mayComplete(request) && (await dropIfVoided(store, held))) return false;
  return await applyTo(held, request);
}

function mayComplete({ action }: LockRequest): boolean {
  return action === "complete" || action === "hand-over";
}

/** While this gateway was cut off from NATS, another one may have adopted the lock and refused its settlement. */
async function dropIfVoided(store: Store, held: HeldMessage): Promise<boolean> {
  const isVoid = (await store.voidedTokens.stateOf(held.token)) === "void";
  if (isVoid) held.queue.settlement.handOver(held);
  return isVoid;
}

/** Applies a request to a locked message. False if the lock was lost. */
export async function applyTo(held: HeldMessage, { action, outcome = "" }: LockRequest): Promise<boolean> {
  const { settlement } = held.queue;
  switch (action) {
    case "renew":
      return (await settlement.renew(held)) !== undefined;
    case "complete":
      return await settlement.settle(held, ACCEPTED);
    case "unlock":
      return await settlement.settle(held, FAILED);
    case "settle":
      return await settlement.settle(held, toComposite(decodeValue(Buffer.from(outcome, "base64"))) as Outcome);
    case "hand-over":
      return settlement.handOver(held);
    default:
      return false;
  }
}

function tokenOf({ token }: LockRequest): Buffer {
  return Buffer.from(token.replaceAll("-", ""), "hex");
}
