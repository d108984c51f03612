/** The limits of a namespace, for queues and bindings that are created over HTTP or imported. */
import { DEFAULT_LIMITS, type Limits } from "@amqp/broker";
import type { Management } from "@amqp/broker/internal";

export type NamespaceLimits = Partial<Pick<Limits, "namespaceQueues" | "namespaceBindings">>;

/** Why `count` new queues or bindings do not fit; undefined if they do. */
export function lackOfRoom(
  { size }: Management,
  limits: NamespaceLimits,
  kind: "queues" | "bindings",
  count: number,
): string | undefined {
  const name = kind === "queues" ? "namespaceQueues" : "namespaceBindings";
  const limit = limits[name] ?? DEFAULT_LIMITS[name];
  if (count === 0 || size[kind] + count <= limit) return undefined;
  const setting = `AMQP_MAX_NAMESPACE_${kind.toUpperCase()}`;
  return `the virtual host has ${size[kind]} ${kind}, and ${count} more would exceed its limit of ${limit}: delete some, or raise ${setting}`;
}
