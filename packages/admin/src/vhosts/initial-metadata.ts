/**
 * The default queue type and the limits that the gateways' settings give to a virtual host. As in RabbitMQ, it then
 * keeps them.
 */
import { type Management, Matcher } from "@amqp/protocols";

type Metadata = NonNullable<Management["settings"]>["metadata"];

/**
 * Returns the initial values for the fields that `present` lacks. `defaults` are the metadata of the virtual host `/`.
 */
export function initialMetadata(vhost: string, present: Metadata = {}, defaults: Metadata = {}): Metadata {
  const { initialQueueType: defaultQueueType, initialLimits = [] } = defaults;
  const { maxConnections, maxQueues } = initialLimits.find(({ pattern }) => Matcher.of(pattern)?.matches(vhost)) ?? {};
  const fields = Object.entries({ defaultQueueType, maxConnections, maxQueues });
  return Object.fromEntries(fields.filter(([name, value]) => value !== undefined && !(name in present)));
}

export function isVhostPattern(pattern: string): boolean {
  return Matcher.of(pattern) !== undefined;
}
