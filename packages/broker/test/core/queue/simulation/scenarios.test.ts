// Single situations on the simulated cluster, with the fault at every moment of an operation.
import type { Queue } from "@amqp/topology";
import { expect, it } from "vitest";
import { randomOf } from "../../../../../../e2e/random/torture/random.ts";
import { Cluster, type Gateway, subjectOf } from "./cluster.ts";

const MOMENTS = Array.from({ length: 60 }, (_, index) => index / 4);

/** Plays on two gateways, of which the first owns the queue. */
async function play(seed: number, script: (cluster: Cluster, owner: Gateway, other: Gateway) => Promise<void>) {
  const queue = { name: "q", id: 1, state: "ready", type: "classic", exclusive: null, from: 0 } as Queue;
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
