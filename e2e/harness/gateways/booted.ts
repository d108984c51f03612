// A gateway inside the test's own process, as programs may embed it: it costs a fraction of a process of its own, and
// its stack traces stand in the test's. Clients reach it through its port all the same. A gateway has to be a process,
// as gateway.ts starts it, where signals, crashes, workers, memory or the speed of its answers are tested, and where a
// client blocks this process (execFileSync).

import { homedir, platform } from "node:os";
import { BootError, boot, createLog, parseConfig } from "@amqp/gateway";
import { expect } from "vitest";
import { openBooks } from "../books.ts";
import { freePort } from "../free-ports.ts";
import { disownOrphan, ownOrphan, ownStop, removeFolder, temporaryFolder } from "../owned.ts";
import { acceptedRisks, type Gateway, type GatewayOptions, keepWarning, LONG_LEASE, type LogLine } from "./gateway.ts";

/** The tests in these folders inject faults that are meant to outlast the usual lease. */
const FAULT_FOLDERS = /[\\/]e2e[\\/](.*[\\/]faults|storage|cluster|gateways|environments|random)[\\/]/;

/** A gateway that serves in this process. */
export type BootedGateway = Omit<Gateway, "pid" | "exited" | "kill" | "crash">;
export type BootOptions = Pick<GatewayOptions, "env" | "args" | "dataDir">;

/**
 * Boots a gateway, which is stopped after the test file at the latest. Rejects with a BootError where it refuses to
 * start.
 */
export async function bootGateway(options: BootOptions = {}): Promise<BootedGateway> {
  const dataDir = options.dataDir ?? temporaryFolder("amqp-gateway");
  const meetsFaults = FAULT_FOLDERS.test(expect.getState().testPath ?? "");
  // A gateway that reopens after a fault closes its port for seconds, in which the system could give it to another test.
  const ports = ["--port", `${meetsFaults ? await freePort() : 0}`, "--nats-port", "0", "--ops-port", "none"];
  const lease = meetsFaults ? {} : LONG_LEASE;
  const machine = {
    env: { ...process.env, ...lease, ...acceptedRisks(options), ...options.env },
    platform: platform(),
    home: homedir(),
  };
  const command = parseConfig([...ports, "--data-dir", dataDir, ...(options.args ?? [])], machine);
  if (command.kind !== "run") throw new BootError(command.kind === "error" ? command.text : "it serves nobody");
  const lines: LogLine[] = [];
  const servers: Set<number> = new Set();
  const log = createLog("debug", {
    write: (text) => {
      const line = JSON.parse(text) as LogLine;
      lines.push(line);
      keepWarning(line);
      if (!line.msg.startsWith("embedded nats-server runs")) return;
      servers.add(Number(line.pid));
      ownOrphan(Number(line.pid));
    },
  });
  for (const warning of command.config.warnings) log.warn(warning);
  openBooks();
  const gateway = await boot(command.config, log);
  // The program would log this and exit.
  void gateway.lost.then((err) => keepWarning({ level: "error", msg: "the gateway has ended", err }));
  const stop = async (): Promise<void> => {
    await gateway.stop();
    for (const pid of servers) disownOrphan(pid);
    if (options.dataDir === undefined) removeFolder(dataDir);
  };
  ownStop(stop);
  const { port = 0, tlsPort, nats } = gateway;
  return { url: `amqp://guest:guest@127.0.0.1:${port}`, port, tlsPort, natsUrl: nats[0] ?? "", dataDir, lines, stop };
}

/** The one line with which a gateway refuses to start. */
export async function refusalToBoot(options: BootOptions): Promise<string> {
  const booted = await bootGateway(options).catch((error: unknown) => {
    if (error instanceof BootError) return error.message;
    throw error;
  });
  if (typeof booted === "string") return booted;
  throw new Error("the gateway serves where it was expected to refuse");
}
