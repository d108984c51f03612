// The torture on the reference deployment of deploy/production:
//   node e2e/random/torture/production/main.ts --seconds 1800 [--rate 150] [--out FOLDER]
// Under load of all three protocols it restarts the gateways and the servers one by one, renews the certificate and
// makes a backup, in a cycle. Then it restores the last backup into an empty cluster. Needs a build and openssl. Exit
// code 1 where a law was broken. `--out` keeps the gateways' logs.
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, getCACertificates, setDefaultCACertificates } from "node:tls";
import { parseArgs, promisify } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { LOGIN_FILES, Production } from "../../../deployment/production.ts";
import { BIN, type Gateway } from "../../../harness/gateways/gateway.ts";
import { now } from "../../../harness/laws/history.ts";
import { endProcess, releaseAll, temporaryFolder } from "../../../harness/owned.ts";
import { until } from "../../../harness/patience.ts";
import { prepareCommand } from "../command.ts";
import { type Access, APP_KEY, declare, PROTOCOLS } from "./clients.ts";
import { Load } from "./load.ts";

const STEP_PAUSE_MS = 3_000;
const MAX_PAUSE_MS = 30_000;
/** The starts of the gateways' own warnings of a stall. */
const STALLS = ["a queue is stalled", "a due message is more than 30 s late"];

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "120" },
    rate: { type: "string", default: "150" },
    out: { type: "string" },
  },
});
const [seconds, rate] = [Number(values.seconds), Number(values.rate)];
if (!(seconds > 0 && rate > 0)) throw new Error("--seconds and --rate take positive numbers");

const began = now();
const loads = PROTOCOLS.map((protocol) => new Load(protocol));
const backup = join(temporaryFolder("backup"), "backup");
/** Every gateway that has run. */
const gateways: Gateway[] = [];
const violations: string[] = [];

await prepareCommand();

try {
  await torture();
} catch (error) {
  violations.push(`the run ended early: ${error instanceof Error ? error.stack : error}`);
}
for (const { msg, queue, entity } of gateways.flatMap(({ lines }) => lines))
  if (STALLS.some((start) => msg.startsWith(start))) violations.push(`${queue ?? entity}: ${msg}`);
if (values.out !== undefined) {
  mkdirSync(values.out, { recursive: true });
  for (const [index, { lines }] of gateways.entries())
    writeFileSync(join(values.out, `${index}.log`), lines.map((line) => JSON.stringify(line)).join("\n"));
}
await releaseAll();
console.log(violations.length === 0 ? "no law was broken" : violations.join("\n"));
process.exit(violations.length === 0 ? 0 : 1);

async function torture(): Promise<void> {
  const site = await Production.create();
  if (site.createSecrets("localhost") !== 0) throw new Error("create-secrets.sh failed");
  const keys = site.addKey(APP_KEY);
  const password = site.passwordOf("app");
  const accessTo =
    ({ amqpPorts }: Production) =>
    (): Access => ({
      ...{ password, keys },
      port: amqpPorts[Math.floor(Math.random() * amqpPorts.length)] ?? 0,
    });
  trust(site.read("secrets/tls.pem"));
  await site.startServers();
  for (const index of site.amqpPorts.keys()) await startGateway(site, index);
  await declare(accessTo(site)());

  const stop = new AbortController();
  const running = Promise.all(loads.map((load) => load.run(accessTo(site), rate / loads.length, stop.signal)));
  let backedUp: readonly (readonly string[])[] = [];
  for (const end = now() + seconds * 1_000; now() < end;) {
    for (const index of site.gateways.keys())
      await step(`restart gateway ${index + 1}`, () => restartGateway(site, index));
    for (const index of site.servers.keys()) await step(`restart server ${index + 1}`, () => site.restartServer(index));
    await step("renew the certificate", () => renewCertificate(site));
    await step("back up", async () => {
      rmSync(backup, { recursive: true, force: true });
      const from = now();
      await command(site, "backup", backup);
      backedUp = loads.map((load) => load.unsettled(from, now()));
    });
  }
  stop.abort();
  await running;
  await expectAll(
    "the deployment",
    accessTo(site),
    loads.map((load) => load.unsettled(now(), now())),
  );
  for (const { protocol, sent, connections, longestPauseMs } of loads) {
    const confirmed = [...sent.values()].filter(({ confirmedAt }) => confirmedAt !== undefined).length;
    const pauses = Object.entries(longestPauseMs).map(([event, ms]) => ({
      ms,
      text: `${secondsOf(ms)} without a ${event}`,
    }));
    log(
      `${protocol}: ${confirmed} of ${sent.size} confirmed, ${connections} sessions, at most ${pauses.map(({ text }) => text).join(" and ")}`,
    );
    for (const { ms, text } of pauses) if (ms > MAX_PAUSE_MS) violations.push(`${protocol} stalled: ${text}`);
  }
  await Promise.all(site.gateways.map((gateway) => gateway.stop()));
  await Promise.all(site.servers.map((server) => endProcess(server, "SIGKILL")));

  const target = await Production.create();
  cpSync(join(site.folder, "secrets"), join(target.folder, "secrets"), { recursive: true });
  await target.startServers();
  await until(() => hasThreeServers(target));
  await step("restore", () => command(target, "restore", backup));
  for (const index of target.amqpPorts.keys()) await startGateway(target, index);
  await expectAll("the restored backup", accessTo(target), backedUp);
  for (const { protocol, unknown } of loads)
    if (unknown.size > 0) violations.push(`${protocol} received messages that were never sent: ${[...unknown]}`);
}

/** `expected` has the messages of each load. */
async function expectAll(where: string, access: () => Access, expected: readonly (readonly string[])[]): Promise<void> {
  const drains = loads.map(async (load, index) => {
    const ids = expected[index] ?? [];
    const missing = await load.drain(access, ids);
    log(`${load.protocol}: ${where} has ${ids.length - missing.length} of ${ids.length} unsettled messages`);
    if (ids.length === 0) violations.push(`${load.protocol} left no message to look for in ${where}`);
    if (missing.length > 0) violations.push(`${where} lacks messages of ${load.protocol}: ${missing.slice(0, 20)}`);
  });
  await Promise.all(drains);
}

async function step(name: string, act: () => Promise<unknown>): Promise<void> {
  await sleep(STEP_PAUSE_MS);
  const from = now();
  await act();
  log(`${name}: ${secondsOf(now() - from)}`);
}

async function startGateway(site: Production, index: number): Promise<void> {
  gateways.push(await site.startGateway(index, { LOG_LEVEL: process.env.LOG_LEVEL ?? "info" }));
}

async function restartGateway(site: Production, index: number): Promise<void> {
  const exit = await site.gateways[index]?.kill("SIGTERM");
  if (exit?.code !== 0) violations.push(`gateway ${index + 1} stopped with ${JSON.stringify(exit)}`);
  await startGateway(site, index);
}

/** JetStream answers before the third server has joined. */
async function hasThreeServers(site: Production): Promise<boolean> {
  const connection = await site.connectNats(LOGIN_FILES);
  try {
    const { streams } = await jetstreamManager(connection);
    await streams.add({ name: "PROBE", num_replicas: 3 });
    return await streams.delete("PROBE");
  } catch {
    return false;
  } finally {
    await connection.close();
  }
}

/** Replaces the files under the running gateways, and waits until every port presents the new certificate. */
async function renewCertificate(site: Production): Promise<void> {
  const issuer = await Production.create();
  if (issuer.createSecrets("localhost") !== 0) throw new Error("create-secrets.sh failed");
  const certificate = issuer.read("secrets/tls.pem");
  trust(certificate);
  for (const file of ["secrets/tls.key", "secrets/tls.pem"]) cpSync(join(issuer.folder, file), join(site.folder, file));
  for (const index of site.gateways.keys()) site.mount(`gateway-${index + 1}`);
  const { fingerprint256: wanted } = new X509Certificate(certificate);
  for (const port of [...site.amqpPorts, ...site.httpsPorts]) {
    await until(async () => {
      const socket = connectTls(port, "localhost");
      await once(socket, "secureConnect");
      const { fingerprint256 } = socket.getPeerCertificate();
      socket.destroy();
      return fingerprint256 === wanted;
    });
  }
}

function trust(certificate: string): void {
  setDefaultCACertificates([...getCACertificates(), certificate]);
}

/** Runs a command as in a gateway's container. */
function command(site: Production, ...args: string[]): Promise<unknown> {
  return promisify(execFile)(process.execPath, [BIN, ...args], { cwd: site.mount("gateway-1"), env: site.env });
}

function secondsOf(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`;
}

function log(text: string): void {
  console.log(`${secondsOf(now() - began).padStart(8)}  ${text}`);
}
