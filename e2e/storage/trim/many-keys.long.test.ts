// With an id in each routing key, a search for a wildcard can hold the stream's lock for long.
import { afterAll, expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";

afterAll(releaseAll);

it("beside 7,000 keys, the trim and the compaction search for no binding, and keep what is needed", async () => {
  const nats = await startNats();
  const [tap, native] = [await NatsTap.start(Number(new URL(nats.url).port)), await openNats(nats.url)];
  onTestFinished(() => native.close());
  const gateway = await bootGateway({ env: { NATS_URL: tap.url } });
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  for (const queue of ["head", "created", "failed", "gone", "idle"]) {
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, "amq.topic", `order.*.${queue}`);
  }
  await channel.consume("idle", () => undefined, { noAck: true });
  const send = (kind: string, count: number) => {
    for (let id = 0; id < count; id++) channel.publish("amq.topic", `order.${id}.${kind}`, Buffer.from(`${id}`));
    return channel.waitForConfirms();
  };
  for (const [kind, count] of [
    // After a lapsed lease, the leader rightly searches once for a consumer that has moved and has never delivered.
    ["idle", 1],
    ["head", 100],
    ["failed", 1],
    ["created", 7_000],
    ["gone", 50],
    ["failed", 2],
  ] as const)
    await send(kind, count);
  const stored = async () => (await native.manager.streams.info("AMQP")).state.messages;
  const consume = (queue: string) => channel.consume(queue, () => undefined, { noAck: true });
  // The searches that began among fewer keys are over after this trim.
  await channel.get("head", { noAck: true });
  await expect.poll(stored).toBe(7_152);

  const searches: string[] = [];
  tap.intercept = ({ command }) => {
    searches.push(...(command.match(/"next_by_subj":"[^"]*order\.\*[^"]*"/g) ?? []));
    return false;
  };
  await Promise.all([consume("head"), consume("gone")]);
  await expect.poll(stored).toBe(7_003);
  expect(searches).toEqual([]);
  expect([await drain(channel, "failed"), (await channel.checkQueue("created")).messageCount]).toEqual([
    ["0", "0", "1"],
    7_000,
  ]);
});
