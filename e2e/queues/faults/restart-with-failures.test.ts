import type { GetMessage } from "amqplib";
import { expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { twoGateways } from "../../harness/gateways/two-gateways.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const LIMITED = { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 } };

it("keeps a message that was nacked and looked at before a gateway started", async () => {
  const channel = await open(1);
  await channel.assertQueue("kept", LIMITED);
  await publish(channel, "", "kept", "m");
  for (let round = 0; round < 4; round++) {
    await http().ask("POST", "queues/%2F/kept/get", { count: 1, ackmode: "ack_requeue_true", encoding: "auto" });
    channel.nack((await channel.get("kept")) as GetMessage);
    await channel.checkQueue("kept");
  }
  const { port } = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", NATS_URL: gateway(0).natsUrl } });
  expect(await drain(await channelOf(await login(port, { user: "guest", password: "guest" })), "kept")).toEqual(["m"]);
});

it("counts only the failures that follow a gateway's start, whatever was nacked before", async () => {
  const channel = await open(1);
  await channel.assertQueue("nacked", LIMITED);
  await publish(channel, "", "nacked", "m");
  for (let round = 0; round < 2; round++) {
    channel.nack((await channel.get("nacked")) as GetMessage);
    await channel.checkQueue("nacked");
  }
  const started = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", NATS_URL: gateway(0).natsUrl } });
  const late = await channelOf(await login(started.port, { user: "guest", password: "guest" }));
  const counts: number[] = [];
  for (let message = await late.get("nacked"); message && counts.length < 9; message = await late.get("nacked")) {
    counts.push(message.properties.headers?.["x-delivery-count"] ?? 0);
    late.reject(message);
  }
  expect(counts).toEqual([0, 1, 2]);
  await started.stop();
});
