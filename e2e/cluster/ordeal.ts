// What clients go through when a server of the cluster is killed, and what must hold for them meanwhile and afterwards.
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import type { Group, NatsCluster } from "../harness/nats/cluster.ts";
import { until } from "../harness/patience.ts";
import type { Load } from "./load.ts";

export const STREAM = "AMQP";
export const BUCKET = "KV_amqp";
/** The longest pause of anything, milliseconds. */
const STALL = 20_000;
/** How long a server stays dead: an election takes 5 to 9 s. */
const DEAD = 11_000;

/** Kills a group's leader, leaves it dead for a while, starts it again; every load must have gone on meanwhile. */
export async function killAndRestart(
  cluster: NatsCluster,
  readGroup: () => Promise<Group>,
  loads: readonly Load[],
): Promise<void> {
  // A single request may be unanswered, or meet an election.
  const victim = await until(async () => (await readGroup()).leader ?? false);
  for (const load of loads) load.killing();
  await cluster.server(victim).kill();
  await sleep(DEAD);
  for (const load of loads) expect(await load.ping()).toBeLessThan(STALL);
  await cluster.server(victim).start();
  await cluster.whole([STREAM, BUCKET]);
  for (const load of loads) {
    const { publish, consume, topology } = load.stalls();
    expect.soft(publish, "publishes stood still").toBeLessThan(STALL);
    expect.soft(consume, "deliveries stood still").toBeLessThan(STALL);
    expect.soft(topology, "the topology stood still").toBeLessThan(STALL);
  }
}

/** Ends the load: all that was confirmed came, nothing is left, nothing happened that must not. */
export async function settle(cluster: NatsCluster, load: Load): Promise<void> {
  await load.quiet();
  const { seen } = load;
  const isDone = async (): Promise<boolean> => [...seen.confirmed].every((id) => seen.delivered.has(id));
  await cluster.until("all that was confirmed was delivered", isDone);
  await cluster.until("the queue is empty", async () => (await load.count()) === 0);
  expect(seen.faults).toEqual([]);
  await load.close();
}
