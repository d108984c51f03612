// A gateway misses the settlement of a lock while it is cut off, and still has that lock when the next one has to move.
import { arrayOf } from "../../../../codec10/src/index.ts";
import { uuidOf } from "../../../../servicebus/src/nats/lock-tokens.ts";
import { sleep } from "../time.ts";
import { Client } from "./client.ts";
import { type BusGateway, BusSite } from "./site.ts";

async function lockAt(client: Client) {
  const { tag } = await client.receive(await client.receiver("jobs"));
  return { "lock-tokens": arrayOf("uuid", [uuidOf(Buffer.from(tag))]) };
}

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
