// The built product as a child process: what `npm start` runs, on free ports and a data folder of its own.
// The suites of e2e/ use it wherever the behaviour of the whole counts (boot, crash, restart).

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { watchLogLine } from "../books.ts";
import { disownOrphan, endProcess, killOrphan, own, ownOrphan, removeFolder, temporaryFolder } from "../owned.ts";
import { PATIENCE } from "../patience.ts";

/** See .ci/coverage. */
const ENTRY = process.env.NODE_V8_COVERAGE === undefined ? "bin/amqp-gateway.js" : "src/main.ts";
/** The program. */
export const BIN = fileURLToPath(new URL(`../../../apps/gateway/${ENTRY}`, import.meta.url));
const { PATH, NODE_COMPILE_CACHE, NODE_OPTIONS } = process.env;
/**
 * An environment without settings for the gateway. It keeps what makes Node.js start faster.
 */
export const BARE_ENV: Readonly<NodeJS.ProcessEnv> = { PATH, NODE_COMPILE_CACHE, NODE_OPTIONS };
const SERVING = "serving AMQP";
const EMBEDDED = "embedded nats-server runs";

/** How to start a gateway. */
export interface GatewayOptions {
  /** Added to the environment; `undefined` removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Further flags, after those of the harness: the later one counts. */
  readonly args?: readonly string[];
  /** What starts it; by default Node.js with the built gateway. */
  readonly program?: readonly [string, ...string[]];
  /** An existing data folder (after a crash, say); by default a temporary one that goes with the gateway. */
  readonly dataDir?: string;
  /** Milliseconds until it has to serve. */
  readonly timeout?: number;
}

/** The tests' own NATS servers admit everybody and have no storage limit, unless a test says more. */
export const DISPOSABLE_NATS = { AMQP_ALLOW_OPEN_NATS: "1", AMQP_ALLOW_UNLIMITED_STORAGE: "1" } as const;

/** On a busy machine, a process can stand still for longer than the usual lease. */
export const LONG_LEASE = { AMQP_MIN_LEASE: "10" } as const;

/** Whether a gateway or command is to use a NATS server of the test's own. */
export function isExternal({ env, args }: Pick<GatewayOptions, "env" | "args">): boolean {
  return env?.NATS_URL !== undefined || args?.some((each) => each.startsWith("--nats-url")) === true;
}

/** Accepts the risks of the tests' own NATS servers, which do not sync either. */
export function acceptedRisks(options: Pick<GatewayOptions, "env" | "args">): NodeJS.ProcessEnv {
  return isExternal(options) ? { AMQP_SYNC: "interval", ...DISPOSABLE_NATS } : {};
}

/** One line of its log: the fields of a JSON line, or the text alone. */
export interface LogLine {
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** How a child ended. */
export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A gateway that serves. */
export interface Gateway {
  /** `amqp://guest:guest@127.0.0.1:<port>`. */
  readonly url: string;
  readonly port: number;
  /** Where it has one. */
  readonly tlsPort: number | undefined;
  /** The first address of its NATS server. */
  readonly natsUrl: string;
  readonly pid: number;
  readonly dataDir: string;
  /** Everything logged so far, growing. */
  readonly lines: readonly LogLine[];
  readonly exited: Promise<Exit>;
  /** SIGTERM, wait for the exit, remove a temporary data folder. Again: nothing. */
  stop(): Promise<void>;
  /** Any signal to the gateway alone; resolves with its exit. The data folder stays until `stop` or releaseAll. */
  kill(signal: NodeJS.Signals): Promise<Exit>;
  /** SIGKILL for the gateway and its embedded nats-server. */
  crash(): Promise<void>;
}

/** What a gateway that did not come to serve has left. */
export interface FailedBoot extends Exit {
  readonly lines: readonly LogLine[];
}

const KEPT_WARNINGS = 10;
const warnings: string[] = [];

/** Keeps a gateway's log line if it is a warning or an error. A client is often not told the cause of its failure. */
export function keepWarning({ level, msg, method, err }: LogLine): void {
  if (level !== "warn" && level !== "error") return;
  warnings.push(JSON.stringify({ msg, method, cause: (err as Error | undefined)?.message }));
  if (warnings.length > KEPT_WARNINGS) warnings.shift();
}

/** The last warnings and errors of all gateways since the previous call. */
export function takeWarnings(): readonly string[] {
  return warnings.splice(0);
}

/** Starts a gateway and waits until it logs that it serves; throws with its log where it exits or dawdles. */
export async function startGateway(options: GatewayOptions = {}): Promise<Gateway> {
  const dataDir = options.dataDir ?? temporaryFolder("amqp-gateway");
  const { child, lines, embedded, exited, serving } = launch(options, dataDir);
  const timeout = AbortSignal.timeout(options.timeout ?? PATIENCE);
  const late = once(timeout, "abort").then(() => undefined);
  const line = await Promise.race([serving, exited.then(() => undefined), late]);
  if (line === undefined || child.pid === undefined) {
    await endProcess(child, "SIGKILL");
    throw new Error(`the gateway does not serve; its log:\n${lines.map((each) => JSON.stringify(each)).join("\n")}`);
  }
  const port = line.port as number;
  const [natsUrl = ""] = line.nats as string[];
  return {
    url: `amqp://guest:guest@127.0.0.1:${port}`,
    port,
    tlsPort: line.tlsPort as number | undefined,
    natsUrl,
    pid: child.pid,
    dataDir,
    lines,
    exited,
    stop: async () => {
      // On Windows every signal kills the gateway, which leaves its nats-server behind.
      const wasOrderly = (await endProcess(child, "SIGTERM")) && process.platform !== "win32";
      if (wasOrderly) for (const pid of embedded) disownOrphan(pid);
      else for (const pid of embedded) killOrphan(pid);
      if (options.dataDir === undefined) removeFolder(dataDir);
    },
    kill: async (signal) => {
      child.kill(signal);
      return await exited;
    },
    crash: async () => {
      child.kill("SIGKILL");
      for (const pid of embedded) killOrphan(pid);
      await exited;
    },
  };
}

/**
 * Starts a gateway that is expected to refuse; throws where it serves after all. `stopAt`: it gets SIGTERM when it logs
 * that.
 */
export async function failToStart(options: GatewayOptions & { readonly stopAt?: string } = {}): Promise<FailedBoot> {
  const dataDir = options.dataDir ?? temporaryFolder("amqp-gateway");
  const { child, lines, exited, serving } = launch(options, dataDir);
  const { stopAt } = options;
  const look = setInterval(() => {
    if (stopAt === undefined || !lines.some(({ msg }) => msg.startsWith(stopAt))) return;
    clearInterval(look);
    child.kill("SIGTERM");
  }, 20);
  const first = await Promise.race([serving.then(() => undefined), exited]);
  clearInterval(look);
  if (first === undefined) {
    await endProcess(child, "SIGKILL");
    throw new Error("the gateway serves where it was expected to refuse");
  }
  if (options.dataDir === undefined) removeFolder(dataDir);
  return { ...first, lines };
}

interface Launch {
  readonly child: ChildProcess;
  readonly lines: readonly LogLine[];
  /** The embedded nats-servers that it started. */
  readonly embedded: ReadonlySet<number>;
  readonly exited: Promise<Exit>;
  readonly serving: Promise<LogLine>;
}

function launch(options: GatewayOptions, dataDir: string): Launch {
  const ports = ["--port", "0", "--nats-port", "0", "--ops-port", "none"];
  const flags = [...ports, "--data-dir", dataDir, ...(options.args ?? [])];
  const [program, ...first] = options.program ?? [process.execPath, BIN];
  const child = spawn(program, [...first, ...flags], {
    // Gateways trust only the CAs that their test names. Loading a machine's bundle takes a tenth of a start.
    env: {
      ...process.env,
      NODE_EXTRA_CA_CERTS: undefined,
      LOG_LEVEL: "debug",
      ...acceptedRisks(options),
      ...options.env,
    },
    stdio: ["ignore", "pipe", "pipe"],
  });
  own(child);
  const lines: LogLine[] = [];
  const embedded: Set<number> = new Set();
  const exited = new Promise<Exit>((resolve) => {
    child.once("close", (code, signal) => resolve({ code, signal }));
  });
  const serving = new Promise<LogLine>((resolve) => {
    const take = (text: string): void => {
      const line = parseLine(text);
      lines.push(line);
      watchLogLine(text);
      keepWarning(line);
      if (line.msg.startsWith(EMBEDDED) && typeof line.pid === "number") {
        embedded.add(line.pid);
        ownOrphan(line.pid);
      }
      if (line.msg.startsWith(SERVING)) resolve(line);
    };
    createInterface({ input: child.stdout }).on("line", take);
    createInterface({ input: child.stderr }).on("line", take);
  });
  return { child, lines, embedded, exited, serving };
}

function parseLine(text: string): LogLine {
  try {
    const fields: unknown = JSON.parse(text);
    if (typeof fields === "object" && fields !== null) return { msg: "", ...fields };
  } catch {
    // Not JSON: --help, a stack, a line of nats-server.
  }
  return { msg: text };
}
