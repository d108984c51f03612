/** Turns a snapshot into a reading for each queue and Service Bus entity. */

import { addCounts, type ConnectionReport } from "@amqp/core/ports";
import { OBJECT_COST, Slices } from "@amqp/util";
import { toClient } from "../../clients.ts";
import type { Trouble } from "../../troubles.ts";
import { groupInSlices } from "../grouping.ts";
import type { Roles } from "../roles.ts";
import type { Snapshot } from "../snapshot.ts";
import type { Holder, Reading } from "./reading.ts";

/** Dramatiq's workers hold the messages of such a queue until they are due. */
const SCHEDULE_NAME = /\.DQ$/;

/** A queue that cannot be read now has no reading. */
export type Read = readonly [Trouble["labels"], Reading | undefined];

export async function queueReadings(
  { vhost, at, queues, connections, channels, consumers, held }: Snapshot,
  roles: Roles,
): Promise<readonly Read[]> {
  const heldIn = await groupInSlices(held, ({ queue }) => queue);
  const byId = await groupInSlices(connections, ({ id }) => id);
  const byQueue = await groupInSlices(consumers, ({ queue }) => queue);
  const added = await groupInSlices(channels, ({ connection, number }) => `${connection} ${number}`);
  const holdersOf = (queue: string): readonly Holder[] =>
    (heldIn.get(queue) ?? []).flatMap(
      ({ connection: id = "", channel, tag, count, finished, passed, oldest: [first] }) => {
        const [connection] = byId.get(id) ?? [];
        if (connection === undefined || first === undefined) return [];
        const scheduled = SCHEDULE_NAME.test(queue)
          ? count
          : Math.min(count, added.get(`${id} ${channel}`)?.[0]?.addedPrefetch ?? 0);
        return {
          ...first,
          key: `${id} ${channel} ${tag}`,
          client: toClient(connection),
          count,
          finished,
          passed,
          scheduled,
        };
      },
    );
  const read = (queue: Snapshot["queues"][number]): Read => {
    const { name, ready, unacked, counters, policy } = queue;
    const labels = { vhost, queue: name };
    if (counters === undefined || Number.isNaN(ready)) return [labels, undefined];
    const clients = (byQueue.get(name) ?? [])
      .toSorted((one, other) => (other.unacked ?? 0) - (one.unacked ?? 0))
      .flatMap(({ connection }) => byId.get(connection) ?? [])
      .sort(byRedeliveries)
      .map(toClient);
    const reading = {
      ...counters,
      ...{ at, ready, unacked, consumers: queue.consumers, clients, holders: holdersOf(name) },
      settled: counters.delivered - unacked,
      retried: roles.retries(queue) ? (counters.deadLettered?.rejected ?? 0) : 0,
      role: roles.of(queue),
      isQuorum: queue.type === "quorum",
      keepsDeadLetters: policy?.deadLetter !== undefined,
    };
    return [labels, reading];
  };
  // A stream queue keeps its messages whether they are read or not, and so does a paused queue.
  const judged = queues.filter(({ type, isPaused }) => type !== "stream" && !isPaused);
  return await new Slices().map(judged, read, OBJECT_COST);
}

export async function entityReadings({ at, entities, connections }: Snapshot): Promise<readonly Read[]> {
  const byPeer = await groupInSlices(connections, ({ peer }) => peer);
  const read = ({ path, active, deferred, uses }: Snapshot["entities"][number]): Read => {
    const labels = { entity: path };
    if (uses === undefined) return [labels, undefined];
    const sum = (name: "locked" | "delivered" | "redelivered" | "completed" | "settled" | "looped"): number =>
      uses.reduce((all, use) => all + (use[name] ?? 0), 0);
    const peers = uses.flatMap(({ receivers }) => receivers);
    const clients = peers
      .flatMap((peer) => byPeer.get(peer) ?? [])
      .sort(byRedeliveries)
      .map(toClient);
    const holders = uses
      .flatMap((use) => use.holders ?? [])
      .flatMap(({ peer, session, ...holder }) => {
        const [connection] = byPeer.get(peer) ?? [];
        return connection === undefined ? [] : { ...holder, key: `${peer} ${session}`, client: toClient(connection) };
      });
    const unacked = Math.min(active - deferred, sum("locked"));
    const reading: Reading = {
      ...{ at, ready: active - deferred - unacked, unacked, consumers: peers.length, clients, holders, role: "work" },
      delivered: sum("delivered"),
      redelivered: sum("redelivered"),
      acknowledged: sum("completed"),
      settled: sum("settled"),
      looped: sum("looped"),
      returns: uses.map(({ returns }) => returns).reduce(addCounts, undefined),
    };
    return [labels, reading];
  };
  return await new Slices().map(entities, read, OBJECT_COST);
}

function byRedeliveries(one: ConnectionReport, other: ConnectionReport): number {
  return other.traffic.redelivered - one.traffic.redelivered;
}
