/**
 * Message priorities, under the RabbitMQ profile. A queue holds the messages of its default priority itself. Each other
 * priority in use has a level: a hidden queue, which the repair and the trim treat like any other, and its queue's
 * owner reads.
 *
 * A level's name contains a tab, which no client can use in a queue name or a routing key.
 */
import type { Queue, QueuePolicy } from "@amqp/topology";

const QUORUM_DEFAULT_PRIORITY = 4;
const QUORUM_MAX_PRIORITY = 31;

/** The priority of the messages that this queue or level holds itself. */
export function ownPriority({ type, level }: Queue): number {
  return level?.priority ?? (type === "quorum" ? QUORUM_DEFAULT_PRIORITY : 0);
}

export function maxPriority({ type, policy }: Queue): number {
  return type === "quorum" ? QUORUM_MAX_PRIORITY : (policy?.maxPriority ?? 0);
}

/** Names a priority level by its queue's id, because the queue's name may leave no room, and may be declared again. */
export function levelName({ id }: Queue, priority: number): string {
  return `priority-${priority}=09${id}`;
}

/**
 * Whether this routing key would address a level through the default exchange, past its queue's limits and permissions.
 */
export function isLevelKey(key: string): boolean {
  return /^priority-\d+\t/.test(key);
}

/** The settings that apply to single messages. The queue itself enforces the others for all its levels. */
export function levelPolicy(queue: Queue): QueuePolicy {
  const { expires, isSingleActive, maxLength, maxBytes, maxPriority, ...policy } = queue.policy ?? {};
  return policy;
}
