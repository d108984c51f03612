/**
 * Records the data directories that a release wrote:
 * `node e2e/releases/record.ts NAME BUILT_CHECKOUT`.
 */

import { execFile, execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { acceptedRisks } from "../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { FOLDER } from "../harness/releases.ts";
import { checkpointEnv, laterPolicyFile, writeCheckpoints } from "./checkpoint-contents.ts";
import { serviceBusEnv, writeAmqp, writeServiceBus } from "./contents.ts";
import { handoverEnv, preserveLease, writeDeadLetters, writeLock, writeMutes } from "./handover-contents.ts";
import { writeJms } from "./jms-contents.ts";
import { NATS_ENV, writeNatsEnds } from "./nats-contents.ts";
import { definitionsFile, PROFILE_ENV, VHOSTS, writeProfile } from "./profile-contents.ts";
import { writeShovels } from "./shovel-contents.ts";

const [name, checkout] = process.argv.slice(2);
if (name === undefined || checkout === undefined)
  throw new Error("usage: node e2e/releases/record.ts NAME BUILT_CHECKOUT");
const inGateway = (path: string): URL => pathToFileURL(resolve(checkout, "apps/gateway", path));
const release: typeof import("@amqp/gateway") = await import(inGateway("dist/index.js").href);
const folder = join(FOLDER, name);
if (existsSync(folder)) throw new Error(`${name} is already recorded`);

/** Runs the release on a new data directory while `write` fills it. */
async function record(
  dataDir: string,
  env: object,
  write: (port: number, gateway: Awaited<ReturnType<typeof release.boot>>) => Promise<void>,
): Promise<void> {
  const machine = { env: { ...env, AMQP_OPS_PORT: "none" }, platform: process.platform, home: dataDir };
  const command = release.parseConfig(["--port", "0", "--nats-port", "0", "--data-dir", dataDir], machine);
  if (command.kind !== "run") throw new Error(JSON.stringify(command));
  const gateway = await release.boot(command.config, release.createLog("warn"));
  await write(gateway.port ?? 0, gateway).finally(gateway.stop);
}

/** nats-server.conf contains the directory's path, and every start rewrites it. A start also creates a missing key. */
function archive(directory: string, file: string): void {
  const excluded = ["--exclude=nats-server.conf", "--exclude=gateway.nk"];
  execFileSync("tar", ["-czf", join(folder, file), "--numeric-owner", ...excluded, "-C", directory, "."]);
}

const bin = fileURLToPath(inGateway("bin/amqp-gateway.js"));
const [plain, profile] = [temporaryFolder("amqp-release"), temporaryFolder("amqp-release")];
await record(plain, serviceBusEnv(), async (port) => {
  await writeAmqp(port);
  await writeServiceBus(port);
  await writeJms(port);
});
const dataDir = join(profile, "data");
await record(dataDir, { ...PROFILE_ENV, AMQP_DEFINITIONS: definitionsFile() }, async (port) => {
  for (const vhost of VHOSTS) await writeProfile(port, vhost);
});
execFileSync(process.execPath, [bin, "backup", join(profile, "backup"), "--data-dir", dataDir]);
const checkpoints = temporaryFolder("amqp-release");
await record(checkpoints, checkpointEnv(), writeCheckpoints);
await record(checkpoints, { ...checkpointEnv(), AMQP_DEFINITIONS: laterPolicyFile() }, async () => undefined);
const handovers = temporaryFolder("amqp-release");
await record(handovers, handoverEnv(), async (port, { nats, managementPort = 0 }) => {
  // A gateway stores its locks only if another one keeps running.
  const env = { ...handoverEnv(), NATS_URL: nats.join() };
  await record(temporaryFolder("amqp-release"), { ...env, ...acceptedRisks({ env }) }, writeLock);
  await preserveLease(nats);
  await writeDeadLetters(port);
  await writeMutes(managementPort);
});
const [natsEnds, shovels] = [temporaryFolder("amqp-release"), temporaryFolder("amqp-release")];
for (const [directory, write] of [
  [natsEnds, writeNatsEnds],
  [shovels, writeShovels],
] as const) {
  await record(directory, NATS_ENV, async (port, { nats, managementPort = 0 }) => {
    const env = { ...process.env, NATS_URL: nats.join() };
    const command = (...args: string[]) => promisify(execFile)(process.execPath, [bin, ...args], { env });
    await write({ port, managementPort, nats, command });
  });
}

mkdirSync(folder);
archive(plain, "data.tar.gz");
archive(profile, "profile.tar.gz");
archive(checkpoints, "checkpoints.tar.gz");
archive(handovers, "handovers.tar.gz");
archive(natsEnds, "nats.tar.gz");
archive(shovels, "shovels.tar.gz");
await releaseAll();
