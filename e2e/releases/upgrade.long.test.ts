// The program of the last release beside this one. `.ci/long` builds it, and AMQP_UPGRADE_FROM names its
// `amqp-gateway.js`. Both have the same format, so they must serve together.
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { startNats } from "../harness/nats/server.ts";

const { AMQP_UPGRADE_FROM: release } = process.env;

async function send(gateway: Gateway, text: string) {
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("orders");
  await publish(channel, "", "orders", text);
  return channel;
}

it.skipIf(release === undefined).for(["hip", "rabbitmq"])(
  "takes over from the last release one gateway at a time, and hands back to it, with the profile %s",
  async (profile) => {
    const env = { NATS_URL: (await startNats()).url, AMQP_PROFILE: profile };
    const startReleased = () => startGateway({ env, program: [process.execPath, `${release}`] });
    const released = await startReleased();
    await send(released, "1");
    const current = await startGateway({ env });
    await send(current, "2");
    await send(released, "3");
    await released.stop();
    expect(await drain(await send(current, "4"), "orders")).toEqual(["1", "2", "3", "4"]);

    await send(current, "5");
    const returned = await startReleased();
    await current.stop();
    expect(await drain(await send(returned, "6"), "orders")).toEqual(["5", "6"]);
  },
);
