// Each way in which a server fails, against each role that it can have. The servers advertise no addresses, as in
// deploy/production. AMQP_PAUSES=1 prints the pauses for docs/operators/cluster.md.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { publish } from "../harness/amqplib/logins.ts";
import { freePorts } from "../harness/free-ports.ts";
import type { ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { ownTime } from "../harness/own-time.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { moveReader, openGateway, spreadQueues, startCluster } from "../harness/sites/cluster.ts";

/**
 * The manual's longest pause. It counts from the end of NATS's elections here, because a split vote can prolong those.
 */
const MAX_PAUSE_MS = 16_000;

const FAILURES = {
  killed: (_, server) => server.kill(),
  silent: (_, server) => server.freeze(),
  "cut off": (cluster, server) => cluster.isolate(server, "routes"),
} satisfies Record<string, (cluster: NatsCluster, server: ClusterServer) => unknown>;

/** In each of them the server also has the reader's cursor, or the consumers of two classic queues. */
const ROLES = [
  "leads nothing",
  "leads the bucket",
  "leads the stream",
  "leads the cluster",
  "was the only one that the gateway reached at its start",
  "serves the gateway behind a single address",
  "has every role",
] as const;
type Role = (typeof ROLES)[number];

const ROWS = ROLES.flatMap((role) =>
  (Object.keys(FAILURES) as (keyof typeof FAILURES)[]).flatMap((way) =>
    ["checkpoints", "consumers"].map((storage) => [way, role, storage] as const),
  ),
);

/** Listens on that port, and forwards each connection to the server that `choose` names. */
async function forward(port: number, choose: () => ClusterServer): Promise<void> {
  const listener = createServer({ noDelay: true }, (near) =>
    pipeline(near, connect({ port: choose().port, host: "127.0.0.1", noDelay: true }), near, () => near.destroy()),
  );
  onTestFinished(() => void listener.close());
  await once(listener.listen(port, "127.0.0.1"), "listening");
}

async function arrange(cluster: NatsCluster, role: Role, AMQP_CLASSIC_QUEUES: string) {
  const has = (one: Role): boolean => role === one || role === "has every role";
  const meta = cluster.server(await until(async () => (await cluster.server("n1").metaLeader()) ?? false));
  const victim = cluster.servers.find((server) => (server === meta) === has("leads the cluster")) as ClusterServer;
  const [other, third] = cluster.servers.filter((server) => server !== victim) as [ClusterServer, ClusterServer];
  const isBalanced = role === "serves the gateway behind a single address";
  const startsThere = has("was the only one that the gateway reached at its start");
  const [port = 0, ...latePorts] = await freePorts(startsThere ? 3 : 1);
  let target = isBalanced || startsThere ? victim : other;
  await forward(port, () => target);
  const NATS_URL = [port, ...latePorts].map((each) => `nats://127.0.0.1:${each}`).join();
  // No wait may last until this timeout.
  const opened = await openGateway(cluster, {
    NATS_URL,
    AMQP_CLASSIC_QUEUES,
    AMQP_NATS_TIMEOUT: `${PATIENCE / 1_000}`,
  });
  for (const [index, late] of latePorts.entries()) await forward(late, () => (index === 0 ? other : third));
  if (isBalanced) target = other;
  await cluster.moveLeader((has("leads the bucket") ? victim : other).name, "KV_amqp");
  await cluster.moveLeader((has("leads the stream") ? victim : other).name, "AMQP");
  await cluster.observeFrom(other);
  return { ...opened, victim, other };
}

it.for(ROWS)(
  "every queue resumes in time, and loses nothing, if a server is %s that %s, with %s",
  async ([way, role, storage]) => {
    const cluster = await startCluster({ partitionable: true });
    const { channel, open, victim, other } = await arrange(cluster, role, storage);
    const classic = storage === "consumers" ? await spreadQueues(cluster, channel) : new Map([["q", victim]]);
    for (const queue of classic.keys())
      await channel.bindQueue((await channel.assertQueue(queue)).queue, "amq.fanout", "");
    await channel.assertQueue("quorum", { arguments: { "x-queue-type": "quorum" } });
    await channel.bindQueue("quorum", "amq.fanout", "");
    const received = new Map([...classic.keys(), "quorum"].map((queue) => [queue, new Set<string>()]));
    const consuming = await open();
    for (const [queue, texts] of received)
      await consuming.consume(queue, (message) => {
        texts.add(`${message?.content}`);
        if (message !== null) consuming.ack(message);
      });
    const lacking = (text: string) => [...received].flatMap(([queue, texts]) => (texts.has(text) ? [] : queue));
    const binding = await open();
    if (storage !== "consumers") await moveReader(cluster, victim);
    await cluster.whole(["AMQP", "KV_amqp"]);
    await publish(channel, "amq.fanout", "", "before");

    const failedAt = performance.now();
    await FAILURES[way](cluster, victim);
    // A bind holds the queue's mutex, which the rebuild needs.
    const bound = binding.bindQueue(
      [...classic].find(([, server]) => server === victim)?.[0] ?? "",
      "amq.direct",
      "key",
    );
    // A publish that was on its way through the failed server may be nacked.
    const published = until(() => publish(channel, "amq.fanout", "", "after").catch(() => false));
    const elected = until(async () => {
      const groups = await Promise.all([
        cluster.stream("AMQP"),
        cluster.stream("KV_amqp"),
        cluster.consumer("AMQP", "quorum"),
      ]);
      const leaders = [await other.metaLeader(), ...groups.map(({ leader }) => leader)];
      return leaders.every((leader) => leader && leader !== victim.name) && { own: ownTime(), at: performance.now() };
    });
    const served = expect
      .poll(() => lacking("after"))
      .toEqual([])
      .then(() => ({ own: ownTime(), at: performance.now() }));
    const [election, service] = await Promise.all([elected, served, published, bound]);
    if (process.env.AMQP_PAUSES === "1")
      console.log(
        `${way}, ${role}: elected after ${Math.round(election.at - failedAt)} ms, served after ${Math.round(service.at - failedAt)} ms`,
      );
    expect(service.own - election.own).toBeLessThan(MAX_PAUSE_MS);
    expect(lacking("before")).toEqual([]);
    await victim.kill();
  },
);
