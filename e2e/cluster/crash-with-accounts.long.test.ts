// Two accounts of three nats-servers, served by one gateway (AMQP_AUTH=nats): each has a stream and a bucket of its
// own, with leaders of their own, which die.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import amqplib from "amqplib";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { Load } from "./load.ts";
import { BUCKET, killAndRestart, STREAM, settle } from "./ordeal.ts";

const ACCOUNTS = ["ACME", "UMBRELLA"] as const;
const USERS = Array.from({ length: 40 }, (_, number) => `user-${number}`);

const conf = ACCOUNTS.map((name) => {
  const clients = [name, ...USERS.map((user) => `${name}-${user}`)].map((user) => `{ user: ${user}, password: p }`);
  return `${name} { jetstream: enabled, users: [{ user: gateway-${name}, password: g }, ${clients.join()}] }`;
});

afterAll(releaseAll);

it("two accounts go on over the death of the leaders of one of them", async () => {
  const cluster = await NatsCluster.start({
    conf: `accounts { ${conf.join("\n")} }`,
    login: { user: "gateway-ACME", pass: "g" },
  });
  const path = join(temporaryFolder("amqp-accounts"), "accounts.json");
  const accounts = ACCOUNTS.map((name) => [name, { user: `gateway-${name}`, password: "g" }]);
  writeFileSync(path, JSON.stringify(Object.fromEntries(accounts)));
  const gateway = await bootGateway({
    env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: path },
  });
  // Each login has its own connections to NATS, to any of the servers; what one server knows the next may not know yet.
  for (const user of USERS) {
    const connection = await amqplib.connect(`amqp://ACME-${user}:p@127.0.0.1:${gateway.port}`);
    await connection.close();
  }
  const loads = await Promise.all(
    ACCOUNTS.map((name) => Load.start(`amqp://${name}:p@127.0.0.1:${gateway.port}`, "account")),
  );
  expect((await cluster.stream(STREAM)).replicas).toBe(3);
  await killAndRestart(cluster, () => cluster.stream(STREAM), loads);
  await killAndRestart(cluster, () => cluster.stream(BUCKET), loads);
  await Promise.all(loads.map((load) => settle(cluster, load)));
  await gateway.stop();
  await cluster.stop();
});
