// The fields that Qpid JMS 2.10 puts into its frames, as options for rhea.
import rhea, { type Message } from "rhea";

export type Destination = "queue" | "topic" | "temporary-queue" | "temporary-topic";

/** In the order of their codes in `x-opt-jms-dest`. */
const DESTINATIONS: readonly Destination[] = ["queue", "topic", "temporary-queue", "temporary-topic"];
const OUTCOMES: readonly string[] = ["accepted", "rejected", "released", "modified"].map((name) => `amqp:${name}:list`);

export function clientId(id: string): object {
  return {
    container_id: id,
    desired_capabilities: ["sole-connection-for-container", "DELAYED_DELIVERY", "ANONYMOUS-RELAY", "SHARED-SUBS"],
  };
}

export const ANONYMOUS_PRODUCER: object = { snd_settle_mode: 0, source: { outcomes: OUTCOMES }, target: {} };

export const TEMPORARY_TOPIC: object = {
  snd_settle_mode: 0,
  target: { dynamic: true, expiry_policy: "link-detach", capabilities: ["temporary-topic"] },
};

export function consumerOf(address: string, type: Destination, selector?: string): { readonly source: object } {
  const selected = selector === undefined ? {} : { filter: rhea.filter.selector(selector) };
  return { source: { address, expiry_policy: "link-detach", outcomes: OUTCOMES, capabilities: [type], ...selected } };
}

export function browserOf(queue: string, selector: string): object {
  const source = { ...consumerOf(queue, "queue", selector).source, distribution_mode: "copy" };
  return { snd_settle_mode: 1, credit_window: 0, source };
}

export function textMessage(to: string, type: Destination, body: string): Message {
  const annotations = {
    "x-opt-jms-dest": rhea.types.wrap_byte(DESTINATIONS.indexOf(type)),
    "x-opt-jms-msg-type": rhea.types.wrap_byte(5),
  };
  return { to, body, durable: true, message_annotations: annotations };
}
