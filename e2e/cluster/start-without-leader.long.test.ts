// A gateway that is started while the servers have no leader waits for one, as its clients would, and serves then; and
// so it does where one of those that are to keep its copies is not there yet (HIP §5).
import { setTimeout as sleep } from "node:timers/promises";
import amqplib from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startGateway } from "../harness/gateways/gateway.ts";
import { type ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";

let cluster: NatsCluster;

beforeAll(async () => {
  cluster = await NatsCluster.start();
});
afterAll(async () => {
  await releaseAll();
  await cluster.stop();
});

it("waits for the servers' majority, and has what was there before", async () => {
  const before = await startGateway({ env: env() });
  const connection = await amqplib.connect(before.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("kept");
  channel.sendToQueue("kept", Buffer.from("x"));
  await channel.waitForConfirms();
  await connection.close();
  await before.stop();

  const [one, two] = cluster.servers;
  if (one === undefined || two === undefined) throw new Error("three servers run");
  await Promise.all([one.kill(), two.kill()]);
  const booting = startGateway({ env: env() });
  await sleep(8_000);
  await Promise.all([one.start(), two.start()]);
  const after = await booting;
  const again = await amqplib.connect(after.url);
  const reader = await again.createChannel();
  expect(await reader.get("kept", { noAck: true })).toMatchObject({ content: Buffer.from("x") });
  await again.close();
  // It would reopen after the deletions below, and create the streams before the gateway under test.
  await after.stop();
});

const env = (): Record<string, string> => ({ NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" });

async function setReplicas(stream: string, replicas: number): Promise<void> {
  const info = await cluster.ask<{ readonly config: object }>(`STREAM.INFO.${stream}`);
  const config = JSON.stringify({ ...info?.config, num_replicas: replicas });
  await cluster.until(`${stream} has ${replicas} replicas`, async () => {
    await cluster.ask(`STREAM.UPDATE.${stream}`, config);
    return (await cluster.stream(stream)).replicas === replicas;
  });
}

/**
 * Stops all of them, and starts the others again: they have not heard of the one that is missing, and place nothing
 * there. (One that leaves while they run is given its copies for later.)
 */
async function without(stream: string): Promise<ClusterServer> {
  const { leader } = await cluster.stream(stream);
  const [missing, ...others] = cluster.servers.toSorted(
    (a, b) => Number(a.name === leader) - Number(b.name === leader),
  );
  if (missing === undefined) throw new Error("three servers run");
  await Promise.all(cluster.servers.map((server) => server.kill()));
  await Promise.all(others.map((server) => server.start()));
  const probe = JSON.stringify({ name: "probe", subjects: ["probe"], num_replicas: 3 });
  await cluster.until(`nothing is placed on ${missing.name}`, async () => {
    const answer = await cluster.connection.request("$JS.API.STREAM.CREATE.probe", probe).catch(() => undefined);
    return answer?.string().includes("no suitable peers") === true;
  });
  return missing;
}

/** Resolves when the gateway has made that request for the second time: once it was refused. */
async function askedTwice(verb: string): Promise<void> {
  for await (const _ of cluster.connection.subscribe(`$JS.API.${verb}`, { max: 2 }));
}

it.each([
  ["its stream is made", "AMQP", "STREAM.CREATE.AMQP"],
  ["its bucket is made", "KV_amqp", "STREAM.CREATE.KV_amqp"],
  ["its stream is copied", "AMQP", "STREAM.UPDATE.AMQP"],
  ["its bucket is copied", "KV_amqp", "STREAM.UPDATE.KV_amqp"],
])("waits for a server that is offline before %s, and says so in one line", async (_, stream, verb) => {
  await (await startGateway({ env: env() })).stop();
  await cluster.whole(["AMQP", "KV_amqp"]);
  if (verb.includes("CREATE")) await cluster.ask(`STREAM.DELETE.${stream}`);
  else await setReplicas(stream, 1);
  const missing = await without(stream);
  const asked = askedTwice(verb);
  const booting = startGateway({ env: env() });
  await Promise.race([asked, booting]);
  await missing.start();
  const gateway = await booting;
  const said = gateway.lines.filter((line) => JSON.stringify(line).includes("no suitable peers"));
  expect(said.map(({ msg }) => msg)).toEqual([expect.stringMatching(/^waiting for a NATS server that is offline/)]);
  await cluster.until(`${stream} is kept three times`, async () => (await cluster.stream(stream)).replicas === 3);
  await gateway.stop();
});
