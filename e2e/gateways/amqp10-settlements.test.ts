// Clients of AMQP 1.0 on one queue through two gateways: what one client did with a message is true for the other.
import { setImmediate as turn } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

let gateways: readonly [BootedGateway, BootedGateway];

beforeAll(async () => {
  const { url } = await startNats();
  const start = (): Promise<BootedGateway> => bootGateway({ env: { NATS_URL: url } });
  gateways = [await start(), await start()];
});
afterAll(releaseAll);

const ONE = { autoaccept: false, credit_window: 0 };

it("deliveries that failed are counted, and not those that were released, whoever did it", async () => {
  const channel = await channelOf(await login(gateways[0].port, { user: "guest", password: "guest" }));
  await channel.assertQueue("counted");
  const connections = [await connectTo(gateways[0].port), await connectTo(gateways[1].port)] as const;
  await send(await openSender(connections[0], "counted"), { body: "1" });
  const counts: unknown[] = [];
  const failed = { delivery_failed: true, undeliverable_here: false };
  for (const [place, how] of ["release", "release", "fail", "release", "fail", "detach", "accept"].entries()) {
    const { receiver, deliveries, messages } = await openReceiver(connections[place % 2] ?? expect.unreachable(), {
      source: "counted",
      ...ONE,
    });
    receiver.add_credit(1);
    await until(() => messages.length === 1);
    counts.push(messages[0]?.delivery_count);
    if (how === "release") deliveries[0]?.release();
    if (how === "fail") deliveries[0]?.modified(failed);
    if (how === "accept") deliveries[0]?.accept();
    const closed = new Promise((resolve) => receiver.once("receiver_close", resolve));
    receiver.close();
    await closed;
  }
  expect(counts).toEqual([0, 0, 0, 1, 1, 2, 2]);
});

it("a browser sees neither what the other's clients hold nor what they have settled", async () => {
  const channel = await channelOf(await login(gateways[0].port, { user: "guest", password: "guest" }));
  await channel.assertQueue("browsed");
  const [here, there] = [await connectTo(gateways[0].port), await connectTo(gateways[1].port)];
  const sender = await openSender(here, "browsed");
  for (const body of ["0", "1", "2", "3", "4"]) await send(sender, { body });
  const consumer = await openReceiver(there, { source: "browsed", ...ONE });
  consumer.receiver.add_credit(4);
  await until(() => consumer.texts.length === 4);
  consumer.deliveries[1]?.accept();
  await turn(); // rhea takes what is settled in one for one outcome
  consumer.deliveries[2]?.release();
  await until(async () => (await channel.checkQueue("browsed")).messageCount === 2);
  const browser = await openReceiver(here, {
    source: { address: "browsed", distribution_mode: "copy" },
    credit_window: 100,
  });
  await until(() => browser.texts.length === 2);
  expect(browser.texts).toEqual(["2", "4"]);
});
