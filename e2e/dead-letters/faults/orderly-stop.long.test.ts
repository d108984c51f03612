// An orderly stop in the middle of many dead letters.
import amqp from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { openSite } from "../../harness/sites/distant.ts";

const JOBS = 20_000;

it("an orderly stop stores no dead letter twice, and loses none", async () => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 100, gateways: 1 });
  const channel = await site.channel();
  await channel.assertQueue("dead");
  await channel.assertQueue("jobs", { deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  for (let job = 0; job < JOBS; job++) channel.sendToQueue("jobs", Buffer.from(`${job}`));
  await channel.waitForConfirms();
  const taken: amqp.Message[] = [];
  await channel.consume("jobs", (job) => job && taken.push(job));
  await expect.poll(() => taken.length).toBe(JOBS);
  channel.nackAll(false);
  await channel.prefetch(1);
  expect(await site.gateway.kill("SIGTERM")).toMatchObject({ code: 0 });

  const next = await startGateway({ env: { AMQP_PROFILE: "rabbitmq", NATS_URL: site.natsUrl } });
  onTestFinished(() => next.stop());
  const reader = await (await amqp.connect(next.url)).on("error", () => undefined).createChannel();
  const letters: string[] = [];
  await reader.consume("dead", (letter) => letters.push(`${letter?.content}`), { noAck: true });
  await expect.poll(() => new Set(letters).size).toBe(JOBS);
  // A count of the source waits for its dead letters.
  expect(await reader.checkQueue("jobs")).toMatchObject({ messageCount: 0 });
  expect(await reader.checkQueue("dead")).toMatchObject({ messageCount: 0 });
  expect(letters).toHaveLength(JOBS);
});
