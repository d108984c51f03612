// Reads what JMS clients ask of an entity from the fields of their attach. Microsoft's SDKs set none of these fields.
import { lookup, type Open, StdDistMode, TerminusExpiryPolicy, textOf } from "@amqp/codec10";
import type { Receiver, Sender } from "@amqp/engine10";

/** The subscription that a durable consumer of a topic names: the link's name, up to the `|` of a shared one. */
export function subscriptionNameOf({ role, peer, name }: Receiver | Sender): string | undefined {
  const isDurable = !role && peer?.source?.expiryPolicy === TerminusExpiryPolicy.NEVER;
  return isDurable && peer.source.capabilities?.includes("topic") === true ? name.split("|", 1)[0] : undefined;
}

/** A QueueBrowser. Durable consumers of a topic have the same distribution mode. */
export function isBrowser({ peer }: Sender): boolean {
  return (
    peer?.source?.distributionMode === StdDistMode.COPY &&
    peer.source.capabilities?.some((each) => each.endsWith("topic")) !== true
  );
}

/** A JMS consumer expects its unsettled messages to be requeued when its link ends (AMQP 3.5.3). */
export function hasDefaultOutcome({ peer }: Sender): boolean {
  return peer?.source?.defaultOutcome !== undefined;
}

/** Microsoft's JMS library, in either tier. */
export function isAzureJms(open: Open | undefined): boolean {
  return wantsPremium(open) || textOf(lookup(open?.properties, "user-agent"))?.startsWith("ServiceBusJms") === true;
}

/** Azure's Premium tier serves JMS 2.0 to connections with this property. */
export function wantsPremium(open: Open | undefined): boolean {
  return lookup(open?.properties, "com.microsoft:is-client-provider") === true;
}

/** The kind of entity that a terminus names; with the prefix `temporary-`, the kind of temporary one. */
export function kindOf({ role, peer }: Receiver | Sender, prefix: string = ""): "queue" | "topic" | undefined {
  const { capabilities } = (role ? peer?.target : peer?.source) ?? {};
  return (["queue", "topic"] as const).find((kind) => capabilities?.includes(prefix + kind));
}
