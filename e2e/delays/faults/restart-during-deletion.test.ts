// A gateway stops before it has freed the messages of a deleted delayed exchange.
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { declareDelayed, publishDelayed } from "../../harness/delays.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";

const HOUR_MS = 3_600_000;
const args = ["--profile", "rabbitmq"];

afterAll(releaseAll);

it("the next gateway frees them, and spares those of a new exchange with that name", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const client = await nats.connect();
  const { streams } = await jetstreamManager(client);
  const first = await bootGateway({ args, env: { NATS_URL: tap.url } });
  const connection = await connect(first.url);
  const channel = await connection.createConfirmChannel();
  await declareDelayed(channel, "later");
  for (let n = 0; n < 5; n++) await publishDelayed(channel, "later", "old", HOUR_MS);
  tap.redirect(/MSG\.DELETE\..*_DELAY/);
  await channel.deleteExchange("later");
  await declareDelayed(channel, "later");
  for (let n = 0; n < 2; n++) await publishDelayed(channel, "later", "new", HOUR_MS);
  await connection.close();
  await first.stop();
  const state = async () => (await streams.info("AMQP_DELAY")).state;
  expect(await state()).toMatchObject({ messages: 7 });

  const second = await bootGateway({ args, env: { NATS_URL: nats.url } });
  await expect.poll(async () => (await state()).messages).toBeLessThanOrEqual(2);
  await second.stop();
  expect((await state()).messages, "the messages of the new exchange").toBe(2);
  expect((await state()).first_seq).toBe(6);
});
