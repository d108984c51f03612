// A backup is whole or fails, and a restore is whole or leaves nothing. The races are forced between two requests to a
// real nats-server.

import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fake } from "@amqp/harness/fake.ts";
import { openNats } from "@amqp/harness/nats/client.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { FORMAT } from "@amqp/jetstream/internal";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { verifyArchive } from "../src/backup/archive.ts";
import { backUp } from "../src/backup/backup.ts";
import { type Job, OWNER_BUCKET, OWNER_STREAM, POLL_INTERVAL_MS } from "../src/backup/job.ts";
import { archiveRunning } from "../src/backup/live.ts";
import { checkTarget, restore } from "../src/backup/restore.ts";
import { SnapshotApi } from "../src/storage/snapshots.ts";
import { skipPauses } from "./pauses.ts";

async function deployment() {
  const server = await startNats();
  const client = await openNats(server.url);
  onTestFinished(() => client.close().then(() => server.stop()));
  const { streams } = client.manager;
  const metadata = { [OWNER_STREAM]: "AMQP", [OWNER_BUCKET]: "amqp" };
  const add = (name: string, subject: string) =>
    streams.add({ name, subjects: [subject], metadata, allow_direct: true });
  const publish = (subject: string) => client.stream.publish(subject, "body");
  await add("AMQP", "amqp.>");
  await add("KV_amqp", "$KV.amqp.>");
  await publish("amqp._.q");
  const api = new SnapshotApi(client.nats, undefined);
  const folder = join(temporaryFolder("backup"), "archive");
  const job: Job = {
    api,
    folder,
    stream: "AMQP",
    bucket: "amqp",
    signal: new AbortController().signal,
    progress: vi.fn(),
  };
  return { job, api, streams, add, publish };
}

type Deployment = Awaited<ReturnType<typeof deployment>>;

describe("a backup of a running deployment", () => {
  /** Runs `race` in the second round, after the bucket was copied. Resolves to the number of messages in each copy. */
  async function copiedDespite(race: (site: Deployment) => Promise<unknown>) {
    const site = await deployment();
    const list = site.api.describeStreams.bind(site.api);
    let lists = 0;
    site.api.describeStreams = async (job) => {
      if (++lists === 4) await race(site);
      return await list(job);
    };
    const copies = await archiveRunning({ ...site.job, folder: temporaryFolder("live") });
    return Object.fromEntries(copies.map(({ config, state }) => [config.name, state.messages]));
  }

  it("reads the other streams again if a message has left before it was read", async () => {
    const copied = await copiedDespite(async ({ publish, streams }) => {
      const { seq } = await publish("amqp._.q");
      await publish("$KV.amqp.moved");
      await streams.deleteMessage("AMQP", seq);
    });
    expect(copied).toEqual({ AMQP: 1, KV_amqp: 1 });
  });

  it("includes a stream that appears meanwhile", async () => {
    const copied = await copiedDespite(({ add, publish }) => add("AMQP_DELAYED", "side").then(() => publish("side")));
    expect(copied).toEqual({ AMQP: 1, KV_amqp: 0, AMQP_DELAYED: 1 });
  });

  it("begins again with a stream that was replaced", async () => {
    const copied = await copiedDespite(async ({ add, publish, streams }) => {
      await streams.delete("KV_amqp");
      await add("KV_amqp", "$KV.amqp.>");
      await publish("$KV.amqp.new");
    });
    expect(copied).toEqual({ AMQP: 1, KV_amqp: 1 });
  });

  it("leaves out a checkpoint that is newer than the other streams' copies", async () => {
    expect(await copiedDespite(({ publish }) => publish("amqp.$pos.q"))).toEqual({ AMQP: 1, KV_amqp: 0 });
  });

  it.each(["AMQP", "KV_amqp"])("fails if %s is deleted", async (name) => {
    await expect(copiedDespite(({ streams }) => streams.delete(name))).rejects.toThrow(`${name} was deleted`);
  });
});

describe("a backup of a stopped deployment", () => {
  it("starts over if a gateway has run meanwhile", async () => {
    const { job, api, publish } = await deployment();
    const snapshot = api.snapshot.bind(api);
    api.snapshot = async (name, ...rest) => {
      if (name === "KV_amqp") for (const subject of ["$KV.amqp.r.one", "amqp._.q"]) await publish(subject);
      return await snapshot(name, ...rest);
    };
    expect((await backUp(job)).streams[0]?.state.messages).toBe(2);
  });

  it("removes its own folder after a failure, but not an earlier backup", async () => {
    const { job, api } = await deployment();
    vi.spyOn(api, "snapshot").mockRejectedValueOnce(new Error("cut off"));
    await expect(backUp(job)).rejects.toThrow("cut off");
    expect(existsSync(job.folder)).toBe(false);
    const { created } = await backUp(job);
    await expect(backUp(job)).rejects.toThrow("EEXIST");
    expect(await verifyArchive(job.folder)).toMatchObject({ created });
  });
});

describe("a restore", () => {
  async function emptied() {
    const site = await deployment();
    const manifest = await backUp(site.job);
    for (const name of ["AMQP", "KV_amqp"]) await site.streams.delete(name);
    return { ...site, manifest };
  }

  it("refuses each kind of damage to the backup", async () => {
    const { folder } = (await emptied()).job;
    const path = join(folder, "manifest.json");
    const edit = (text: string, other: string) => writeFileSync(path, readFileSync(path, "utf8").replace(text, other));
    for (const [damage, reason] of [
      [() => appendFileSync(join(folder, "KV_amqp.snapshot"), "x"), "KV_amqp.snapshot has a wrong checksum"],
      [() => edit('"hasUsers": false', '"hasUsers": true'), "manifest.json has a wrong checksum"],
      [() => edit('"format": 1', `"format": ${FORMAT + 1}`), `has format ${FORMAT + 1}`],
      [() => edit("{", ""), "invalid JSON"],
      [() => rmSync(path), "the backup was interrupted"],
    ] as const) {
      damage();
      await expect(verifyArchive(folder)).rejects.toThrow(reason);
    }
  });

  it("refuses a target in which another stream has its name or its subjects", async () => {
    const { job, manifest, streams } = await emptied();
    await checkTarget(job, manifest);
    await streams.add({ name: "AMQP", subjects: ["other"] });
    await streams.add({ name: "OTHER", subjects: ["amqp.x"] });
    await expect(checkTarget(job, manifest)).rejects.toThrow("already has AMQP, OTHER,");
  });

  it("deletes only its own streams after a failure", async () => {
    const { job, manifest, streams } = await emptied();
    await streams.add({ name: "KV_amqp", subjects: ["other"] });
    await expect(restore(job, manifest, undefined)).rejects.toThrow("nothing was restored");
    expect(await streams.names().next()).toEqual(["KV_amqp"]);
  });

  it.each([
    [{ messages: 2 }, [], "1 messages are missing"],
    [{ last_seq: 2 }, [], "the last sequence is 1, not 2"],
    [{}, ["q"], "1 consumers are not ready"],
  ])("keeps gateways out while a stream lacks %j or the consumers %j", async (state, consumers, report) => {
    const { job, api, manifest } = await emptied();
    const streams = manifest.streams
      .slice(0, 1)
      .map((each) => ({ ...each, consumers, state: { ...each.state, ...state } }));
    const [begin, update] = [vi.spyOn(api, "beginRestore"), vi.spyOn(api, "update")];
    const progress = (text: string): void => {
      if (text.endsWith(report)) throw new Error("still waiting");
    };
    await expect(restore({ ...job, progress }, { ...manifest, streams }, undefined)).rejects.toThrow("still waiting");
    expect(begin.mock.lastCall?.[0].config.metadata?.[OWNER_BUCKET]).toBe("(unfinished restore)");
    expect(update).not.toHaveBeenCalled();
  });

  it("unlocks the streams, and admits gateways only when all replicas have stayed current", async () => {
    const { job, api, manifest, streams } = await emptied();
    const locks = { sealed: true, deny_delete: true, deny_purge: true, placement: { cluster: "source" } };
    const archived = manifest.streams
      .slice(0, 1)
      .map((each) => ({ ...each, consumers: ["q"], config: { ...each.config, ...locks } }));
    const follower = { current: true, lag: undefined };
    const whole = { leader: "a", replicas: [follower, follower] };
    const lagging = { leader: "a", replicas: [follower, { current: true, lag: 1 }] };
    // One server stores the stream. Each pause brings the next report on the replicas of the stream and of its
    // consumer.
    const reports = [
      [whole, whole],
      [lagging, whole],
      [{ ...whole, leader: undefined }, whole],
      [{ ...whole, replicas: [follower] }, whole],
      [{ ...whole, replicas: [follower, { current: false, lag: undefined }] }, whole],
      [undefined, whole],
      [whole, lagging],
      [whole, whole],
    ];
    skipPauses([POLL_INTERVAL_MS, 3_000], () => reports.shift());
    const [begin, update] = [api.beginRestore.bind(api), api.update.bind(api)];
    api.beginRestore = ({ config, state }) => begin({ config: { ...config, num_replicas: 1 }, state });
    const find = async () => ({
      ...(await streams.info("AMQP")),
      cluster: reports[0]?.[0] ?? (await Promise.reject(new Error("election"))),
    });
    vi.spyOn(api, "stream").mockReturnValue(fake({ find, delete: () => streams.delete("AMQP") }));
    api.consumers = async () => fake([{ name: "q", cluster: reports[0]?.[1] }]);
    api.update = (config) => {
      expect([reports.length, config.num_replicas, config.placement]).toEqual([1, 3, undefined]);
      return update({ ...config, num_replicas: 1 });
    };
    await restore(job, { ...manifest, streams: archived }, 3);
    expect((await streams.info("AMQP")).config).toMatchObject({
      sealed: false,
      deny_delete: false,
      deny_purge: false,
      metadata: { [OWNER_BUCKET]: "amqp" },
    });
  });
});

it("an upload waits until its subject has reached the server, and sends each chunk once", async () => {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const nats = await server.connect();
  const chunks = (async function* () {
    yield* [Buffer.from("a"), Buffer.from("b")];
  })();
  const uploading = new SnapshotApi(nats, undefined).upload("transfer", chunks);
  await expect.poll(() => nats.stats().inMsgs).toBeGreaterThan(0);
  const received: string[] = [];
  nats.subscribe("transfer", { callback: (_, chunk) => void (received.push(chunk.string()) && chunk.respond()) });
  await uploading;
  expect(received).toEqual(["a", "b", ""]);
});
