// A moved message keeps its address, and hides its BCC keys from outlets.
import type { ConsumeMessage } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { openSite, type Site, takeMessages } from "./site.ts";

let site: Site;

beforeAll(async () => {
  site = await openSite("rabbitmq");
});
afterAll(releaseAll);

async function publishAndMove(...target: string[]): Promise<void> {
  const channel = await site.open();
  await channel.assertQueue("from");
  await channel.bindQueue("from", "amq.direct", "open");
  channel.publish("amq.direct", "open", Buffer.from("m"), { BCC: ["hidden"] });
  await channel.waitForConfirms();
  const moved = await runCommand(["queue", "move", "from", ...target], { NATS_URL: site.gateway.natsUrl });
  expect(moved).toMatchObject({ code: 0 });
}

it("an outlet does not see the hidden keys of a moved message", async () => {
  const channel = await site.open();
  await channel.assertQueue("to");
  await channel.bindQueue("to", "amq.fanout", "");
  await site.setOutlet("audit", { exchange: "amq.fanout" });
  await publishAndMove("--exchange", "amq.fanout");
  const messages = await takeMessages(site.nats, "outlet+audit");
  expect(messages.map(({ headers }) => headers?.has("Amqp-Bcc") === true)).toEqual([false]);
  expect(await channel.checkQueue("to")).toMatchObject({ messageCount: 1 });
});

it("a message that is moved to a stream queue keeps its exchange and key", async () => {
  const channel = await site.open();
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await publishAndMove("--to", "log");
  const received: ConsumeMessage[] = [];
  await channel.prefetch(1);
  await channel.consume("log", (message) => message && received.push(message), {
    arguments: { "x-stream-offset": "first" },
  });
  expect(await until(() => received[0] ?? false)).toMatchObject({
    fields: { exchange: "amq.direct", routingKey: "open" },
  });
});
