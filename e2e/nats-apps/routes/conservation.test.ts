// The law of conservation for outlets: every confirmed message is acknowledged by the outlet's reader, although a
// gateway and the stream's leader are killed and the stream is trimmed meanwhile.
import { afterAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { type Copy, checkConservation, type Disturbance } from "../../harness/laws/conservation.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { ownStop, releaseAll } from "../../harness/owned.ts";
import { openSite } from "./site.ts";

const BATCH = 50;
const KEYS = ["eu.sent", "eu.paid", "unbound"];

afterAll(releaseAll);

it("an outlet loses no confirmed message, and lacks none that a queue has", async () => {
  const cluster = await NatsCluster.start();
  ownStop(() => cluster.stop());
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq" };
  const site = await openSite("rabbitmq", env);
  const victim = await startGateway({ env });
  const survivor = await site.open();
  await survivor.assertExchange("orders", "topic");
  for (const [queue, key] of Object.entries({ europe: "eu.*", paid: "#.paid" })) {
    await survivor.assertQueue(queue);
    await survivor.bindQueue(queue, "orders", key);
  }
  await site.setOutlet("audit", { exchange: "orders" });
  const from = Date.now();
  const copies = new Map<string, { -readonly [Field in keyof Copy]: Copy[Field] }>();
  const faults: Disturbance[] = [];

  /** Resolves when all messages are answered, or their connection has ended. */
  const publishBatch = (channel: typeof survivor) =>
    Promise.all(
      Array.from({ length: BATCH }, (_, index) => {
        const id = `${copies.size}`;
        const copy = {
          id,
          confirmedAt: undefined as number | undefined,
          lifetimeMs: undefined,
          deliveries: [],
          deadLetters: [],
        };
        copies.set(id, copy);
        return new Promise<void>((resolve) =>
          channel.publish("orders", KEYS[index % KEYS.length] ?? "", Buffer.from(id), { persistent: true }, (error) => {
            if (error === null) copy.confirmedAt = Date.now();
            resolve();
          }),
        );
      }),
    );

  const doomed = await channelOf(await login(victim.port, { user: "guest", password: "guest" }));
  for (let round = 0; round < 5; round++) await Promise.all([publishBatch(doomed), publishBatch(survivor)]);
  const cutOff = Array.from({ length: 20 }, () => publishBatch(doomed));
  await cutOff[0];
  await victim.kill("SIGKILL");
  await Promise.all(cutOff);
  faults.push({ kind: "gateway-kill", target: 1, from: Date.now(), until: Date.now() });

  const { leader } = await cluster.stream("AMQP");
  const held = Array.from({ length: 10 }, () => publishBatch(survivor));
  await held[0];
  await cluster.servers.find(({ name }) => name === leader)?.kill();
  await Promise.all(held);
  faults.push({ kind: "nats-kill", target: 0, from: Date.now(), until: Date.now() });
  await publishBatch(survivor);

  const queued = [...(await drain(survivor, "europe")), ...(await drain(survivor, "paid"))];
  const consumer = await site.nats.stream.consumers.get("AMQP", "outlet+audit");
  const reading = await consumer.consume({
    callback: (message) => {
      copies.get(message.string())?.deliveries.push({ outcome: "ack", at: Date.now() });
      message.ack();
    },
  });
  await expect.poll(() => site.http.get("outlets")).toMatchObject([{ messages_ready: 0, messages_unacknowledged: 0 }]);
  await reading.close();

  const life = {
    ...{ name: "outlet audit", gateway: 0, copies: [...copies.values()], from, until: Date.now() },
    ...{
      isExclusive: false,
      isExpiring: false,
      hasDeadLetterExchange: false,
      wasDisconnected: false,
      hasWarned: false,
    },
    ...{ maxLength: undefined, deliveryLimit: undefined, endingAt: Number.POSITIVE_INFINITY },
  };
  expect(life.copies.filter(({ confirmedAt }) => confirmedAt !== undefined).length).toBeGreaterThan(12 * BATCH);
  expect(checkConservation(life, faults)).toEqual([]);
  expect(queued.filter((id) => copies.get(id)?.deliveries.length === 0)).toEqual([]);
});
