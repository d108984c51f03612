/**
 * The limits of a namespace and of the deployment, for queues, bindings and exchanges that are created over HTTP or
 * imported.
 */
import { DEFAULT_LIMITS, type Limits } from "@amqp/broker";
import type { Management } from "@amqp/protocols";

const LIMIT_NAMES = {
  queues: "namespaceQueues",
  bindings: "namespaceBindings",
  exchanges: "namespaceExchanges",
} as const;

export type LimitedKind = keyof typeof LIMIT_NAMES;
export type NamespaceLimits = Partial<Pick<Limits, (typeof LIMIT_NAMES)[LimitedKind]>>;

/** Why `count` new objects of a kind do not fit; undefined if they do. */
export function lackOfRoom(
  { size }: Management,
  limits: NamespaceLimits,
  kind: LimitedKind,
  count: number,
): string | undefined {
  const name = LIMIT_NAMES[kind];
  const present = size[kind] ?? 0;
  const limit = limits[name] ?? DEFAULT_LIMITS[name];
  if (count === 0 || present + count <= limit) return undefined;
  const setting = `AMQP_MAX_NAMESPACE_${kind.toUpperCase()}`;
  return `the virtual host has ${present} ${kind}, and ${count} more would exceed its limit of ${limit}: delete some, or raise ${setting}`;
}

/**
 * Why new durable queues of these types do not fit the deployment. It asks the gateways, because a command does not
 * know their limit.
 */
export async function lackOfReplicatedRoom(
  { inspector }: Management,
  types: readonly string[],
): Promise<string | undefined> {
  if (types.length === 0) return undefined;
  const { items } = await inspector.gateways();
  const {
    replicatedQueues: usage,
    usesCheckpoints,
    quorumUsesCheckpoints,
  } = items.find(({ leads }) => leads) ?? items[0] ?? {};
  const exempt = [usesCheckpoints && "classic", quorumUsesCheckpoints && "quorum"];
  const added = types.filter((type) => !exempt.includes(type)).length;
  if (usage?.limit === undefined || added === 0 || usage.count + added <= usage.limit) return undefined;
  return `the broker has ${usage.count} replicated queues and Service Bus entities, and ${added} more would exceed its limit of ${usage.limit}: delete some, or raise AMQP_MAX_REPLICATED_QUEUES`;
}
