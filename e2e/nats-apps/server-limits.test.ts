import { afterAll, expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";

afterAll(releaseAll);

it("a stream queue keeps to the server's limit for the duplicate window", async () => {
  const nats = await startNats({ conf: "jetstream { limits { duplicate_window: 60s } }" });
  const gateway = await bootGateway({ env: { NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq" } });
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("events", { arguments: { "x-queue-type": "stream" } });
  await publish(channel, "", "events", "first");
  expect((await channel.checkQueue("events")).messageCount).toBe(1);
  await gateway.stop();
});
