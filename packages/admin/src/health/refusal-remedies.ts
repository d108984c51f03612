/** The remedies for the errors whose text has none, because it must equal RabbitMQ's or Azure's. */
import type { RefusalReport } from "@amqp/core/ports";

type Refused = Pick<RefusalReport, "name" | "needsProfile">;

const REMEDIES: readonly (readonly [names: RegExp, remedy: string])[] = [
  [
    /^inequivalent-/,
    "Let the client declare the object as it exists. To change a setting, use a policy or a new name.",
  ],
  [/^(no-queue|no-exchange|amqp:not-found)$/, "Create the object, or correct its name in the client."],
  [
    /^unknown-tag$/,
    "Let the consumer settle each delivery once, on the channel that received it, and not with automatic acknowledgements.",
  ],
  [/^ack-timeout$/, "Raise the consumer timeout above the time that the consumer needs, or lower its prefetch."],
  [/^silent$/, "Let the client run long jobs on another thread than its connection, or raise its heartbeat timeout."],
  [/^(not-permitted|amqp:unauthorized-access)$/, "Grant the permission, or give the client another login."],
  [/^(queue-locked|exclusive-use)$/, "Unless this client is a standby, give it a queue of its own."],
  [/lock-lost$/, "Raise the entity's LockDuration, or let the receiver renew its locks."],
];

export function refusalRemedy(error: Refused): string | undefined {
  if (error.needsProfile)
    return "Start the gateways with AMQP_PROFILE=rabbitmq (--profile rabbitmq), or change the client as the error says.";
  return REMEDIES.find(([names]) => names.test(error.name))?.[1];
}
