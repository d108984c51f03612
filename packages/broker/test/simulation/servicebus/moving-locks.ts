// Races of a lock that moves to another gateway.
import { arrayOf } from "../../../../codec10/src/index.ts";
import { uuidOf } from "../../../../servicebus/src/nats/lock-tokens.ts";
import { sleep, time } from "../time.ts";
import { Client } from "./client.ts";
import { type BusGateway, BusSite } from "./site.ts";

async function lockAt(client: Client) {
  const { tag } = await client.receive(await client.receiver("jobs"));
  return { "lock-tokens": arrayOf("uuid", [uuidOf(Buffer.from(tag))]) };
}

/** A stop begins while the gateway adopts a lock, and must keep the connection until that job has ended. */
export async function adoptDuringStop() {
  const site = new BusSite({ Queues: [{ Name: "jobs", Properties: { LockDuration: "PT1M" } }], Topics: [] });
  while (site.running.length < 2) await site.start();
  const [crashing, stopping] = site.running as [BusGateway, BusGateway];
  const [first, second] = [await Client.connect(crashing), await Client.connect(stopping)];
  await first.send("jobs", { body: { type: "amqp-value", value: "job" } });
  const lock = await lockAt(first);
  await second.manage("jobs", "peek-message", { "from-sequence-number": 1n, "message-count": 1 });
  await site.crash(crashing);
  await sleep(10_000);
  stopping.core.link.stalledUntil = time.now + 500;
  const renewal = second.manage("jobs", "renew-lock", lock);
  await sleep(100);
  const stop = site.stop(stopping);
  await renewal;
  await sleep(1_000);
  await second.manage("jobs", "update-disposition", { ...lock, "disposition-status": "completed" });
  await stop;
}

/** A gateway misses a lock's settlement while it is cut off, and still has that lock when the next one has to move. */
export async function adoptBesideOutdatedHolder(adopter: "outdated" | "third") {
  const site = new BusSite({ Queues: [{ Name: "jobs", Properties: { LockDuration: "PT1M" } }], Topics: [] });
  while (site.running.length < 3) await site.start();
  const [outdated, crashing, third] = site.running as [BusGateway, BusGateway, BusGateway];
  const [first, second] = [await Client.connect(outdated), await Client.connect(crashing)];
  await first.send("jobs", { body: { type: "amqp-value", value: "job" } });
  const abandoned = await lockAt(first);
  outdated.core.link.disconnect(10_000);
  await sleep(5_000);
  await second.manage("jobs", "update-disposition", { ...abandoned, "disposition-status": "abandoned" });
  const lock = await lockAt(second);
  await sleep(8_000);
  await site.crash(crashing);
  await sleep(5_000);
  const client = await Client.connect({ outdated, third }[adopter]);
  await client.manage("jobs", "renew-lock", lock);
  // The outdated lock expires meanwhile.
  await sleep(50_000);
  await client.manage("jobs", "update-disposition", { ...lock, "disposition-status": "completed" });
}
