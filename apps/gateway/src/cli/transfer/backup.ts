/**
 * `amqp-gateway backup` and `restore`. Without `NATS_URL` they run the embedded server themselves, unless a gateway
 * does.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { profileInFolder, SnapshotApi } from "@amqp/admin";
import {
  backUp,
  checkTarget,
  type Job,
  type Manifest,
  restore,
  verifyArchive,
  whyUnreadable,
} from "@amqp/admin/commands";
import type { Profile } from "@amqp/broker";
import {
  createIssuerSeed,
  EmbeddedServer,
  embeddedLogin,
  flushTree,
  hasRunningGateway,
  RABBITMQ_MAX_PAYLOAD_BYTES,
  returnToOwner,
} from "@amqp/embedded-nats";
import { findNatsServer } from "@amqp/embedded-nats/install";
import { BootError } from "@amqp/util";
import type { Command } from "commander";
import { addSettings } from "../../config/sources/options.ts";
import { read } from "../../config/sources/values.ts";
import { createErrorLog } from "../../telemetry/log.ts";
import { examples, settingsOf } from "../command.ts";
import { print, printError, printTable, warn, withProgress } from "../output.ts";
import { addPlace, type Place, readPlace, withNats } from "../visit.ts";

export function addBackup(line: Command): void {
  addPlace(line.command("backup <folder>"), { coversAll: true })
    .description(
      "write all messages, queues, Service Bus entities and users to a new folder; gateways may keep running",
    )
    .addHelpText("after", examples("amqp-gateway backup monday"))
    .action((folder: string, _, command: Command) => runBackup(readDeployment(command), folder, readProfile(command)));
  addPlace(addSettings(line.command("restore <folder>"), ["streamReplicas"]), { coversAll: true })
    .description("restore a backup into an empty NATS account or data folder, before any gateway starts there")
    .addHelpText(
      "after",
      examples(
        "amqp-gateway restore monday --data-dir new-data",
        "NATS_URL=nats://nats-1:4222 amqp-gateway restore monday --stream-replicas 3",
      ),
    )
    .action((folder: string, _, command: Command) => {
      const streamReplicas = read(settingsOf(command), "streamReplicas");
      return runRestore(readDeployment(command), folder, streamReplicas);
    });
}

function readDeployment(command: Command): Place {
  const place = readPlace(command);
  if (place.accounts === undefined && command.getOptionValueSource("vhost") === "cli")
    throw new BootError("a backup contains all virtual hosts", "use --vhost only for an account of AMQP_AUTH=nats");
  return place;
}

function readProfile(command: Command): Profile | undefined {
  return read(settingsOf(command), "profile") === "rabbitmq" ? "rabbitmq" : undefined;
}

async function runBackup(place: Place, folder: string, configured: Profile | undefined): Promise<void> {
  if (existsSync(folder)) throw new BootError(`${folder} already exists`, "name a new folder");
  if (place.dataDir !== undefined && !existsSync(join(place.dataDir, "jetstream")))
    throw new BootError(
      `${place.dataDir} has no data`,
      "set --data-dir (AMQP_DATA_DIR) or NATS_URL as for the gateway",
    );
  const profile = place.dataDir === undefined ? configured : profileInFolder(place.dataDir, place.bucket);
  const manifest = await runJob("backup", place, folder, (job) => backUp(job, profile));
  await flushTree(folder);
  printStreams(manifest);
  print(`backed up to ${folder}`);
  const reason = await whyUnreadable(folder, manifest, manifest.natsVersion);
  if (reason !== undefined) warn(`${reason}: upgrade NATS, or stop the gateways and back up again`);
}

async function runRestore(place: Place, folder: string, wantedReplicas: number | undefined): Promise<void> {
  const manifest = await withProgress("verifying the backup", () => verifyArchive(folder));
  if (manifest.stream !== place.stream || manifest.bucket !== place.bucket) {
    const remedy = `set AMQP_STREAM=${manifest.stream} and AMQP_BUCKET=${manifest.bucket}, also for the gateways`;
    throw new BootError("a restore cannot rename the stream or the bucket", remedy);
  }
  const archivedReplicas = manifest.streams[0]?.config.num_replicas ?? 1;
  const replicas = await runJob("restore", place, folder, async (job) => {
    const mayBeCluster = job.api.server.cluster !== undefined || place.nats.domain !== undefined;
    const count = wantedReplicas ?? (mayBeCluster ? archivedReplicas : 1);
    if (count > 1 && !mayBeCluster)
      throw new BootError(`a single NATS server cannot store ${count} replicas`, "set NATS_URL to a cluster");
    await checkTarget(job, manifest);
    await restore(job, manifest, mayBeCluster ? wantedReplicas : 1);
    return count;
  });
  // nats-server does not sync the files that it restores.
  if (place.dataDir !== undefined) await flushTree(place.dataDir);
  printStreams(manifest);
  print(`restored the backup of ${manifest.created} with ${replicas} ${replicas === 1 ? "replica" : "replicas"}`);
  if (manifest.hasUsers && place.dataDir === undefined)
    warn(
      `the bucket ${place.bucket} now holds the users' password hashes: let only the gateways read and write it (docs/operators/security.md)`,
    );
}

function printStreams({ streams }: Manifest): void {
  printTable(
    ["stream", "entries", "bytes", "consumers"],
    streams.map(({ config, state, consumers }) => [config.name, state.messages, state.bytes, consumers.length]),
  );
}

/** A signal aborts the job, which then cleans up. */
async function runJob<T>(
  name: "backup" | "restore",
  place: Place,
  folder: string,
  run: (job: Job) => Promise<T>,
): Promise<T> {
  const { stream, bucket, nats } = place;
  const controller = new AbortController();
  const abort = (signal: string): void => controller.abort(new Error(`interrupted by ${signal}`));
  process.once("SIGHUP", abort).once("SIGINT", abort).once("SIGTERM", abort);
  try {
    return await withServer(place, name === "restore", (served) =>
      withNats(served, ({ publishing }) => {
        const api = new SnapshotApi(publishing, nats.domain);
        return withProgress(name, (progress) =>
          run({ api, folder, stream, bucket, progress, signal: controller.signal }),
        );
      }),
    );
  } catch (error) {
    if (error instanceof BootError || !(error instanceof Error)) throw error;
    throw new BootError(`the ${name} failed`, error.message, { cause: error });
  } finally {
    process.off("SIGHUP", abort).off("SIGINT", abort).off("SIGTERM", abort);
  }
}

async function withServer<T>(place: Place, isRestore: boolean, use: (place: Place) => Promise<T>): Promise<T> {
  const { dataDir, logLevel } = place;
  if (dataDir === undefined || (!isRestore && hasRunningGateway(dataDir))) return await use(place);
  const server = await EmbeddedServer.start({
    binary: (await findNatsServer({ dataDir, tell: printError })).path,
    port: 0,
    dataDir,
    // Closes the port, since the data may belong to a gateway with users.
    issuerSeed: createIssuerSeed(),
    // A backup may contain the profile's larger messages.
    maxPayloadBytes: isRestore ? RABBITMQ_MAX_PAYLOAD_BYTES : undefined,
    log: createErrorLog(logLevel),
  }).finally(() => returnToOwner(dataDir));
  try {
    return await use({ ...place, nats: { ...place.nats, servers: [server.url], login: embeddedLogin(dataDir) } });
  } finally {
    await server.stop();
    returnToOwner(dataDir);
  }
}
