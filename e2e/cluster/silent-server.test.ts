// A nats-server that stands still keeps its connections open, as one does whose host has lost its power or its network:
// nothing but its silence tells a gateway to go to another one.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import amqplib from "amqplib";
import { afterEach, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

/** More than the sockets between gateway and server buffer, so that some of it cannot be written. */
const MESSAGES = 400;
const BODY = Buffer.alloc(60_000);
const USERS = Array.from({ length: 12 }, (_, number) => `user-${number}`);

let cluster: NatsCluster;

afterEach(async () => {
  for (const server of cluster.servers) server.resume();
  await releaseAll();
  await cluster.stop();
});

/** The server that the gateway publishes to. */
async function publishedTo(): Promise<ClusterServer | undefined> {
  const clients = await Promise.all(cluster.servers.map((server) => server.clients()));
  return cluster.servers[clients.findIndex((names) => names.includes("amqp-gateway publishing"))];
}

it("a gateway leaves a server that has gone silent, and its clients stay connected", async () => {
  cluster = await NatsCluster.start();
  const gateway = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  const connection = await amqplib.connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("q");
  (await publishedTo())?.freeze();
  // What the silent server had been sent is nacked: nobody knows whether it was stored.
  const answers = Array.from(
    { length: MESSAGES },
    () => new Promise<void>((resolve) => channel.sendToQueue("q", BODY, {}, () => resolve())),
  );
  await Promise.all(answers);
  await until(
    () => new Promise<boolean>((resolve) => channel.sendToQueue("q", BODY, {}, (error: unknown) => resolve(!error))),
  );
  await connection.close();
});

it("clients log in with NATS accounts meanwhile", async () => {
  const users = USERS.map((user) => `{ user: ${user}, password: p }`).join();
  cluster = await NatsCluster.start({
    conf: `accounts { ACME { jetstream: enabled, users: [{ user: gateway, password: g }, ${users}] } }`,
    login: { user: "gateway", pass: "g" },
  });
  const path = join(temporaryFolder("accounts"), "accounts.json");
  writeFileSync(path, JSON.stringify({ ACME: { user: "gateway", password: "g" } }));
  const gateway = await bootGateway({
    env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: path },
  });
  const logIn = (user: string) => amqplib.connect(`amqp://${user}:p@127.0.0.1:${gateway.port}`);
  const [first = "", ...others] = USERS;
  const connection = await logIn(first);
  const channel = await connection.createChannel();
  (await publishedTo())?.freeze();
  // Answered once there are leaders again.
  await channel.assertQueue("q");
  // Each opens two connections to NATS, and some of them try the silent server first.
  const opened = await Promise.allSettled(others.map(logIn));
  expect(opened.filter(({ status }) => status === "rejected")).toEqual([]);
});
