// Subscriptions whose gateway is killed, or whose NATS server is restarted: their clients go on elsewhere.
import { afterAll, expect, it } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { connectTo, openReceiver, type Received } from "../../harness/rhea/links.ts";
import { Fleet, publish } from "../../harness/sites/fleet.ts";

afterAll(releaseAll);

const numbers = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, n) => `${n + from}`);

async function subscribe(port: number, name: string, capabilities: readonly string[]): Promise<Received> {
  const connection = await connectTo(port, { container_id: "client" });
  const source = { address: "news", durable: 2, expiry_policy: "never", capabilities: ["topic", ...capabilities] };
  return await openReceiver(connection, { name, source, autoaccept: false, credit_window: 100 });
}

it.each([
  ["the leader", 0],
  ["a follower", 1],
])("%s is killed: what its links held comes to those that take their place", async (_, victim) => {
  const fleet = await Fleet.start(3);
  const channel = await fleet.confirms(2);
  await channel.assertExchange("news", "topic");
  const say = async (texts: readonly string[]): Promise<void> => {
    for (const text of texts) await publish(channel, "news", "a", text);
  };
  const { port } = fleet.gateway(victim);
  const alone = await subscribe(port, "alone", []);
  const shared = await subscribe(port, "shared", ["shared"]);
  await say(numbers(0, 20));
  for (const { texts } of [alone, shared]) await expect.poll(() => texts).toEqual(numbers(0, 20));
  const other = await subscribe(fleet.gateway(2).port, "shared|2", ["shared"]);
  await fleet.gateway(victim).kill("SIGKILL");
  // Attached at once, as clients do that lost their connection: not refused because of the dead link.
  const again = await subscribe(fleet.gateway(2).port, "alone", []);
  await say(numbers(20, 30));
  for (const { texts } of [again, other]) await expect.poll(() => [...texts].sort()).toEqual(numbers(0, 30).sort());
  await fleet.disconnect();
  await Promise.all(fleet.gateways.map((gateway) => gateway.kill("SIGKILL")));
});

it("the NATS server is killed while nobody is attached: the subscription has all that was published", async () => {
  const fleet = await Fleet.start(2);
  const channel = await fleet.confirms(0);
  await channel.assertExchange("news", "topic");
  const first = await subscribe(fleet.gateway(0).port, "sub", []);
  const left = new Promise((resolve) => first.receiver.once("receiver_close", resolve));
  first.receiver.detach();
  await left;
  for (const text of numbers(0, 10)) await publish(channel, "news", "a", text);
  await fleet.nats.kill("SIGKILL");
  await fleet.nats.restart();
  for (const text of numbers(10, 20)) await publish(channel, "news", "a", text);
  const { texts } = await subscribe(fleet.gateway(1).port, "sub", []);
  await expect.poll(() => texts).toEqual(numbers(0, 20));
  await fleet.disconnect();
});
