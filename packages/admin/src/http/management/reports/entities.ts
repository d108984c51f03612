/**
 * The reports on Service Bus entities: their counts and sizes from the stream, and their receivers and traffic from all
 * gateways.
 */
import type { EntityUse } from "@amqp/broker";
import type { ManagedBroker } from "@amqp/broker/managed";
import { addCounts, type DiscardCount, discardsByReason, type Inspector } from "@amqp/core/ports";
import { natsNow } from "@amqp/jetstream/util";
import type { ExploredEntity, ServiceBusExplorer } from "@amqp/servicebus";
import { ENTITY_USES_TOPIC } from "../../../health/applications/snapshot.ts";
import { toClient } from "../../../health/clients.ts";
import { entityToJson } from "../../servicebus/json.ts";
import type { Costly } from "../lists.ts";
import type * as shown from "../responses.ts";
import type { QueueHistory, Reading } from "./history.ts";

/** Ages are looked up for at most this many entities: the longest ones. */
const MAX_AGE_LOOKUPS = 500;

type Broker = Pick<ManagedBroker, "inspectors">;

interface Uses {
  readonly byPath: ReadonlyMap<string, readonly EntityUse[]>;
  readonly discards: ReadonlyMap<string, readonly DiscardCount[]>;
  readonly isComplete: boolean;
}

const rootOf = (broker: Broker): Inspector | undefined =>
  broker.inspectors().find(({ vhost }) => vhost === "/")?.inspector;

export async function readUses(broker: Broker): Promise<Uses> {
  const root = rootOf(broker);
  const [uses, counts] = await Promise.all([ENTITY_USES_TOPIC.read(root), root?.discardCounts("entity")]);
  return {
    byPath: Map.groupBy(uses?.items ?? [], ({ path }) => path),
    discards: Map.groupBy(counts?.items ?? [], ({ name }) => name),
    isComplete: !uses?.missing.length && !counts?.missing.length,
  };
}

export function toReading({ path: name, active, deadLetter }: ExploredEntity, uses: Uses | undefined): Reading {
  const sum = (of: "delivered" | "redelivered" | "completed"): number =>
    uses?.byPath.get(name)?.reduce((all, use) => all + use[of], 0) ?? 0;
  const counts = { delivered: sum("delivered"), redelivered: sum("redelivered"), acknowledged: sum("completed") };
  const byReason = discardsByReason(uses?.discards.get(name));
  const counters =
    uses?.isComplete === true ? { ...counts, ...byReason, removed: counts.acknowledged, at: Date.now() } : undefined;
  return { name, ready: active, unacked: deadLetter, counters };
}

/** Describes the entities, and also records them in the history. */
export async function describeEntities(
  entities: readonly ExploredEntity[],
  explorer: ServiceBusExplorer,
  uses: Uses,
  history: QueueHistory,
): Promise<readonly shown.Entity[]> {
  for (const entity of entities) history.record(toReading(entity, uses));
  const sizes = await explorer.sizes();
  return entities.map((entity) => ({
    ...entityToJson(entity),
    message_bytes: sizes.get(entity.path)?.bytes,
    discards: discardsByReason(uses.discards.get(entity.path)).discards,
    dead_lettered: discardsByReason(uses.discards.get(entity.path)).deadLettered,
    ...(entity.kind !== "topic" && {
      receivers: uses.byPath.get(entity.path)?.flatMap(({ receivers }) => receivers).length ?? 0,
      returns: uses.byPath
        .get(entity.path)
        ?.map(({ returns }) => returns)
        .reduce(addCounts, undefined),
      message_stats: history.stats(entity.path),
    }),
  }));
}

/** One item for each connection that receives from the entity. */
export async function listReceivers(
  broker: Broker,
  uses: readonly EntityUse[] = [],
): Promise<readonly shown.Receiver[]> {
  const peers = new Set(uses.flatMap(({ receivers }) => receivers));
  const { items = [] } = (peers.size > 0 && (await rootOf(broker)?.connections())) || {};
  const names = new Map(items.map((connection) => [connection.peer, toClient(connection).name]));
  const holders = new Map(uses.flatMap(({ holders = [] }) => holders).map((holder) => [holder.peer, holder]));
  return [...peers].map((peer) => {
    const { count = 0, heldMs, sequence } = holders.get(peer) ?? {};
    return { peer, client: names.get(peer) ?? peer, locked: count, held_ms: heldMs, sequence };
  });
}

/** The age of the oldest active message in seconds, which a list has only if its query names it. */
export function entityAges(explorer: ServiceBusExplorer): Costly {
  const add: Costly["add"] = async (entities) => {
    const longest = entities
      .filter(({ active }) => Number(active) > 0)
      .sort((a, b) => Number(b.active) - Number(a.active));
    const times = await explorer.oldest(longest.slice(0, MAX_AGE_LOOKUPS).map(({ name }) => String(name)));
    return entities.map((entity) => {
      const time = times.get(String(entity.name));
      return time === undefined
        ? entity
        : { ...entity, message_age: Math.max(0, Math.round((natsNow() - time) / 1000)) };
    });
  };
  return { fields: ["message_age"], defaults: [], add };
}
