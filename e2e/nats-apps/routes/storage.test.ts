// When an outlet or an inlet fills the storage, the warning names it, and its remedy frees the storage.
import { afterEach, expect, it } from "vitest";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openSite, type Site } from "./site.ts";

const BODY = Buffer.alloc(50_000);
const SLOWLY = { interval: 250 };

afterEach(releaseAll);

const openSmallSite = () => openSite("rabbitmq", { AMQP_STREAM_MAX_BYTES: "20MiB" });
const remedies = async ({ http }: Site): Promise<string> =>
  (await http.get("status")).troubles
    .filter(({ kind }: { kind: string }) => kind.startsWith("storage-"))
    .map(({ remedy }: { remedy: string }) => remedy)
    .join("\n");

it("one unacknowledged message of an outlet is named with its floor and its bytes", async () => {
  const site = await openSmallSite();
  await site.setOutlet("audit", { exchange: "amq.fanout" });
  const consumer = await site.nats.stream.consumers.get("AMQP", "outlet+audit");
  const { seq: floor } = await site.nats.stream.publish("amqp.amq=2Efanout", "fine");
  await (await consumer.next())?.ackAck();
  await site.nats.stream.publish("amqp.amq=2Efanout", "poison");
  const poison = await consumer.next();
  for (let count = 0; count < 380; count++) {
    await site.nats.stream.publish("amqp.amq=2Efanout", BODY);
    poison?.working();
    (await consumer.next())?.ack();
  }
  const named = `NATS consumer outlet\\+audit acknowledge or terminate its first message above sequence ${floor}, which keeps 1[89]`;
  await expect.poll(() => remedies(site), SLOWLY).toMatch(new RegExp(named));
  poison?.term();
  await expect.poll(() => remedies(site), SLOWLY).toBe("");
});

it("an inlet's backlog is named, and drains without a loss under a higher limit", async () => {
  const site = await openSmallSite();
  await runCommand(["inlet", "set", "late-in", "--exchange", "late"], { NATS_URL: site.gateway.natsUrl });
  for (let count = 0; count < 400; count++) await site.nats.stream.publish("amqp.late-in", BODY);
  await expect
    .poll(() => remedies(site), SLOWLY)
    .toMatch(/raise the limit, so that inlet late-in in vhost \/ can forward.*purging.*\^late-in\$/);

  const channel = await site.open();
  await channel.assertQueue("all");
  await channel.assertExchange("late", "fanout");
  await channel.bindQueue("all", "late", "");
  await site.nats.manager.streams.update("AMQP", { max_bytes: 100 * 2 ** 20 });
  await expect.poll(async () => (await channel.checkQueue("all")).messageCount, SLOWLY).toBe(400);
});
