// The trim deletes nothing that a consumer needs, also when JetStream's paged list hides that consumer.
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream/promises";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import type { Gateway } from "../../harness/gateways/gateway.ts";
import { type NatsClient, openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { until } from "../../harness/patience.ts";

const GUEST = { user: "guest", password: "guest" };
const LIST_REQUEST = /CONSUMER\.(?:LIST|NAMES)\.AMQP .*\r\n\{"offset":(\d+)\}/;

const addDurable = (natsClient: NatsClient, name: string) =>
  natsClient.manager.consumers.add("AMQP", {
    durable_name: name,
    ack_policy: "explicit",
    filter_subject: `amqp.native.${name}`,
    mem_storage: true,
  });

/**
 * A gateway on which the first consumer of every list is deleted just before the page that starts near `seam` is read.
 */
async function startWithChurn(seam: number) {
  const nats = await startNats();
  const natsClient = await openNats(nats.url);
  const churn = { deletions: 0 };
  async function* intercept(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      const offset = Number(LIST_REQUEST.exec(chunk.toString("latin1"))?.[1]);
      if (offset === 0) await addDurable(natsClient, "a-churn");
      if (offset > seam - 100 && (await natsClient.manager.consumers.delete("AMQP", "a-churn").catch(() => false)))
        churn.deletions++;
      yield chunk;
    }
  }
  const proxy = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: nats.port, host: "127.0.0.1", noDelay: true });
    Promise.all([pipeline(near, intercept, far), pipeline(far, near)]).catch(() => undefined);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const NATS_URL = `nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const gateway = await bootGateway({ env: { NATS_URL, AMQP_VHOSTS: "shop" } });
  onTestFinished(async () => {
    await gateway.stop();
    proxy.close();
    await natsClient.close();
  });
  return { gateway, natsClient, churn };
}

const untilTrimmed = ({ lines }: Pick<Gateway, "lines">, sequence = 1) =>
  until(() => lines.some(({ msg, upTo }) => msg === "trimmed the stream" && Number(upTo) >= sequence));

const numbered = (count: number) => Array.from({ length: count }, (_, n) => `q${`${n}`.padStart(4, "0")}`);

it("keeps the backlog of a named virtual host's queue at the seam of two pages", async () => {
  const { gateway, churn } = await startWithChurn(256);
  const channel = await channelOf(await login(gateway.port, { ...GUEST, vhost: "shop" }));
  for (const queue of numbered(300)) await channel.assertQueue(queue);
  // Twice, because a new leader lists the consumers too, and may take the deletion that was meant for the first trim.
  for (const consumed of [1, 3]) {
    await publish(channel, "", "q0000", "consumed");
    await publish(channel, "", "q0255", "backlog");
    expect(await drain(channel, "q0000")).toEqual(["consumed"]);
    await untilTrimmed(gateway, consumed);
    expect(await drain(channel, "q0255")).toEqual(["backlog"]);
  }
  expect(churn.deletions).toBeGreaterThan(0);
});

it("keeps the backlog of a native durable consumer at the seam of two pages of names", async () => {
  const { gateway, natsClient, churn } = await startWithChurn(1_024);
  for (const name of numbered(1_100)) await addDurable(natsClient, name);
  await Promise.all(["nobody", "q1023"].map((name) => natsClient.nats.request(`amqp.native.${name}`, "")));
  await untilTrimmed(gateway);
  expect(churn.deletions).toBeGreaterThan(0);
  expect(await natsClient.manager.consumers.info("AMQP", "q1023")).toMatchObject({ num_pending: 1 });
});

it("keeps the backlog of a closed virtual host's queue that has lost its consumer, and warns", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_VHOSTS: "*" };
  const first = await bootGateway({ env });
  const root = await channelOf(await login(first.port, GUEST));
  await root.assertQueue("head");
  await publish(root, "", "head", "consumed");
  const shop = await channelOf(await login(first.port, { ...GUEST, vhost: "shop" }));
  await shop.assertQueue("orders");
  await publish(shop, "", "orders", "backlog");
  await first.stop();
  const natsClient = await openNats(nats.url);
  onTestFinished(() => natsClient.close());
  await natsClient.manager.consumers.delete("AMQP", "shop@orders");

  const { port, lines } = await bootGateway({ env });
  expect(await drain(await channelOf(await login(port, GUEST)), "head")).toEqual(["consumed"]);
  await untilTrimmed({ lines });
  expect(await drain(await channelOf(await login(port, { ...GUEST, vhost: "shop" })), "orders")).toEqual(["backlog"]);
  expect(lines).toContainEqual(expect.objectContaining({ consumers: ["shop@orders"] }));
});

it("keeps a consumer with messages whose queue's record was lost, and warns", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url };
  const first = await bootGateway({ env });
  const channel = await channelOf(await login(first.port, GUEST));
  for (const queue of ["lost", "deleted"]) {
    await channel.assertQueue(queue);
    await publish(channel, "", queue, "backlog");
  }
  await first.stop();
  const natsClient = await openNats(nats.url);
  onTestFinished(() => natsClient.close());
  await natsClient.manager.streams.purge("KV_amqp", { filter: "$KV.amqp.q.lost" });
  await (await natsClient.bucket()).delete("q.deleted");

  const { lines } = await bootGateway({ env });
  await expect.poll(() => natsClient.consumers()).not.toContain("deleted");
  await expect.poll(() => lines).toContainEqual(expect.objectContaining({ queue: "lost", messages: 1 }));
  expect(await natsClient.manager.consumers.info("AMQP", "lost")).toMatchObject({ num_pending: 1 });
});
