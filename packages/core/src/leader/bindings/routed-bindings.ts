/**
 * Writes and removes routed bindings. A record names the ids of both ends, so it stops applying when either is deleted,
 * and no lock is needed. The callers end each change with a barrier.
 */
import type { Exchange, RoutedBinding, RoutedPlace, Stored } from "@amqp/topology";
import { type LeaderContext, retryConflicts } from "../context.ts";

export async function addRouted(
  context: LeaderContext,
  place: RoutedPlace,
  source: Exchange,
  destination: Stored,
): Promise<void> {
  const { topology } = context;
  const record = { ...place, sourceId: source.id, destinationId: destination.id };
  await retryConflicts(context, async () => {
    const present = topology.routed.find(place);
    if (present !== undefined && topology.isActive(present)) return undefined;
    if (present !== undefined && (await topology.removeRouted(present)) === "conflict") return "conflict";
    return await topology.createRouted(record);
  });
  // The binding's source or destination may have been deleted before the record was written. That deletion did not see
  // the record, so it is removed here.
  const written = topology.routed.find(place);
  if (written !== undefined && !topology.isActive(written)) await removeRouted(context, [written]);
}

/** Resolves to the auto-delete exchanges that lost a binding. */
export async function removeRouted(context: LeaderContext, bindings: readonly RoutedBinding[]): Promise<string[]> {
  const { topology } = context;
  const remove = async (binding: RoutedBinding): Promise<unknown> => {
    const present = topology.routed.find(binding);
    return present?.id === binding.id ? await topology.removeRouted(present) : undefined;
  };
  await Promise.all([...new Set(bindings)].map((binding) => retryConflicts(context, () => remove(binding))));
  return autoDeleteSources(context, bindings);
}

export function autoDeleteSources({ topology }: LeaderContext, bindings: readonly RoutedBinding[]): string[] {
  const current = bindings.filter(({ source, sourceId }) => {
    const exchange = topology.exchange(source);
    return exchange?.state === "ready" && exchange.autoDelete && exchange.id === sourceId;
  });
  return [...new Set(current.map(({ source }) => source))];
}
