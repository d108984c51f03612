// The end of a torture run: empties what is left through an ordinary client, deletes everything, and looks at what the
// stream still keeps.

import { setTimeout as sleep } from "node:timers/promises";
import { openBucket } from "@amqp/topology";
import { JetStreamApiCodes } from "@nats-io/jetstream";
import { type Leftovers, now } from "../../harness/laws/history.ts";
import type { NatsClient } from "../../harness/nats/client.ts";
import { until } from "../../harness/patience.ts";
import type { Random } from "../../harness/random.ts";
import type { Peer } from "./actors/peer.ts";
import { idOf } from "./actors/publisher.ts";
import { insistent } from "./actors/reader.ts";
import { deleteExchange, deleteQueue } from "./actors/topologist.ts";
import { UNCONFIRMED_QUEUE } from "./actors/unconfirmed.ts";
import { DELETED, UNBOUND } from "./deletions.ts";
import type { Processes } from "./faults/processes.ts";
import { NEIGHBOUR } from "./namespaces.ts";
import { RELAYED_QUEUES, relayOf } from "./relays.ts";
import { EXCHANGES, MAX_PRIORITY, PRIORITY_QUEUES, QUEUES, type World } from "./world.ts";

/** What was in nobody's hands comes again within this: HIP-1326 as this project reads it, a dead gateway's 15 s. */
const HEALED = 20_000;
const REQUEUED = 15_000;
const DRAIN_CONCURRENCY = 32;

/** Consumes every queue until NATS and the gateway say that it is empty, and notes which ones are. */
export async function drain(world: World, random: Random, natsClient: NatsClient): Promise<void> {
  const queues = [...QUEUES, ...world.parked, ...world.late].values();
  const worker = async (): Promise<void> => {
    for (const queue of queues) {
      await until(() => drainQueue(world, random, natsClient, queue));
    }
  };
  await Promise.all(Array.from({ length: DRAIN_CONCURRENCY }, worker));
}

/** Resolves to false if the connection was lost, as it can be after the last fault. */
async function drainQueue(world: World, random: Random, natsClient: NatsClient, queue: string): Promise<boolean> {
  const { history } = world;
  let began = 0;
  const peer = await world.connect(random, {
    delivered: (_channel, { deliveryTag, redelivered, exchange, routingKey }, body) => {
      const id = idOf(body) ?? "?";
      const settlement = "ack";
      const at = now();
      history.deliveries.push({
        id,
        queue,
        exchange,
        routingKey,
        redelivered,
        gateway: peer?.gateway ?? -1,
        consumer: `drain ${queue}`,
        consumerSent: began,
        at,
        settlement,
        settledAt: at,
      });
      peer?.send(1, "basic.ack", { deliveryTag });
    },
  });
  if (peer === undefined) return false;
  await peer.ask(1, "channel.open", {});
  await peer.ask(1, "basic.qos", { prefetchCount: 200 });
  began = now();
  const { answer } = await world.operate(peer, "consume", { queue }, () =>
    peer.ask(1, "basic.consume", { queue, consumerTag: "t" }),
  );
  if (answer.kind === "ok") {
    let least = Number.POSITIVE_INFINITY;
    let progress = now();
    while (peer.isOpen) {
      await sleep(100);
      const info = (await insistent(() => backlogOf(world, natsClient, queue))) ?? (await countOf(world, peer, queue));
      if (info.num_pending === 0 && info.num_ack_pending === 0 && (await isCountedEmpty(peer, queue))) {
        history.drained.set(queue, now());
        break;
      }
      const left = info.num_pending + info.num_ack_pending;
      if (left < least) progress = now();
      least = Math.min(left, least);
      if (now() - progress > HEALED) {
        world.complain(
          `'${queue}' does not drain: ${info.num_pending} pending, ${info.num_ack_pending} out, no fewer for ${HEALED} ms`,
        );
        break;
      }
    }
  }
  const { isOpen } = peer;
  peer.destroy();
  return isOpen;
}

/**
 * Of a queue without a consumer. Only its owner knows the deliveries of a failed gateway, so these count until they
 * must have returned.
 */
async function countOf(
  { history }: World,
  peer: Peer,
  queue: string,
): Promise<{ num_pending: number; num_ack_pending: number }> {
  const mayHaveDeliveries = history.faults.some((fault) => now() < fault.until + REQUEUED);
  const answer = await peer.ask(1, "queue.declare", { queue, passive: true });
  return {
    num_pending: answer.kind === "ok" ? Number(answer.fields.messageCount) : 1,
    num_ack_pending: Number(mayHaveDeliveries),
  };
}

/**
 * A consumer's own numbers can lag the stream after a partition, whereas a passive declare asks the stream's leader.
 */
async function isCountedEmpty(peer: Peer, queue: string): Promise<boolean> {
  const answer = await peer.ask(1, "queue.declare", { queue, passive: true });
  return answer.kind === "ok" && answer.fields.messageCount === 0;
}

/**
 * Of a queue's consumer and its priority levels. They are read by name, because a list omits consumers while others are
 * deleted.
 */
async function backlogOf(
  world: World,
  { manager, streamName }: NatsClient,
  queue: string,
): Promise<{ num_pending: number; num_ack_pending: number } | undefined> {
  const total = await manager.consumers.info(streamName, consumerOf(world, queue)).catch((error) => {
    if (error.code !== JetStreamApiCodes.ConsumerNotFound) throw error;
  });
  if (total === undefined) return undefined;
  const id = total.config.metadata?.["amqp-queue-id"];
  for (let priority = 0; priority <= MAX_PRIORITY && PRIORITY_QUEUES.includes(queue); priority++) {
    try {
      const level = await manager.consumers.info(streamName, consumerOf(world, `priority-${priority}=09${id}`));
      total.num_pending += level.num_pending;
      total.num_ack_pending += level.num_ack_pending;
    } catch (error) {
      if ((error as { code?: number }).code !== JetStreamApiCodes.ConsumerNotFound) throw error;
    }
  }
  return total;
}

/** Deletes every queue and exchange, and waits a little until NATS keeps nothing. */
export async function deleteAll(
  world: World,
  random: Random,
  natsClient: NatsClient,
  processes: Processes,
): Promise<void> {
  const { live } = processes;
  const peer = await world.connect(random, {});
  if (peer === undefined) return;
  await peer.ask(1, "channel.open", {});
  for (const queue of [...QUEUES, ...world.parked, ...world.late, UNCONFIRMED_QUEUE, UNBOUND, DELETED])
    await deleteQueue(world, peer, queue);
  for (const exchange of [...Object.keys(EXCHANGES), ...RELAYED_QUEUES.map(relayOf), DELETED])
    await deleteExchange(world, peer, exchange);
  peer.destroy();
  // As an operator would, ends the pause that follows a rollback.
  if (processes.logs().some(({ text }) => text.includes("the removal of consumed messages is paused")))
    for (let number = 0; number < live; number++) await processes.restart(number);
  for (let looks = 0; looks < 60; looks++) {
    if (world.history.storageFailure?.mayLoseTopology === true) await deleteReported(world, natsClient, processes);
    world.history.leftovers = await look(natsClient, live, world.namespace.tenant);
    const { messages, consumers, keys, leases } = world.history.leftovers;
    if (messages === 0 && consumers.length === 0 && keys.length === 0 && leases === live) break;
    await sleep(500);
  }
}

/**
 * A consumer whose record the bucket has lost keeps its messages. As an operator would, deletes those that the log
 * names.
 */
async function deleteReported(world: World, natsClient: NatsClient, processes: Processes): Promise<void> {
  const warnings = processes.logs().filter(({ text }) => text.includes("its queue has no record"));
  const reported = warnings
    .map(({ text }): string => JSON.parse(text).queue)
    .flatMap((queue) => [consumerOf(world, queue), queue, `${NEIGHBOUR}@${queue}`]);
  for (const name of await natsClient.consumers())
    if (reported.includes(name)) await natsClient.manager.consumers.delete(natsClient.streamName, name);
}

function consumerOf({ namespace: { tenant, ownStream } }: World, queue: string): string {
  return tenant === undefined || ownStream !== undefined ? queue : `${tenant}@${queue}`;
}

async function look(natsClient: NatsClient, live: number, tenant: string | undefined): Promise<Leftovers> {
  const keys: string[] = [];
  // The client also lists markers, and values that the manifest hides.
  const bucket = await openBucket(natsClient.nats, { provision: false });
  for (const key of await natsClient.keys(""))
    if ((await insistent(() => bucket.read(key))).value !== undefined) keys.push(key);
  return {
    messages: await natsClient.messages(),
    consumers: await natsClient.consumers(),
    keys: keys
      .map((key) => key.replace(`o.${tenant}.`, "").replace(`o.${NEIGHBOUR}.`, ""))
      .filter(
        (key) =>
          !key.startsWith("r.") &&
          !key.startsWith("u.") &&
          !["filler", "fleet", "leader", "manifest", "stream", "streams"].includes(key) &&
          !isPredeclared(key),
      ),
    leases: keys.filter((key) => key.startsWith("r.")).length,
    live,
  };
}

/** amq.direct and the like are there from the start. */
function isPredeclared(key: string): boolean {
  return key.startsWith("x.amq");
}
