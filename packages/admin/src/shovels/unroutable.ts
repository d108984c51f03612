/**
 * Decides the fate of a shovel's message that no queue takes.
 *
 * It waits in its source if all messages would share that fate: in the default exchange, under a fixed key, and in an
 * exchange that nobody uses yet. Otherwise its publisher's key may be unbound on purpose, and waiting would let that key
 * stop all the others. It is then dropped, as for any publisher, and counted.
 */
import { type NatsConsumerReport, OUTLET_CONSUMER_PREFIX } from "@amqp/core/ports";
import type { Management, OutgoingMessage, Relay } from "@amqp/protocols";

/** The facts about a shovel that decide whether its unroutable messages wait. */
export interface Routing {
  readonly hasFixedKey: boolean;
  /** The source is a queue or a stream. The backlog of an exchange consists of copies that are meant to be routed now. */
  readonly keepsBacklog: boolean;
}

/** A message with `routing` goes to a named exchange, and its destination sets `mandatory`. */
export interface ShovelledMessage extends OutgoingMessage {
  readonly routing?: Routing | undefined;
}

/** Called with the index of each message that the destination has taken, or has dropped for lack of a route. */
export type Stored = (index: number, fate?: "unrouted") => void;

/** Returns the fields with which a message for this exchange obeys the rule. */
export function ruleFor(exchange: string, routing: Routing): Pick<ShovelledMessage, "mandatory" | "routing"> {
  return exchange === "" ? { mandatory: true } : { mandatory: false, routing };
}

export function unboundKey({ exchange, routingKey }: OutgoingMessage): string {
  return `the exchange '${exchange}' routes the key '${routingKey}' to no queue: bind one, or change dest-exchange-key`;
}

/** Stores the messages on this broker, up to the first one that has to wait. */
export async function storeRouted(
  relay: Relay,
  management: Management,
  messages: readonly ShovelledMessage[],
  stored: Stored,
): Promise<void> {
  const outgoing: OutgoingMessage[] = [];
  const unrouted = new Set<number>();
  const used = new Map<string, boolean>();
  let readers: readonly NatsConsumerReport[] | undefined;
  let waits: string | undefined;
  for (const message of messages) {
    const { exchange, routingKey, routing } = message;
    const miss = routing && relay.findMiss(message);
    if (routing === undefined || miss === undefined) {
      // If its binding is removed before the commit, the next attempt decides anew.
      outgoing.push(routing === undefined ? message : { ...message, mandatory: true });
      continue;
    }
    readers ??= await readersOf(management);
    if (management.inspector.nats.keepers(readers, exchange, routingKey).length === 0) {
      if (routing.keepsBacklog && !used.getOrInsertComputed(exchange, () => isUsed(management, exchange)))
        waits = `the exchange '${exchange}' leads to no queue: bind one`;
      else if (routing.hasFixedKey && miss === "key") waits = unboundKey(message);
      if (waits !== undefined) break;
      unrouted.add(outgoing.length);
    }
    outgoing.push(message);
  }
  await relay.store(outgoing, (index) => stored(index, unrouted.has(index) ? "unrouted" : undefined));
  if (waits !== undefined) throw new Error(waits);
}

/**
 * The outlets, and the consumers with which NATS applications read single exchanges. The list may be two seconds old,
 * so a deleted outlet is recognised by its missing definition.
 */
async function readersOf({ inspector: { nats } }: Management): Promise<readonly NatsConsumerReport[]> {
  const { consumers } = await nats.readers();
  const readsEverything = new Set(nats.keepers(consumers, "", "any"));
  return consumers.filter(
    (each) => each.outlet !== undefined || !(each.name.includes(OUTLET_CONSUMER_PREFIX) || readsEverything.has(each)),
  );
}

/** Whether any message of this exchange could reach a queue or an outlet. */
export function isUsed({ inspector }: Management, exchange: string): boolean {
  const reached = new Set([exchange]);
  // The loop also visits the exchanges that it adds.
  for (const name of reached) {
    if (inspector.bindings(undefined, name).length > 0) return true;
    for (const { source, destination } of inspector.exchangeBindings()) if (source === name) reached.add(destination);
    reached.add(inspector.exchanges(name)[0]?.alternate ?? name);
  }
  return inspector.nats.outlets().some((outlet) => reached.has(outlet.exchange));
}
