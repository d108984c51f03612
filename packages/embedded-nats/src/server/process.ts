/**
 * One run of the nats-server process. It gets its own process group, because Ctrl-C reaches the whole group and would
 * stop NATS while the gateway is still draining. Its warnings and errors are logged at warn, and its other output at
 * debug.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryLimit } from "@amqp/util";
import type { Logger } from "pino";
import { signalServer } from "./stop.ts";
import { DISK_FULL, isWriteError } from "./write-errors.ts";

/** How a run ended. */
export interface Ended {
  /** `ended with code 1` or `was ended by SIGKILL` */
  readonly how: string;
  /** Its last warning and error lines, oldest first. */
  readonly complaints: readonly string[];
}

/** A nats-server that takes connections. */
export interface Serving {
  readonly pid: number;
  readonly port: number;
  readonly ended: Promise<Ended>;
  /** Resolves to the first line of its log that reports a failed write. */
  readonly writeError: Promise<string>;
  signal(name: NodeJS.Signals): void;
}

/** A run that ended before it was ready. */
export class NeverReady extends Error {
  readonly complaints: readonly string[];

  constructor(ended: Ended) {
    super(`nats-server ${ended.how}${ended.complaints.length > 0 ? ` (${ended.complaints.join("; ")})` : ""}`);
    this.complaints = ended.complaints;
  }

  /** Whether the server exited because its port is taken. */
  get portTaken(): boolean {
    return this.complaints.some((line) =>
      /address already in use|Only one usage of each socket|error #10048/.test(line),
    );
  }
}

/** Warnings about the gateway's own settings, on which users cannot act. */
const OWN_SETTING = /^(Maximum payloads over |Plaintext passwords detected)/;
/** Windows can only terminate the server, which therefore rebuilds its indexes at every start. */
const OUTDATED_INDEX = /^Filestore .* state (is )?outdated/;
/** The server writes its ports file a moment after it reports ready. */
const PORTS_FILE_TIMEOUT_MS = 10_000;
const PORTS_POLL_MS = 5;
/** How many warning and error lines are kept. */
const MAX_ERROR_LINES = 5;
/** With this many cores or fewer, the gateway and its clients want the others. */
const FEW_CORES = 2;
/** Near this part of the memory, the server collects its garbage and its cached blocks. */
const MEMORY_RATIO = 0.4;

/**
 * The server's environment. On few cores the Go runtime is limited to one, which saves the fifth of the CPU time per
 * message that it spent on waking threads (docs/contributors/design/performance.md). Go does not know a container's
 * memory limit, of which the gateway needs a part. The user's own settings take precedence.
 */
export function environmentOf(own: NodeJS.ProcessEnv, cores: number, memoryBytes?: number): NodeJS.ProcessEnv {
  return {
    ...(cores <= FEW_CORES && { GOMAXPROCS: "1" }),
    ...(memoryBytes !== undefined && { GOMEMLIMIT: `${Math.floor(memoryBytes * MEMORY_RATIO)}` }),
    ...own,
  };
}

/**
 * Starts `binary` with the configuration `configFile` and waits until it takes connections.
 * @param portsFolder where it writes the port it took
 * @param claim is told the process id at once, and its lock is inherited
 * @throws NeverReady
 */
export async function serveNats(
  binary: string,
  configFile: string,
  portsFolder: string,
  log: Logger,
  claim?: { readonly serverLock: number; remember(pid: number): void },
): Promise<Serving> {
  removePorts(portsFolder);
  const child = spawn(binary, ["-c", configFile, "--ports_file_dir", portsFolder], {
    detached: true,
    windowsHide: true,
    env: environmentOf(process.env, availableParallelism(), memoryLimit()),
    stdio: ["ignore", "ignore", "pipe", claim?.serverLock ?? "ignore"],
  });
  const complaints: string[] = [];
  const { promise: writeError, resolve } = Promise.withResolvers<string>();
  let isStarting = true;
  const onWriteError = (text: string): void => {
    resolve(text);
    // A start on a full disk can skip streams, or never write the ports file.
    if (isStarting && DISK_FULL.test(text)) signal("SIGKILL");
  };
  let deadline = Number.POSITIVE_INFINITY;
  listen(child, log, complaints, () => (deadline = performance.now() + PORTS_FILE_TIMEOUT_MS), onWriteError);
  let isOver = false;
  const ended = endOf(child, complaints).finally(() => (isOver = true));
  if (child.pid === undefined) throw new NeverReady(await ended);
  let { pid } = child;
  const signal = (name: NodeJS.Signals): void => {
    if (!isOver) signalServer(pid, name);
  };
  try {
    claim?.remember(pid);
    let port = portServedFrom(portsFolder);
    while (port === undefined) {
      if (isOver) throw new NeverReady(await ended);
      if (performance.now() > deadline) {
        const how = `wrote no ports file into ${portsFolder}: ${binary} must pass all its arguments to a server on this machine`;
        throw new NeverReady({ how, complaints });
      }
      await sleep(PORTS_POLL_MS);
      port = portServedFrom(portsFolder);
    }
    // Windows has no process groups, so a server behind a launcher is addressed by the id in `nats-server_<pid>.ports`.
    const serverPid = Number(/_(\d+)\.ports$/.exec(portsFiles(portsFolder)[0] ?? "")?.[1] ?? pid);
    if (process.platform === "win32" && serverPid !== pid) {
      pid = serverPid;
      claim?.remember(pid);
    }
    isStarting = false;
    return { pid, port, ended, writeError, signal };
  } catch (error) {
    signal("SIGKILL");
    throw error;
  }
}

function listen(
  child: ChildProcess,
  log: Logger,
  complaints: string[],
  isReady: () => void,
  onWriteError: (text: string) => void,
): void {
  if (child.stderr === null) return;
  createInterface({ input: child.stderr }).on("line", (line) => {
    const [, level = "", text = line] = /^\[\d+\] \S+ \S+ \[(\w+)\] (.*)$/.exec(line) ?? [];
    const isExpected = OWN_SETTING.test(text) || (process.platform === "win32" && OUTDATED_INDEX.test(text));
    if (level === "INF" || level === "DBG" || level === "TRC" || isExpected) {
      log.debug({ from: "nats-server" }, text);
      if (text === "Server is ready") isReady();
      return;
    }
    log.warn({ from: "nats-server" }, text);
    if (isWriteError(text)) onWriteError(text);
    complaints.push(text);
    if (complaints.length > MAX_ERROR_LINES) complaints.shift();
  });
}

function endOf(child: ChildProcess, complaints: readonly string[]): Promise<Ended> {
  return new Promise((resolve) => {
    child.once("error", (error) => resolve({ how: `cannot be run (${error.message})`, complaints }));
    child.once("close", (code, signal) => {
      resolve({ how: signal === null ? `ended with code ${code}` : `was ended by ${signal}`, complaints });
    });
  });
}

/**
 * The port of the server that runs on that data folder; undefined if none does. A killed server may have left a stale
 * ports file.
 */
export function portServedFrom(folder: string): number | undefined {
  if (!existsSync(folder)) return undefined;
  return portsFiles(folder)
    .map((name) => portIn(join(folder, name)))
    .find((port) => port !== undefined);
}

/** Reads the client port from nats-server's ports file. Undefined while the file is missing or half written. */
function portIn(file: string): number | undefined {
  try {
    const { nats } = JSON.parse(readFileSync(file, "utf8")) as { readonly nats?: readonly string[] };
    return Number(URL.parse(nats?.[0] ?? "")?.port) || undefined;
  } catch {
    return undefined;
  }
}

function portsFiles(folder: string): readonly string[] {
  return readdirSync(folder).filter((name) => name.endsWith(".ports"));
}

/** A server that was killed leaves its file. */
function removePorts(folder: string): void {
  for (const name of portsFiles(folder)) rmSync(join(folder, name), { force: true });
}
