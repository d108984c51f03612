// Single situations on the simulated cluster, with the fault at every moment of an operation.
import type { Queue } from "@amqp/topology";
import { expect, it, vi } from "vitest";
import { randomOf } from "../../../../../e2e/random/torture/random.ts";
import { Credit } from "../../../src/ports/credit.ts";
import type { Delivery } from "../../../src/ports/message.ts";
import { Cluster, type Gateway, subjectOf } from "./cluster.ts";

const MOMENTS = Array.from({ length: 60 }, (_, index) => index / 4);

/** Plays on two gateways, of which the first owns the queue. */
async function play(
  seed: number,
  script: (cluster: Cluster, owner: Gateway, other: Gateway) => Promise<void>,
  kind: Partial<Queue> = {},
) {
  const queue = { name: "q", id: 1, state: "ready", type: "classic", exclusive: null, from: 0, ...kind } as Queue;
  const cluster = new Cluster(randomOf(seed, "scenario"), [queue]);
  const [owner, other] = [cluster.start(), cluster.start()];
  for (let count = 0; count < 20; count++) cluster.stream.store(subjectOf(queue), Buffer.from("m"));
  const playing = owner.queue.count().then(() => script(cluster, owner, other));
  try {
    expect(await cluster.time.run(playing, 60_000)).toBe(true);
  } finally {
    for (const gateway of cluster.gateways) gateway.state = "dead";
  }
}

it.for(["crash", "stop", "freeze"] as const)("counts the purged messages across a %s of the owner", async (fault) => {
  for (const [seed, moment] of MOMENTS.entries())
    await play(seed, async ({ time }, owner, other) => {
      time.after(moment, () => void owner[fault](5_000));
      expect(await other.queue.purge(), `after ${moment} ms`).toBe(20);
      expect(await other.queue.count()).toMatchObject({ messages: 0 });
    });
});

it("counts the deliveries of a crashed owner if a purge removed them", async () => {
  for (const [seed, moment] of MOMENTS.entries())
    await play(seed, async ({ time }, owner, other) => {
      for (let count = 0; count < 3; count++) await owner.queue.get();
      time.after(moment, () => owner.crash());
      const purged = await other.queue.purge();
      await time.sleep(5_000);
      expect(purged + (await other.queue.count()).messages, `after ${moment} ms`).toBe(20);
    });
});

it.for(["crash", "freeze"] as const)("counts what returned during a purge, across a %s of the owner", async (fault) => {
  for (const [seed, moment] of MOMENTS.entries())
    for (const gap of [1, 2, 4])
      await play(seed, async ({ time }, owner, other) => {
        const { delivery } = await owner.queue.get();
        time.after(moment, () => delivery?.settle("requeue"));
        time.after(moment + gap, () => owner[fault](5_000));
        const purged = await other.queue.purge();
        await time.sleep(10_000);
        expect(purged + (await other.queue.count()).messages, `after ${moment} and ${gap} ms`).toBe(20);
      });
});

function consume({ queue }: Gateway, credit: Credit): Delivery[] {
  const received: Delivery[] = [];
  const subscriber = { deliver: (delivery: Delivery) => void received.push(delivery), cancelled() {} };
  queue.subscribe(subscriber, { acknowledge: true, exclusive: false, credits: [credit] });
  return received;
}

it.for([
  ["with checkpoints", { durable: true, epoch: "epoch" }],
  ["without checkpoints", { durable: false }],
] as const)("a former owner of a queue %s forgets its position after a lost filter", async ([, kind]) => {
  const script = async ({ time, records: [record] }: Cluster, owner: Gateway, other: Gateway) => {
    (await owner.queue.get()).delivery?.settle("complete");
    consume(other, new Credit(0));
    while (other.queue.claim.owner === undefined) await time.sleep(100);
    expect(owner.queues.position("q")).toMatchObject({ settledUpTo: 1 });
    Object.assign(record, { epoch: undefined, restoredAt: 7 });
    expect(owner.queues.position("q")).toBeUndefined();
  };
  await play(1, script, kind);
});

it.for([
  ["the checkpoint", false],
  ["the checkpoint and the handover", true],
] as const)("flags all repeats if a queue follows its consumer while NATS refuses %s", async ([, refusesHandovers]) => {
  const script = async (cluster: Cluster, owner: Gateway, other: Gateway) => {
    Object.assign(cluster, { refusesHandovers, checkpointFault: { until: Number.POSITIVE_INFINITY } });
    const { delivery } = await owner.queue.get();
    delivery?.settle("release");
    // Longer than a gateway reports its settlements.
    await cluster.time.sleep(30_000);
    const credit = new Credit(0);
    const received = consume(other, credit);
    const first = owner.queue.claim.owner;
    while (owner.queue.claim.owner === first) await cluster.time.sleep(0.05);
    cluster.loseConsumers();
    await cluster.time.sleep(1_000);
    credit.grant(2);
    while (received.length < 2) await cluster.time.sleep(100);
    expect(received.map(({ redelivered }) => redelivered)).toEqual([true, false]);
  };
  for (const seed of [1, 2, 3]) await play(seed, script, { durable: true, epoch: "epoch" });
});

it("does no work for a queue until the gateway has a lease again", async () => {
  await play(1, async ({ time }, owner) => {
    const credit = new Credit(0);
    const received = consume(owner, credit);
    const resolve = vi.spyOn(owner.queue.claim, "resolve");
    owner.holdsLease = false;
    owner.queues.leaseLost();
    credit.grant(20);
    await expect(owner.queue.count()).rejects.toThrow("this replica has no lease");
    expect(resolve).not.toHaveBeenCalled();
    owner.holdsLease = true;
    owner.queues.leaseRegained(false);
    await time.sleep(1_000);
    expect(received).toHaveLength(20);
  });
});
