/**
 * The limits of virtual hosts and users, by the names of RabbitMQ's HTTP API and definitions. A negative limit is none.
 */
import { InvalidUser, type User } from "@amqp/broker";
import type { JsonObject, Management } from "@amqp/protocols";

type Metadata = NonNullable<Management["settings"]>["metadata"];

const VHOST_LIMITS = { "max-connections": "maxConnections", "max-queues": "maxQueues" } as const;
const USER_LIMITS = ["max-connections", "max-channels"];

export const NO_VHOST_LIMITS: Metadata = { maxConnections: -1, maxQueues: -1 };

/** Some versions of RabbitMQ export a table as a list of pairs. */
function entriesOf(limits: unknown): readonly (readonly [string, unknown])[] {
  return Array.isArray(limits) ? limits.map((pair) => [String(pair?.[0]), pair?.[1]]) : Object.entries(limits ?? {});
}

function faultOf(limits: unknown, names: readonly string[]): string | undefined {
  for (const [name, value] of entriesOf(limits)) {
    if (!names.includes(name)) return `there is no limit ${JSON.stringify(name)}: use ${names.join(" or ")}`;
    if (!Number.isSafeInteger(value)) return `the limit ${name} must be a whole number`;
  }
  return undefined;
}

/** Returns the fault as a string. */
export function toVhostLimits(limits: unknown): Metadata | string {
  const fields = entriesOf(limits).map(([name, value]) => [VHOST_LIMITS[name as keyof typeof VHOST_LIMITS], value]);
  return faultOf(limits, Object.keys(VHOST_LIMITS)) ?? Object.fromEntries(fields);
}

/** Returns a virtual host's limits as JSON. Undefined if the virtual host has none. */
export function fromVhostLimits(metadata: Metadata = {}): JsonObject | undefined {
  const set = Object.entries(VHOST_LIMITS).filter(([, field]) => (metadata[field] ?? -1) >= 0);
  return set.length === 0 ? undefined : Object.fromEntries(set.map(([name, field]) => [name, metadata[field]]));
}

/** Changes the named limits, and keeps the others. @throws InvalidUser */
export function withUserLimits({ limits: before, ...user }: User, changes: unknown): User {
  const fault = faultOf(changes, USER_LIMITS);
  if (fault !== undefined) throw new InvalidUser(fault);
  const all = Object.entries({ ...before, ...Object.fromEntries(entriesOf(changes)) });
  const set = all.filter(([, limit]) => Number(limit) >= 0);
  return set.length === 0 ? user : { ...user, limits: Object.fromEntries(set) };
}
