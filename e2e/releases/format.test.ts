// One number names the protocol and the stored format: who may start beside whom, and when the data is migrated.
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Lease, openBucket } from "@amqp/topology";
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { isLongRun } from "../harness/long-run.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { orders } from "../harness/sites/restricted.ts";
import { burst, smallDisk } from "../harness/sites/site.ts";

const FORMAT = 12;
const UNNUMBERED = { "amqp-stream": "AMQP", "amqp-bucket": "amqp" };

/** A stopped broker with one message, whose bucket has that format; none stands for formats 1 to 11. */
async function stored(env: Record<string, string>, connection: NatsConnection, format?: string) {
  const gateway = await bootGateway({ env });
  await orders(gateway, ["kept"]);
  await gateway.stop();
  const { streams, consumers } = await jetstreamManager(connection);
  const setFormat = (text?: string) =>
    streams.update("KV_amqp", { metadata: { ...UNNUMBERED, ...(text && { "amqp-format": text }) } });
  await setFormat(format);
  const readFormat = async () => (await streams.info("KV_amqp")).config.metadata?.["amqp-format"];
  return { env, connection, consumers, setFormat, readFormat };
}

async function site(format?: string, conf = "") {
  const nats = await startNats({ conf });
  onTestFinished(() => nats.stop());
  return await stored({ NATS_URL: nats.url }, await nats.connect(), format);
}

function fileOf(text: string): string {
  const file = join(temporaryFolder("settings"), "file.json");
  writeFileSync(file, text);
  return file;
}

/** Renews a lease of the form that formats 1 to 11 have. */
async function holdOldLease(connection: NatsConnection) {
  const value = { replica: "old", format: 2, queues: 2, names: "strict (a later release)", pid: 4711 };
  const lease = await Lease.take(await openBucket(connection), "r.old", value, { lapsed: () => undefined });
  if (lease === "conflict") throw new Error(lease);
  onTestFinished(() => lease.abandon());
  return lease;
}

it("refuses to start beside a gateway of another format, and migrates once that has stopped", async () => {
  const { env, connection, readFormat } = await site();
  const lease = await holdOldLease(connection);
  expect(await refusalToBoot({ env })).toMatch(/another version \(process 4711\).*stop all gateways/);
  expect(await readFormat()).toBeUndefined();

  expect(await runCommand(["check"], env)).toMatchObject({ code: 1, out: expect.stringContaining("AMQP_SYNC") });
  const checked = await runCommand(["check"], { ...env, AMQP_SYNC: "interval" });
  expect([checked.code, checked.out]).toEqual([0, expect.stringContaining("the next start migrates the data")]);
  expect((await runCommand(["backup", join(temporaryFolder("backup"), "new")], env)).code).toBe(0);

  await lease.release();
  expect(await drain(await orders(await bootGateway({ env })), "orders")).toEqual(["kept"]);
  expect(await readFormat()).toBe(`${FORMAT}`);
});

it.for([`${FORMAT + 1}`, `${FORMAT + 1} unfinished`])("refuses data of format %s with the remedy", async (format) => {
  const { env, readFormat } = await site(format);
  const remedy = `has format ${FORMAT + 1}, and this program knows only format ${FORMAT}: upgrade the program`;
  expect(await refusalToBoot({ env })).toContain(remedy);
  for (const command of [["check"], ["topology"], ["servicebus", "list"]]) {
    const { code, out, err } = await runCommand(command, env);
    expect([code, out + err]).toEqual([1, expect.stringContaining(remedy)]);
  }
  expect(await readFormat()).toBe(format);
});

it.for([undefined, `${FORMAT} unfinished`])("only a start migrates data of format %s", async (format) => {
  const { env, consumers, readFormat } = await site(format);
  await consumers.add("AMQP", { durable_name: "$keeper", ack_policy: "explicit" });
  for (const command of [["topology"], ["status"], ["servicebus", "list"]])
    expect((await runCommand(command, env)).err).toContain("has not been migrated");
  expect(await readFormat()).toBe(format);

  const gateways = await Promise.all([bootGateway({ env }), bootGateway({ env }), bootGateway({ env })]);
  expect(await readFormat()).toBe(`${FORMAT}`);
  await expect(consumers.info("AMQP", "$keeper")).rejects.toThrow("not found");
  expect(await drain(await orders(gateways[1]), "orders")).toEqual(["kept"]);
});

it("leaves the data unmigrated whenever it refuses to start", async () => {
  const { env, readFormat } = await site();
  const taken = new URL(env.NATS_URL ?? "").port;
  const conflict = { queues: [{ name: "orders", vhost: "/", durable: false, auto_delete: true, arguments: {} }] };
  for (const args of [
    ["--definitions", fileOf("{")],
    ["--definitions", fileOf(JSON.stringify(conflict))],
    ["--port", taken],
    ["--management-port", taken],
  ]) {
    await refusalToBoot({ env, args });
    expect(await readFormat(), `${args}`).toBeUndefined();
  }
  const { code, out } = await runCommand(["check"], { ...env, AMQP_DEFINITIONS: fileOf("{") });
  expect(code).toBe(1);
  expect(out).toMatch(/a gateway would not start: the definitions in/);
});

it("check announces a refusal by the stored records, or by a single server", async () => {
  const { env, setFormat, readFormat } = await site();
  const former = await bootGateway({ env: { ...env, AMQP_PROFILE: "rabbitmq" } });
  await (await orders(former)).assertExchange("by-header", "headers");
  await former.stop();
  await setFormat();
  for (const [setting, cause] of [
    [{ AMQP_PROFILE: "hip" }, "exchange 'by-header' in vhost '/' needs AMQP_PROFILE=rabbitmq"],
    [{ AMQP_PROFILE: "rabbitmq", AMQP_STREAM_REPLICAS: "3" }, "unset AMQP_STREAM_REPLICAS"],
  ] as const) {
    const given = { ...env, ...setting, AMQP_SYNC: "interval" };
    expect(await runCommand(["check"], given)).toMatchObject({ code: 1, out: expect.stringContaining(cause) });
    await refusalToBoot({ env: given });
  }
  expect(await readFormat()).toBeUndefined();
});

it("status names a gateway of another format that returns after the upgrade, which holds up no queue", async () => {
  const { env, connection } = await site();
  const gateway = await bootGateway({ env });
  await holdOldLease(connection);
  expect((await runCommand(["status"], env)).out).toContain("another version (process 4711)");
  expect(await drain(await orders(gateway, ["new"]), "orders")).toEqual(["kept", "new"]);
});

it("a gateway that was suspended during a migration to a higher format exits", async () => {
  const { env, connection, setFormat } = await site();
  const gateway = await startGateway({ env });
  process.kill(gateway.pid, "SIGSTOP");
  const { streams } = await jetstreamManager(connection);
  const leases = { subjects_filter: "$KV.amqp.r.*" };
  const hasLease = async () => {
    const subjects = Object.keys((await streams.info("KV_amqp", leases)).state.subjects ?? {});
    const values = await Promise.all(subjects.map((last_by_subj) => streams.getMessage("KV_amqp", { last_by_subj })));
    return values.some((value) => value?.data.length);
  };
  await expect.poll(hasLease).toBe(false);
  await setFormat(`${FORMAT + 1}`);
  process.kill(gateway.pid, "SIGCONT");
  expect((await gateway.exited).code).toBe(1);
  expect(JSON.stringify(gateway.lines)).toContain(`has format ${FORMAT + 1}`);
  expect(JSON.stringify(gateway.lines)).not.toContain("has a lease again");
});

it("migrates on three servers", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const connection = await connect({ servers: cluster.urls.split(",") });
  onTestFinished(() => connection.close());
  const { env, readFormat } = await stored({ NATS_URL: cluster.urls }, connection);
  const gateways = await Promise.all([bootGateway({ env }), bootGateway({ env })]);
  expect(await readFormat()).toBe(`${FORMAT}`);
  expect(await drain(await orders(gateways[0]), "orders")).toEqual(["kept"]);
  await Promise.all(gateways.map((gateway) => gateway.stop()));
});

it("migrates in an account whose storage is full for publishers", async () => {
  const conf = "accounts { A { jetstream { max_file: 8MB }, users: [{ user: a }] } }\nno_auth_user: a";
  const { env, setFormat, readFormat } = await site(undefined, conf);
  const filling = await bootGateway({ env });
  const channel = await orders(filling);
  const isStored = () =>
    new Promise((resolve) => channel.sendToQueue("orders", Buffer.alloc(100_000), {}, (error) => resolve(!error)));
  let count = 1;
  while (await isStored()) count++;
  await filling.stop();
  await setFormat();
  const gateway = await bootGateway({ env });
  expect(await readFormat()).toBe(`${FORMAT}`);
  expect(await drain(await orders(gateway), "orders")).toHaveLength(count);
});

if (isLongRun)
  it("migrates on a disk that is full for publishers, and loses nothing on one without a free byte", async (context) => {
    const dataDir = await smallDisk(context);
    const filling = await bootGateway({ dataDir });
    const count = await burst(await orders(filling), "orders", 600, 100_000);
    expect(count).toBeLessThan(600);
    const { streams } = await jetstreamManager(await connect({ servers: filling.natsUrl, reconnect: false }));
    await streams.update("KV_amqp", { metadata: UNNUMBERED });
    await filling.stop();

    const filler = join(dataDir, "../filler");
    spawnSync("dd", ["if=/dev/zero", `of=${filler}`, "bs=4096"]);
    expect(await refusalToBoot({ dataDir })).toMatch(/no space left|disk is full/i);
    rmSync(filler);
    const gateway = await bootGateway({ dataDir });
    expect(JSON.stringify(gateway.lines)).toContain(`now has format ${FORMAT}`);
    expect(await drain(await orders(gateway), "orders")).toHaveLength(count);
    await gateway.stop();
  });

it("migrates each NATS account", async () => {
  const accounts = ["A", "B"].map((name) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: p }] }`);
  const nats = await startNats({ conf: `accounts { ${accounts.join("\n")} }` });
  onTestFinished(() => nats.stop());
  const open = async (user: string) =>
    stored({ NATS_URL: nats.url, NATS_USER: user, NATS_PASSWORD: "p" }, await nats.connect({ user, pass: "p" }));
  const sites = [await open("A"), await open("B")];
  const file = fileOf(JSON.stringify({ A: { user: "A", password: "p" }, B: { user: "B", password: "p" } }));
  const { port } = await bootGateway({ env: { NATS_URL: nats.url, AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: file } });
  for (const { env, readFormat } of sites) {
    expect(await readFormat()).toBe(`${FORMAT}`);
    const channel = await channelOf(await login(port, { user: `${env.NATS_USER}`, password: "p" }));
    expect(await drain(channel, "orders")).toEqual(["kept"]);
  }
});

it("repeats the number in the Helm chart, which stops all gateways when it changes", () => {
  const chart = new URL("../../deploy/helm/amqp/templates/_helpers.tpl", import.meta.url);
  expect(readFileSync(chart, "utf8")).toContain(`"amqp.format" }}${FORMAT}{{`);
});
