// Turning the RabbitMQ profile on and off, and the arguments that it accepts without effect.
import { afterEach, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { failToStart } from "../harness/gateways/gateway.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";

afterEach(releaseAll);

async function start(env: Record<string, string>, vhost = "/") {
  const gateway = await bootGateway({ env });
  return { gateway, channel: await channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost })) };
}

it("opens existing data, and can be turned off only when no gateway and no record needs it", async () => {
  const hip = { NATS_URL: (await startNats()).url, AMQP_VHOSTS: "shop", AMQP_PROFILE: "hip" };
  const rabbitmq = { ...hip, AMQP_PROFILE: "rabbitmq" };
  const refusal = async (env: typeof hip) => (await failToStart({ env })).lines.at(-1)?.msg;
  const before = await start(hip, "shop");
  await before.channel.assertQueue("old");
  await publish(before.channel, "", "old", "kept");
  await expect(before.channel.assertQueue("limited", { maxLength: 5 })).rejects.toThrow(/540.*AMQP_PROFILE=rabbitmq/);
  await before.gateway.stop();

  const on = await start(rabbitmq, "shop");
  expect(await drain(on.channel, "old")).toEqual(["kept"]);
  await on.channel.assertQueue("a.limited", { maxLength: 5 });
  expect(await refusal(hip)).toContain("AMQP_PROFILE is hip here and rabbitmq on the running gateways");
  await on.gateway.stop();
  expect(await refusal({ ...hip, AMQP_VHOSTS: "" })).toContain("queue 'a.limited' in vhost 'shop' needs AMQP_PROFILE");

  const again = await start(rabbitmq, "shop");
  await again.channel.deleteQueue("a.limited");
  await again.gateway.stop();
  await (await start(hip, "shop")).channel.checkQueue("old");
});

it("accepts arguments that RabbitMQ ignores, does not compare them, and logs each once", async () => {
  const { gateway, channel } = await start({ AMQP_PROFILE: "rabbitmq" });
  await channel.assertQueue("a", { arguments: { "x-ha-policy": "all" } });
  await channel.assertQueue("a");
  await channel.assertQueue("b", { arguments: { "x-ha-policy": "nodes" } });
  await channel.assertExchange("e", "topic", { arguments: { "x-queue-type": "quorum" } });
  await channel.assertExchange("e", "topic");
  await expect
    .poll(() => gateway.lines.flatMap(({ argument }) => argument ?? []))
    .toEqual(["x-ha-policy", "x-queue-type"]);
  await expect(channel.assertQueue("a", { messageTtl: 1 })).rejects.toThrow(/406.*x-message-ttl/);
});
