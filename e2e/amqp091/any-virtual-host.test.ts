// AMQP_VHOSTS=*: a virtual host exists as soon as a client of either protocol connects to it.
import { afterAll, beforeAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, refusedOpen, send } from "../harness/rhea/links.ts";

let gateway: BootedGateway;
beforeAll(async () => {
  gateway = await bootGateway({ env: { AMQP_VHOSTS: "*" } });
});
afterAll(releaseAll);

const enter = async (vhost: string) =>
  channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost }));
const opened = (name: string): number =>
  gateway.lines.filter(({ msg, vhost }) => msg === "virtual host opened" && vhost === name).length;

it("is opened once, for the first of its clients, and is a namespace of its own", async () => {
  expect(opened("shop")).toBe(0);
  const [channel, other, root] = await Promise.all(["shop", "shop", "/"].map(enter));
  const client = await connectTo(gateway.port, { hostname: "vhost:shop" });
  expect(opened("shop")).toBe(1);
  await channel?.assertQueue("orders");
  await other?.checkQueue("orders");
  await expect(root?.checkQueue("orders")).rejects.toThrow(/no queue 'orders'/);
  await expect((await enter("office")).checkQueue("orders")).rejects.toThrow(/no queue 'orders' in vhost 'office'/);
  expect(await send(await openSender(client, "orders"), { body: "1" })).toBe("accepted");
  const { texts } = await openReceiver(client, "orders");
  await until(() => texts.length === 1);
});

it.each(["a.b", "*", "a b", "x".repeat(64)])("has the name %s only under the profile", async (vhost) => {
  if (hasProfile()) {
    await expect((await enter(vhost)).checkQueue("q")).rejects.toThrow(`in vhost '${vhost}'`);
    return;
  }
  await expect(enter(vhost)).rejects.toThrow(/ConnectionClose/);
  const refused = connectTo(gateway.port, { hostname: `vhost:${vhost}` });
  await expect(refused).rejects.toMatchObject(refusedOpen({ condition: "amqp:not-allowed" }));
});
