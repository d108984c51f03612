// The stream's leader loses its peers but still reaches the gateway's server, so it answers beside its successor.

import { startProxy } from "@amqp/harness/faults/proxy.ts";
import { NatsCluster, SYSTEM_ACCOUNT } from "@amqp/harness/nats/cluster.ts";
import { until } from "@amqp/harness/patience.ts";
import { Code } from "@amqp/jetstream/internal";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { SERVICE_BUS_ROOT as ROOT } from "../../core/src/nats/provision/specs.ts";
import { isUnanswered } from "../../core/src/ports/jetstream.ts";
import { bytes, Lines } from "../../core/test/nats/harness.ts";
import { replacing } from "../src/nats/batches.ts";
import { Store } from "../src/nats/store.ts";
import { Deferrals } from "../src/queue/deferrals.ts";
import { Records } from "../src/queue/records.ts";
import { SessionReader } from "../src/queue/session-reader.ts";

const ROUNDS = 60;
const SESSION = `${ROOT}.q.m.session._`;
const SESSION_MESSAGES = 10;

interface Info {
  readonly config: object;
  readonly cluster: { readonly leader: string; readonly replicas: readonly { readonly name: string }[] };
}

async function openStore(url: string): Promise<Store> {
  const [publishing, delivering] = [await connect({ servers: url }), await connect({ servers: url })];
  const store = new Store({ publishing, delivering, stream: "SB", replicas: 3, natsTimeout: 30_000, log: new Lines() });
  onTestFinished(async () => {
    await store.close();
    await Promise.all([publishing.close(), delivering.close()]);
  });
  await store.open();
  return store;
}

/** Resolves when the successor stores messages. */
async function deposeLeader(limits: object) {
  const cluster = await NatsCluster.start({ size: 4, partitionable: true, conf: SYSTEM_ACCOUNT });
  onTestFinished(() => cluster.stop());
  await openStore(cluster.server("n1").url);
  const readInfo = () => until(async () => (await cluster.ask<Info>("STREAM.INFO.SB")) ?? false);
  const update = JSON.stringify({ ...(await readInfo()).config, ...limits });
  await until(async () => (await cluster.ask("STREAM.UPDATE.SB", update)) !== undefined);
  const { leader, replicas } = (await readInfo()).cluster;
  const members = [leader, ...replicas.map(({ name }) => name)];
  const outsider = cluster.server(cluster.servers.find(({ name }) => !members.includes(name))?.name ?? "");
  const store = await openStore(outsider.url);
  const last =
    (await store.append(Array(SESSION_MESSAGES).fill({ subject: SESSION, payload: bytes("") }), { kind: "record" })) ??
    0;
  const probe = await connect({ servers: outsider.url });
  onTestFinished(() => probe.close());
  // A server that hears no leader of the cluster forces elections of any length, during which reads are refused.
  await cluster.moveMetaLeader(outsider.name);
  cluster.isolate(cluster.server(leader), "routes", outsider);
  await until(() => probe.request(`${ROOT}.probe`, "", { timeout: 200 }).catch(() => false));
  return { cluster, store, last, probe };
}

it.for([
  ["an unlimited", {}],
  ["a limited", { max_bytes: 100_000_000 }],
] as const)("a batch that is reported as refused is not stored in %s stream", async ([, limits]) => {
  const { cluster, store } = await deposeLeader(limits);
  const outcomes = new Map<string, "stored" | "refused" | "unknown">();
  const missed: number[] = [];
  const hasSeen = (outcome: string) => [...outcomes.values()].some((each) => each === outcome);
  for (let round = 0; round < ROUNDS || !hasSeen("stored") || !hasSeen("refused"); round++) {
    const record = { subject: `${ROOT}.record.${round}`, payload: bytes("") };
    const version = await store.append([record], { kind: "record" }).catch(() => undefined);
    if (version === undefined) continue;
    // Only the successor knows the record. Every third batch really conflicts.
    const headers = { "Nats-Expected-Last-Subject-Sequence": `${round % 3 === 2 ? version - 1 : version}` };
    const subject = `${ROOT}.message.${round}`;
    const outcome = await store
      .append(
        [
          { ...record, headers },
          { subject, payload: bytes("") },
        ],
        { kind: "record" },
      )
      .then(
        (last) => (last === undefined ? "refused" : "stored"),
        (error) => (isUnanswered(error) ? "unknown" : "refused"),
      );
    outcomes.set(subject, outcome);
    if ((await store.getOrProveGone(version).catch(() => "unknown")) === undefined) missed.push(version);
  }
  cluster.heal();
  await cluster.whole(["SB"]);
  const copies = await store.subjects(`${ROOT}.message.*`);
  const allowed = { stored: [1], refused: [0], unknown: [0, 1] };
  expect([...outcomes].filter(([subject, outcome]) => !allowed[outcome].includes(copies.get(subject) ?? 0))).toEqual(
    [],
  );
  expect(missed).toEqual([]);
});

it("a session's next holder gets no message that only the deposed leader still has", async () => {
  const { cluster, store, last } = await deposeLeader({});
  await store.removeUpTo(SESSION, last - 1, 30_000);
  // The follower applies the deletion later than the leader does, but before this write.
  const next = (await store.append([{ subject: `${ROOT}.probe`, payload: bytes("") }], { kind: "upkeep" })) ?? 0;
  await until(async () => {
    const copies = await Promise.all(cluster.servers.map((server) => server.copy("SB")));
    return copies.filter(({ lastSequence }) => lastSequence >= next).length >= 2;
  });
  for (let round = 0; round < 10; round++)
    expect([await store.isDeleted(last - 1), await store.isDeleted(last)]).toEqual([true, false]);
  for (let round = 0; round < 5; round++) {
    const reader = new SessionReader(store, [SESSION], new Deferrals(store, new Records(store, "amqp-sb.q.r")));
    onTestFinished(() => reader.close());
    await reader.open();
    const first = new Promise((message) => reader.pull({ message, ended: () => undefined }).request(1, true));
    expect(await first).toMatchObject({ sequence: last });
  }
});

it("deletions end while the deposed leader refuses each before its successor answers", async () => {
  const { cluster, store, last, probe } = await deposeLeader({});
  await until(async () => {
    const answer = await probe.request("$JS.API.STREAM.MSG.DELETE.SB", `{"seq":${last - 1}}`).catch(() => undefined);
    return answer?.string().includes(`"err_code":${Code.clusterNotAvailable}`) === true;
  });
  await store.removeUpTo(SESSION, last - 2, 30_000);
  expect(await store.first(SESSION)).toBe(last);
  // No later message proves that the stream's last one is gone.
  const newest = (await store.append([{ subject: SESSION, payload: bytes("") }], { kind: "upkeep" })) ?? 0;
  await store.remove(newest);
  await store.append([{ subject: `${ROOT}.record`, payload: bytes("") }], { kind: "upkeep" });
  await store.purge(`${ROOT}.record`);
  cluster.heal();
  await cluster.whole(["SB"]);
  expect(await store.count(`${ROOT}.record`)).toBe(0);
  expect([await store.first(SESSION), await store.count(SESSION)]).toEqual([last, 1]);
});

it("a batch whose answer is lost is stored once, and reports its sequence", async () => {
  const cluster = await NatsCluster.start();
  const { url, port } = cluster.server("n1");
  const proxy = await startProxy("127.0.0.1", port);
  const publishing = await connect({ port: proxy.port, ignoreClusterUpdates: true, reconnectTimeWait: 100 });
  const delivering = await connect({ servers: url });
  const store = new Store({ publishing, delivering, stream: "SB", replicas: 3, natsTimeout: 60_000, log: new Lines() });
  onTestFinished(async () => {
    await store.close();
    await Promise.all([publishing.close(), delivering.close(), proxy.close()]);
    await cluster.stop();
  });
  await store.open();
  for (const count of [1, 3]) {
    const message = { subject: `${ROOT}.${count}`, payload: bytes("") };
    proxy.stall(["to-client"]);
    const storing = store.append([{ ...message, headers: replacing(0) }, ...Array(count - 1).fill(message)], {
      kind: "record",
    });
    await until(async () => (await store.subjects(message.subject)).size > 0);
    proxy.cut();
    proxy.stall([]);
    expect(await storing).toBe((await store.get({ last_by_subj: message.subject }))?.sequence);
    expect([...(await store.subjects(message.subject)).values()]).toEqual([count]);
  }
});
