// NATS applications may subscribe to _INBOX.>, so nothing of the gateway's own may travel there.
import { afterAll, expect, it } from "vitest";
import { runCommand } from "../harness/gateways/command.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { openSite } from "../nats-apps/routes/site.ts";

afterAll(releaseAll);

it.for(["hip", "rabbitmq"] as const)("a gateway and its commands use no subject below _INBOX (%s)", async (profile) => {
  const site = await openSite(profile);
  const seen: string[] = [];
  site.nats.nats.subscribe("_INBOX.>", { callback: (_, message) => void seen.push(message.string()) });
  await site.nats.nats.flush();

  const channel = await site.open();
  await channel.assertQueue("secrets");
  channel.sendToQueue("secrets", Buffer.from("secret"));
  await until(() => channel.get("secrets", { noAck: true }));
  for (const command of [["definitions", "export"], ["queue", "list"], ["check"]])
    expect(await runCommand(command, { NATS_URL: site.gateway.natsUrl })).toMatchObject({ code: 0 });
  await site.nats.nats.flush();
  expect(seen).toEqual([]);
});
