// A gateway, or the NATS server that leads the stream, is killed while the copies of a large transaction are stored.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { startNats } from "../../harness/nats/server.ts";
import { connect, connectionString, entityFile, putToken, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const TOPICS = [
  {
    Name: "wide",
    Properties: { RequiresDuplicateDetection: true },
    Subscriptions: range(60).map((n) => ({ Name: `s${n}` })),
  },
];

it.each(["a running gateway", "the next gateway to start"])(
  "%s stores the remaining copies once and in order, by the rules of the commit",
  async (successor) => {
    const { url } = await startNats();
    const env = { NATS_URL: url, AMQP_SERVICEBUS_CONFIG: entityFile([], TOPICS) };
    const doomed = await startGateway({ env });
    const running = successor === "a running gateway" ? await startNamespace([], { env }) : undefined;
    const nats = await connectNats({ servers: url });
    onTestFinished(() => nats.close());
    const client = await Transactor.connect(doomed.port, putToken(doomed.port));
    const [link, txn] = [await client.sender("wide"), await client.declare()];
    await Promise.all(range(200).map((n) => client.send(link, `${n}`, txn, `${n}`)));
    const copies = nats.subscribe("amqp-sb.wide$s0.m.active", { max: 20 });
    await nats.flush();
    client.discharge(txn).catch(() => undefined);
    for await (const _ of copies);
    await doomed.crash();

    const { port } = running ?? (await startNamespace([], { env }));
    const sdk = connect(connectionString(port));
    const later = running === undefined ? [200] : [];
    for (const body of later) await sdk.createSender("wide").sendMessages({ body });
    await new ServiceBusAdministrationClient(connectionString(port)).deleteRule("wide", "s59", "$Default");
    const countsOn = async (subjects_filter: string): Promise<number[]> => {
      const request = JSON.stringify({ subjects_filter });
      const info = await nats.request("$JS.API.STREAM.INFO.AMQP_SB", request, { timeout: 30_000 });
      return Object.values(info.json<{ state: { subjects?: Record<string, number> } }>().state.subjects ?? {});
    };
    await expect.poll(() => countsOn("amqp-sb.*.m.due")).toEqual([]);
    await expect.poll(() => countsOn("amqp-sb.$journal.>")).toEqual([]);
    expect(await countsOn("amqp-sb.*.m.active")).toEqual(Array(60).fill(200 + later.length));
    const stored = await sdk.createReceiver("wide", "s59").peekMessages(250);
    expect(stored.map(({ body }) => body)).toEqual([...range(200), ...later]);
  },
);

it("a commit is answered with every copy stored once, although the stream's leader is killed", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entityFile([], TOPICS) };
  const gateway = await startGateway({ env });
  onTestFinished(async () => void (await gateway.crash()));
  const nats = await connectNats({ servers: cluster.urls.split(",") });
  onTestFinished(() => nats.close());
  const client = await Transactor.connect(gateway.port, putToken(gateway.port));
  const [link, txn] = [await client.sender("wide"), await client.declare()];
  await Promise.all(range(200).map((n) => client.send(link, `${n}`, txn, `${n}`)));
  const { leader } = await cluster.stream("AMQP_SB");
  const copies = nats.subscribe("amqp-sb.wide$s0.m.active", { max: 20 });
  await nats.flush();
  const committed = client.discharge(txn);
  for await (const _ of copies);
  await cluster.servers.find(({ name }) => name === leader)?.kill();
  expect(await committed).toEqual({ type: "accepted" });
  const admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  const counts: number[] = [];
  for await (const { activeMessageCount } of admin.listSubscriptionsRuntimeProperties("wide"))
    counts.push(activeMessageCount);
  expect(counts).toEqual(Array(60).fill(200));
});
