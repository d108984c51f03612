// The link between the NATS servers n1 and n3 breaks, while n2 still reaches both.
import { expect, it, onTestFinished } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { startProxy } from "../harness/faults/proxy.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { type NatsCluster, SYSTEM_ACCOUNT } from "../harness/nats/cluster.ts";
import { ownTime } from "../harness/own-time.ts";
import { until } from "../harness/patience.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { startCluster } from "../harness/sites/cluster.ts";
import { Pulse } from "../harness/sites/pulse.ts";
import { PROTOCOLS } from "../harness/sites/scenario.ts";

const MAX_PAUSE_MS = 30_000;
const GUEST = { user: "guest", password: "guest", vhost: "/" };

/** Starts a gateway whose addresses lead to the servers that these functions name at each connect. */
async function startBehind(cluster: NatsCluster, addresses: readonly (() => string)[], more: object = {}) {
  const proxies = await Promise.all(
    addresses.map((name) => startProxy("127.0.0.1", () => cluster.server(name()).port)),
  );
  for (const proxy of proxies) onTestFinished(proxy.close);
  const NATS_URL = proxies.map(({ port }) => `nats://127.0.0.1:${port}`).join(",");
  return await startGateway({ env: { NATS_URL, AMQP_STREAM_REPLICAS: "3", ...more }, args: ["--ops-port", "0"] });
}

/** Starts a gateway that knows all servers, and whose connections begin on the given ones in turn. */
async function startOn(cluster: NatsCluster, first: readonly string[], env: object): Promise<Gateway> {
  let [forced, connects] = [first, 0];
  const addresses = cluster.servers.map((server) => () => forced[connects++ % forced.length] ?? server.name);
  const gateway = await startBehind(cluster, addresses, env);
  forced = [];
  return gateway;
}

/**
 * Consumes one queue through all gateways. Returns a function that waits until each has delivered, declared and
 * deleted, and resolves to the times of the deliveries.
 */
async function shareQueue(gateways: readonly Gateway[]): Promise<() => Promise<number[]>> {
  const channels = await Promise.all(gateways.map(async ({ port }) => channelOf(await login(port, GUEST))));
  const served = new Set<unknown>();
  for (const channel of channels) {
    await channel.assertQueue("shared");
    await channel.prefetch(1);
    await channel.consume("shared", () => served.add(channel));
  }
  const working = channels.map((channel, n) => async () => {
    channel.sendToQueue("shared", Buffer.from("work"));
    const declaring = channel.assertQueue(`brief-${n}`).then(({ queue }) => channel.deleteQueue(queue));
    const [deliveredAt] = await Promise.all([until(() => served.has(channel) && ownTime()), declaring]);
    return deliveredAt;
  });
  return () => Promise.all(working.map((work) => work()));
}

const CASES = [
  { name: "a gateway at each end", places: [["n1"], ["n3"]], cut: "routes", profile: "rabbitmq", leader: "n2" },
  { name: "closed routes", places: [["n1"], ["n3"]], cut: "reset", profile: "hip", leader: "n1" },
  { name: "no gateway at an end", places: [["n2"]], cut: "routes", profile: "hip", leader: "n3" },
  {
    name: "only some connections at the ends",
    places: [
      ["n2", "n1"],
      ["n2", "n3"],
    ],
    cut: "routes",
    profile: "hip",
    leader: "n2",
  },
  {
    name: "one gateway, and the leaders at the other end",
    places: [["n1"]],
    cut: "routes",
    profile: "rabbitmq",
    leader: "n3",
  },
] as const;

it.for(CASES)("serves all protocols during a broken link: $name", async ({ places, cut, profile, leader }) => {
  const cluster = await startCluster({ partitionable: true, conf: SYSTEM_ACCOUNT });
  const entities = entityFile([0, 1].map((n) => ({ Name: `servicebus-${n}`, Properties: { LockDuration: "PT5S" } })));
  const gateways: Gateway[] = [];
  for (const first of places)
    gateways.push(
      await startOn(cluster, first, {
        AMQP_PROFILE: profile,
        AMQP_SERVICEBUS_CONFIG: entities,
        AMQP_SERVICEBUS_ADMIN_PORT: "none",
      }),
    );
  const work = await shareQueue(gateways);
  const pulses = await Promise.all(
    gateways.flatMap(({ port }, n) => PROTOCOLS.map((protocol) => Pulse.start(protocol, port, `${protocol}-${n}`))),
  );
  const expectNone = (fails: (pulse: Pulse) => boolean) =>
    expect.poll(() => pulses.filter(fails).map(({ queue }) => queue)).toEqual([]);
  const untilServed = (time: number) => expectNone((pulse) => !Number.isFinite(pulse.servedAfter(time)));
  try {
    for (const stream of ["AMQP", "KV_amqp", "AMQP_SB"]) await cluster.moveLeader(leader, stream);
    await cluster.moveMetaLeader("n1");
    const consumers = ["shared", ...pulses.map(({ queue }) => queue)]
      .map((queue) => [queue.startsWith("servicebus") ? "AMQP_SB" : "AMQP", queue] as const)
      .filter(([stream]) => profile === "hip" || stream === "AMQP_SB");
    await Promise.all(consumers.map((consumer, n) => cluster.moveLeader(n % 2 === 0 ? "n3" : "n1", ...consumer)));
    await cluster.observeFrom(cluster.server("n2"));
    await untilServed(performance.now());

    const ends = [cluster.server("n1"), cluster.server("n3")] as const;
    const [cutAt, realCutAt] = [ownTime(), performance.now()];
    cluster.cutLink(...ends, cut);
    const working = work();
    working.catch(() => undefined);
    const atEnds = async () =>
      (await Promise.all(ends.map((end) => end.clients()))).flat().filter((name) => name.startsWith("amqp-gateway"));
    await expect.poll(atEnds, { interval: 500 }).toEqual([]);
    // Elections, and so pauses, recur until the third server leads.
    const groups = () => Promise.all([cluster.stream("AMQP"), ...consumers.map((each) => cluster.consumer(...each))]);
    await expect
      .poll(async () => (await groups()).filter((group) => group.leader !== "n2"), { interval: 500 })
      .toEqual([]);
    await untilServed(performance.now());
    expect(Math.max(...(await working)) - cutAt).toBeLessThan(MAX_PAUSE_MS);
    const ownShare = (ownTime() - cutAt) / (performance.now() - realCutAt);
    for (const pulse of pulses)
      expect(Math.max(...pulse.longestPauses(realCutAt)) * ownShare, pulse.queue).toBeLessThan(MAX_PAUSE_MS);

    for (const pulse of pulses) pulse.stopSending();
    await expectNone(({ missing }) => missing > 0);
    expect(pulses.flatMap(({ disconnects }) => disconnects)).toEqual([]);
  } finally {
    await Promise.allSettled(pulses.map((pulse) => pulse.close()));
  }
});

it("reports a broken link while its only address leads to one end", async () => {
  const cluster = await startCluster({ partitionable: true });
  let better: string | undefined;
  const gateways = [
    await startBehind(cluster, [() => better ?? "n1"]),
    await startBehind(cluster, [() => better ?? "n3"]),
  ];
  for (const stream of ["AMQP", "KV_amqp"]) await cluster.moveLeader("n2", stream);
  const reported = async () => {
    const names = (await Promise.all(gateways.map((gateway) => scrape(opsPort(gateway))))).flatMap((each) => [
      ...each.keys(),
    ]);
    return names.flatMap((name) => /^amqp_trouble\{kind="nats-link-broken".*server="(\w+)"/.exec(name)?.[1] ?? []);
  };
  cluster.cutLink(cluster.server("n1"), cluster.server("n3"));
  await expect.poll(reported, { interval: 1_000 }).toEqual(["n1", "n3"]);
  better = "n2";
  await expect.poll(reported, { interval: 1_000 }).toEqual([]);
});
