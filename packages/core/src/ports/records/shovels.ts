/** Recognises the records that belong to shovels, which a package above this one runs. */

/** The components of the parameters that store shovels: those for messages, for calls and for events. */
export const SHOVEL_COMPONENTS: readonly [string, string, string] = ["shovel", "nats-shovel", "nats-events"];

/** A shovel from an exchange keeps its messages in such a queue. No client can declare this name. */
const OWN_QUEUE = /^amq[.-]gen-(shovel-[\da-f]{15})$/;

/** The end of the queue's name, which stands for its shovel. Undefined for any other queue. */
export function shovelSuffixIn(queue: string): string | undefined {
  return OWN_QUEUE.exec(queue)?.[1];
}
