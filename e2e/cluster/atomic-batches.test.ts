// Publishes to a replicated stream are sent as atomic batches. These must harm neither a slow link, other users, nor
// NATS applications.

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectSocket, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectNats } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

const conf = `accounts {
  MAIN {
    jetstream: enabled
    users: [{ user: gateway, password: secret }, { user: limited, password: secret, permissions: { publish: { deny: ["amqp._.forbidden"] } } }]
    exports: [{ stream: "amqp.>" }]
  }
  OTHER {
    jetstream: enabled
    users: [{ user: other, password: secret }]
    imports: [{ stream: { account: MAIN, subject: "amqp.>" } }]
  }
}`;
const ENV = { NATS_USER: "gateway", NATS_PASSWORD: "secret", AMQP_STREAM_REPLICAS: "3" };
let cluster: NatsCluster;

beforeAll(async () => {
  cluster = await NatsCluster.start({ conf, partitionable: true, login: { user: "gateway", pass: "secret" } });
});
afterAll(releaseAll);

async function publishAll(channel: ConfirmChannel, queue: string, count: number, bytes: number): Promise<void> {
  await channel.assertQueue(queue);
  for (let sent = 0; sent < count; sent++) channel.sendToQueue(queue, Buffer.alloc(bytes));
  await channel.waitForConfirms();
}

/** A link towards NATS of 10 Mbit/s, which all connections share. */
async function startSlowLink(url: string) {
  const link = { url: "", bytes: 0 };
  let freeAt = 0;
  const server = createServer(async (near) => {
    const far = connectSocket(Number(new URL(url).port), "127.0.0.1");
    far.on("error", () => near.destroy()).pipe(near.on("error", () => far.destroy()));
    try {
      for await (const chunk of near) {
        link.bytes += chunk.length;
        freeAt = Math.max(freeAt, performance.now()) + chunk.length / 1_250;
        await sleep(Math.max(0, freeAt - performance.now()));
        far.write(chunk);
      }
    } catch {}
    far.end();
  }).unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  link.url = `nats://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return link;
}

it.for([1, 3])("a slow link to %i servers slows publishers down, and carries each message once", async (servers) => {
  const link = await startSlowLink(servers === 1 ? (await startNats()).url : (cluster.urls.split(",")[0] ?? ""));
  const gateway = await bootGateway({ env: { ...(servers > 1 && ENV), NATS_URL: link.url } });
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await publishAll(channel, "slow", 100, 100_000);
  expect(link.bytes).toBeLessThan(100 * 100_000 * 1.15);
  expect(gateway.lines.filter(({ msg }) => msg.includes("lease lapsed"))).toEqual([]);
  await gateway.stop();
});

it("a batch whose last message is forbidden does not stay open", async () => {
  const accounts = join(temporaryFolder("amqp-accounts"), "accounts.json");
  writeFileSync(accounts, JSON.stringify({ MAIN: { user: "gateway", password: "secret" } }));
  const gateway = await bootGateway({
    env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: accounts },
  });
  const limited = await login(gateway.port, { user: "limited", password: "secret" });
  const channel = await channelOf(await login(gateway.port, { user: "gateway", password: "secret" }));
  for (const queue of ["allowed", "forbidden"]) await channel.assertQueue(queue);
  const abandoned: string[] = [];
  cluster.connection.subscribe("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.AMQP", {
    callback: (_, advisory) => void abandoned.push(advisory.json<{ reason: string }>().reason),
  });
  await cluster.connection.flush();
  const refused = await channelOf(limited);
  await publish(refused, "", "allowed", "first");
  for (const queue of ["allowed", "forbidden"]) refused.sendToQueue(queue, Buffer.from("text"));
  await until(() => abandoned.length > 0);
  // Otherwise NATS gives it up after ten seconds, with the reason "timeout".
  expect([abandoned, refused.codes]).toEqual([["incomplete"], [403]]);
  expect((await channel.checkQueue("allowed")).messageCount).toBe(2);
  await gateway.stop();
});

it("with AMQP_PLAIN_PUBLISHES, a stream that imports the messages and a program that copies them store all", async () => {
  const gateway = await bootGateway({ env: { ...ENV, NATS_URL: cluster.urls, AMQP_PLAIN_PUBLISHES: "1" } });
  const other = await connectNats({ servers: cluster.urls.split(","), user: "other", pass: "secret" });
  const ask = async (verb: string, body: object) =>
    (await other.request(`$JS.API.STREAM.${verb}.IMPORTED`, JSON.stringify(body), { timeout: 30_000 })).json<{
      state: { messages: number };
    }>();
  await ask("CREATE", { name: "IMPORTED", subjects: ["amqp._.plain"], num_replicas: 3, no_ack: true });
  const { connection } = cluster;
  connection.subscribe("amqp._.plain", {
    callback: (_, { data, headers }) => connection.publish("amqp._.copy", data, headers && { headers }),
  });
  await connection.flush();
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("copy");
  await publishAll(channel, "plain", 100, 10);
  await expect.poll(async () => (await ask("INFO", {})).state.messages).toBe(100);
  await expect.poll(async () => (await channel.checkQueue("copy")).messageCount).toBe(100);
  await other.close();
  await gateway.stop();
});
