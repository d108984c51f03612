/**
 * The claim on a data folder: two nats-servers on one store destroy it, and nats-server does not lock its store.
 *
 * The gateway holds one lock. Its nats-server inherits a second one, because it outlives a killed gateway: the next
 * gateway stops it, and is refused if it cannot. The PID files name the holders, and also protect a folder
 * that cannot be locked.
 */

import { closeSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BootError, makeFolder } from "@amqp/util";
import type { Logger } from "pino";
import { identityOf, type ProcessIdentity, stillRuns } from "./identity.ts";
import { tryLock } from "./lock.ts";
import { connectEmbedded } from "./logins.ts";
import { portServedFrom } from "./process.ts";
import { signalServer, stopServer } from "./stop.ts";

/** A data folder that belongs to this process until it is released. */
export interface Claim {
  /** The descriptor of the lock that nats-server must inherit. */
  readonly serverLock: number;
  /** Records the nats-server that runs on this folder. */
  remember(pid: number): void;
  release(): void;
}

/** A process counts as ended before its last thread has closed its files. */
const LOCK_TIMEOUT_MS = 1_000;
const POLL_MS = 50;
const SERVER_NAME = "amqp-gateway";
const GATEWAY_FILE = "gateway.pid";

/**
 * Claims `folder`, creating it if necessary, and stops a nats-server that an earlier gateway left on it.
 * @throws BootError
 */
export async function claimFolder(folder: string, log: Logger): Promise<Claim> {
  const gatewayFile = join(folder, GATEWAY_FILE);
  const serverFile = join(folder, "nats-server.pid");
  const descriptors: number[] = [];
  const unlock = (): void => {
    for (const fd of descriptors.splice(0)) closeSync(fd);
  };
  try {
    makeFolder(folder, 0o700);
    const lock = tryLock(join(folder, "gateway.lock"));
    if (lock !== undefined) descriptors.push(lock.fd);
    const holder = read(gatewayFile);
    if (holder !== undefined && stillRuns(holder)) throw inUse(folder, `the gateway with process id ${holder.pid}`);
    if (lock === undefined) throw inUse(folder, "another gateway, perhaps in another container");
    if (lock.unavailable !== undefined) {
      const risk =
        "a gateway in another container could use it at the same time; install flock, or use a local file system";
      log.warn(`the data folder ${folder} cannot be locked (${lock.unavailable}): ${risk}`);
    }
    await stopOrphan(folder, serverFile, log);
    const serverLock = await lockForServer(folder);
    descriptors.push(serverLock);
    write(gatewayFile, identityOf(process.pid));
    return {
      serverLock,
      remember: (pid) => write(serverFile, identityOf(pid)),
      release: () => {
        rmSync(serverFile, { force: true });
        rmSync(gatewayFile, { force: true });
        unlock();
      },
    };
  } catch (error) {
    unlock();
    if (error instanceof BootError) throw error;
    const remedy = "set --data-dir (AMQP_DATA_DIR) to a writable folder";
    throw new BootError(`the data folder ${folder} cannot be used (${String(error)})`, remedy);
  }
}

/** Whether a gateway has claimed the folder. One in another container shows only by its lock. */
export function hasRunningGateway(folder: string): boolean {
  const holder = read(join(folder, GATEWAY_FILE));
  // A gateway that starts at this moment has no such file yet, and must not find the lock taken.
  if (holder === undefined) return false;
  if (stillRuns(holder)) return true;
  const lock = tryLock(join(folder, "gateway.lock"));
  if (lock !== undefined) closeSync(lock.fd);
  return lock === undefined;
}

/**
 * The name of the nats-server on this folder. It is the same through every path to the folder, and differs for a copy.
 */
export function serverNameOf(folder: string): string {
  const stats = statSync(folder, { bigint: true, throwIfNoEntry: false });
  return `${SERVER_NAME}-${stats?.dev}-${stats?.ino}`;
}

/** Whether the server of that name runs on this folder. */
export function isServerOf(folder: string, name: string | undefined): boolean {
  return name === serverNameOf(folder);
}

async function lockForServer(folder: string): Promise<number> {
  const deadline = performance.now() + LOCK_TIMEOUT_MS;
  while (performance.now() < deadline) {
    const lock = tryLock(join(folder, "nats-server.lock"));
    if (lock !== undefined) return lock.fd;
    await sleep(POLL_MS);
  }
  throw inUse(folder, "the nats-server of a killed gateway, perhaps in another container");
}

function inUse(folder: string, holder: string): BootError {
  return new BootError(
    `the data folder ${folder} is in use by ${holder}`,
    "stop it, or set --data-dir (AMQP_DATA_DIR) to another folder, or NATS_URL to the server that runs there",
  );
}

async function stopOrphan(folder: string, file: string, log: Logger): Promise<void> {
  const recorded = read(file);
  // Without a start time, as on Windows without PowerShell, the id may belong to any process unless the server still
  // answers.
  const isUnproved = recorded === undefined || (recorded.started === "" && !(await isServed(folder)));
  if (isUnproved) return;
  const server = recorded.started === "" ? identityOf(recorded.pid) : recorded;
  if (server === undefined || !stillRuns(server)) return;
  log.warn({ pid: server.pid }, "stopping the nats-server that an earlier gateway left behind");
  const untilEnded = async (): Promise<void> => {
    while (stillRuns(server)) await sleep(POLL_MS);
  };
  await stopServer((signal) => stillRuns(server) && signalServer(server.pid, signal), untilEnded(), folder, log);
}

/** Whether the folder's own nats-server answers on the port that it has recorded. */
async function isServed(folder: string): Promise<boolean> {
  const port = portServedFrom(folder);
  if (port === undefined) return false;
  const connection = await connectEmbedded(`nats://127.0.0.1:${port}`, folder).catch(() => undefined);
  const name = connection?.info?.server_name;
  await connection?.close();
  return name === serverNameOf(folder);
}

function write(file: string, identity: ProcessIdentity | undefined): void {
  if (identity !== undefined) writeFileSync(file, JSON.stringify(identity));
}

function read(file: string): ProcessIdentity | undefined {
  try {
    const value: unknown = JSON.parse(readFileSync(file, "utf8"));
    if (typeof value !== "object" || value === null || !("pid" in value) || !("started" in value)) return undefined;
    const { pid, started } = value;
    return typeof pid === "number" && pid > 0 && typeof started === "string" ? { pid, started } : undefined;
  } catch {
    return undefined;
  }
}
