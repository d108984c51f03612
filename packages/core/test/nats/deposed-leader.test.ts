// The leader of a stream and a bucket loses its peers but still reaches the gateway's server, so it answers reads
// beside its successor. Either answer can come first: the test repeats reads, and passes on the answer that does most
// harm.

import { type ClusterServer, NatsCluster } from "@amqp/harness/nats/cluster.ts";
import { type RequestConnection, RollbackGuard, unguarded } from "@amqp/jetstream/internal";
import { type Bucket, openBucket } from "@amqp/topology";
import { connect } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { openJetStream } from "../../src/nats/jetstream.ts";
import type { JetStream, TrimmedStream } from "../../src/ports/jetstream.ts";
import { drain, openRig, publish, queueSpec } from "../rig.ts";
import { Lines, sleep, Told, until } from "./harness.ts";

const STREAMS = ["AMQP", "KV_other"];
const MAX_READS = 8;
/** NATS places each watch on a random member, so some are on the deposed leader. */
const WATCHES = 10;
/** Long enough for the trim to find the stream idle and purge it. */
const TRIM_WAIT_MS = 7_000;

/** The first answer that is wanted, or else the last one. */
async function prefer<T>(read: () => Promise<T>, isWanted: (answer: T) => boolean): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const answer = await read();
    if (isWanted(answer) || attempt === MAX_READS) return answer;
  }
}

function override<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get: (_, name) => {
      const member: unknown = Reflect.get(methods, name) ?? Reflect.get(target, name, target);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

/** A sequence that only the successor has; 0 before its election. */
let successorEnd = 0;
const isOutdated = (end: number) => end < successorEnd;
const isMissing = (sequence: number | undefined) => sequence === undefined;

/** The trim learns the successor's end, and searches the deposed leader's copy. */
function misleadTrim(stream: TrimmedStream): TrimmedStream {
  return override(stream, {
    streamState: () =>
      prefer(
        () => stream.streamState(),
        ({ lastSequence }) => !isOutdated(lastSequence),
      ),
    nextAbove: (filter, above) => prefer(() => stream.nextAbove(filter, above), isMissing),
  });
}

function misleadQueues(js: JetStream): JetStream {
  return override(js, {
    lastSequence: () => prefer(() => js.lastSequence(), isOutdated),
    nextAbove: (filter, above) => prefer(() => js.nextAbove(filter, above), isMissing),
    consumerState: (queue) =>
      prefer(
        () => js.consumerState(queue),
        (state) => state?.pending === 0,
      ),
  });
}

function misleadGuard(connection: RequestConnection): RequestConnection {
  return override(connection, {
    request: (subject, payload, options) =>
      prefer(
        () => connection.request(subject, payload, options),
        (reply) => !subject.includes(".MSG.GET.") || reply.includes("no message found"),
      ),
  });
}

async function connectTo({ url }: ClusterServer) {
  const client = await connect({ servers: url });
  onTestFinished(() => client.close());
  return client;
}

/**
 * The outsider has no copy of `STREAMS`. It leads the cluster, because a server that hears no such leader refuses to
 * read messages.
 */
async function startCluster() {
  const cluster = await NatsCluster.start({ size: 4, partitionable: true });
  onTestFinished(() => cluster.stop());
  const outsider = cluster.server(await until(async () => (await cluster.server("n1").metaLeader()) || false));
  const client = await connectTo(outsider);
  const options = { stream: "AMQP", root: "amqp", listener: new Told(), log: new Lines() };
  await (await openJetStream({ ...options, publishing: client, delivering: client })).close();
  await openBucket(client, { name: "other" });
  const place = async (stream: string, replicas: number, tag: string) => {
    const { config } = await until(
      async () => (await cluster.ask<{ config: object }>(`STREAM.INFO.${stream}`)) ?? false,
    );
    const placed = JSON.stringify({ ...config, num_replicas: replicas, placement: { tags: [tag] } });
    await cluster.ask(`STREAM.DELETE.${stream}`);
    await until(async () => (await cluster.ask(`STREAM.CREATE.${stream}`, placed)) !== undefined);
  };
  // The broker keeps its lease, and so goes on trimming.
  await place("KV_amqp", 1, outsider.name);
  for (const stream of STREAMS) await place(stream, 3, `!${outsider.name}`);
  await cluster.whole(STREAMS);
  return { cluster, outsider, client };
}

/** Resolves to a function that waits for a revision, and returns the latest one that the watch has really delivered. */
async function openWatch(bucket: Bucket): Promise<(revision: number) => Promise<number>> {
  let delivered = 0;
  const entry = ({ revision }: { readonly revision: number }) => {
    delivered = revision;
  };
  const watch = await bucket.watch({ entry, lost: () => undefined });
  onTestFinished(() => watch.stop());
  return (revision) => watch.caughtUp(revision).then(() => delivered);
}

test("a deposed leader's reads delete no confirmed message and report no rollback", async () => {
  const { cluster, outsider, client } = await startCluster();
  const rig = await openRig(outsider.url, { trims: misleadTrim, js: misleadQueues });
  onTestFinished(() => rig.close());
  const { broker, js } = rig;
  const session = broker.openClient();
  const binding = { queue: "unbound", exchange: "amq.direct", key: "key", arguments: "" };
  for (const name of ["unread", "unbound", "deleted"]) await broker.declareQueue(session, queueSpec(name));
  await broker.bind(session, [binding]);
  const bucket = await openBucket(client, { name: "other" });
  await cluster.whole(STREAMS);
  const watches = await Promise.all(Array.from({ length: WATCHES }, () => openWatch(bucket)));

  // A leader checks its quorum every 10 s from its election, so one that was just elected answers longest.
  const { leader: first } = await cluster.stream("AMQP");
  const leader = cluster.servers.find((server) => server !== outsider && server.name !== first) as ClusterServer;
  for (const stream of STREAMS) await cluster.moveLeader(leader.name, stream);
  for (const queue of ["unbound", "deleted"]) await cluster.moveLeader(leader.name, "AMQP", queue);
  cluster.isolate(leader, "routes", outsider);
  const store = (subject: string) =>
    until(() =>
      client.request(subject, "{}", { timeout: 200 }).then(
        (ack) => ack.json<{ seq?: number }>().seq ?? false,
        () => false as const,
      ),
    );
  const [sequence, revision] = await Promise.all([store("amqp.probe"), store("$KV.other.probe")]);
  successorEnd = sequence;

  // With many subjects, the trim searches the stream instead of listing them.
  for (let key = 0; key < 40; key++) await publish(broker, "amq.direct", `${key}`, "for no queue");
  await publish(broker, "", "unread", "kept");
  await publish(broker, "amq.direct", "key", "kept");
  await publish(broker, "", "deleted", "kept");
  const deletion = broker.deleteQueue(session, "deleted", { ifUnused: false, ifEmpty: true });
  const connection = misleadGuard(unguarded(client));
  const options = { stream: "AMQP", bucket: "other", domain: undefined, log: new Lines() };
  const guard = new RollbackGuard({ ...options, connection, rolledBack: () => undefined });
  guard.follow({ revision, lastChange: { key: "probe", value: new Uint8Array(1), revision } });
  const checked = guard.check(connection);
  const delivered = Promise.all(watches.map((catchUp) => catchUp(revision)));
  const [end, lastRevision] = await Promise.all([
    prefer(() => js.lastSequence(), isOutdated),
    prefer(
      () => until(() => bucket.lastRevision().catch(() => false as const)),
      (last) => last < revision,
    ),
    broker.unbind(session, binding),
    sleep(TRIM_WAIT_MS),
  ]);
  cluster.heal();
  await cluster.whole(STREAMS);

  expect.soft(end, "the end of the stream").toBeGreaterThanOrEqual(sequence);
  expect.soft(lastRevision, "the end of the bucket").toBeGreaterThanOrEqual(revision);
  expect.soft(Math.min(...(await delivered)), "the watches").toBe(revision);
  expect.soft(await checked, "the storage is intact").toBe(true);
  expect.soft(await deletion, "the deletion if empty").toMatchObject({ name: "queue-not-empty" });
  for (const queue of ["unread", "unbound", "deleted"])
    expect.soft(await drain(broker, session, queue), queue).toEqual(["kept"]);
  await expect.poll(async () => (await js.streamState()).messages).toBe(0);
});
