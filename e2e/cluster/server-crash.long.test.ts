import amqplib from "amqplib";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { AUDIENCE, ISSUER, KeyServer, now, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { Load } from "./load.ts";
import { BUCKET, killAndRestart, STREAM, settle } from "./ordeal.ts";

let cluster: NatsCluster;
const gateways: BootedGateway[] = [];

beforeAll(async () => {
  cluster = await NatsCluster.start();
});

afterEach(async ({ task }) => {
  // What the gateways said is how one learns why.
  if (task.result?.state === "fail")
    for (const [at, { lines }] of gateways.entries())
      for (const line of lines) console.log(`gateway ${at}: ${JSON.stringify(line)}`);
  await Promise.all(gateways.splice(0).map((gateway) => gateway.stop()));
});

afterAll(async () => {
  await cluster.stop();
  await releaseAll();
});

async function gateway(env: Readonly<Record<string, string>> = {}): Promise<BootedGateway> {
  const started = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", ...env } });
  gateways.push(started);
  return started;
}

describe("three nats-servers", () => {
  it("deliver in its place what nobody received", async () => {
    const connection = await amqplib.connect((await gateway()).url);
    const channel = await connection.createChannel();
    const { queue } = await channel.assertQueue("strays");
    const received: string[] = [];
    const consume = (): Promise<amqplib.Replies.Consume> =>
      channel.consume(queue, (message) => {
        if (message === null) return;
        received.push(message.content.toString());
        channel.ack(message);
      });
    // It gets a message and says nothing, like a server that drops what is on its way to a pull that has just ended.
    const next = `$JS.API.CONSUMER.MSG.NEXT.${STREAM}.${queue}`;
    const lost = cluster.connection.request(next, "1", { timeout: PATIENCE, noMux: true });
    await cluster.until("that request waits", async () => {
      const info = await cluster.ask<{ readonly num_waiting: number }>(`CONSUMER.INFO.${STREAM}.${queue}`);
      return info?.num_waiting === 1;
    });
    await channel.prefetch(10);
    await consume();
    for (const body of ["first", "second", "third"]) channel.sendToQueue(queue, Buffer.from(body));
    expect((await lost).string()).toBe("first");
    await until(() => received.length === 3);
    expect(received).toEqual(["first", "second", "third"]);
    await connection.close();
  });

  it("keep the log, the bucket and every queue three times, and lose and stop nothing when one dies", async () => {
    const load = await Load.start((await gateway()).url, "one");
    expect((await cluster.stream(STREAM)).replicas).toBe(3);
    expect((await cluster.stream(BUCKET)).replicas).toBe(3);
    expect((await cluster.consumer(STREAM, load.queue)).replicas).toBe(3);
    await killAndRestart(cluster, () => cluster.stream(STREAM), [load]);
    await settle(cluster, load);
  });

  it("carry two gateways over the death of every leader", async () => {
    const loads = await Promise.all(
      [await gateway(), await gateway()].map(({ url }, at) => Load.start(url, `two-${at}`)),
    );
    const [first] = loads;
    if (first === undefined) throw new Error("two loads were started");
    await killAndRestart(cluster, () => cluster.stream(BUCKET), loads);
    await killAndRestart(cluster, () => cluster.consumer(STREAM, first.queue), loads);
    await Promise.all(loads.map((load) => settle(cluster, load)));
  });

  it("carry tenants that use the same names over the death of the leader of all and of one of them", async () => {
    const key = await signing("one");
    const keys = await KeyServer.start(key.jwk);
    const jwt = { AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
    const gateways = [await gateway({ AMQP_AUTH: "jwt", ...jwt }), await gateway({ AMQP_AUTH: "jwt", ...jwt })];
    const loads = await Promise.all(
      ["acme", "other"].map(async (org, at) => {
        const password = await token(key, { org, exp: now() + 1_800 });
        return Load.start(`amqp://ada:${password}@127.0.0.1:${gateways[at]?.port}`, "tenant");
      }),
    );
    await killAndRestart(cluster, () => cluster.stream(STREAM), loads);
    await killAndRestart(cluster, () => cluster.consumer(STREAM, "acme@load-tenant"), loads);
    await Promise.all(loads.map((load) => settle(cluster, load)));
    await keys.stop();
  });
});
