/** The process of `startTestBroker`. It serves until its parent disconnects or dies, and then deletes its data. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { thisMachine } from "@amqp/embedded-nats/util";
import { BootError, rewordRemedies } from "@amqp/util";
import { addressesOf } from "./boot/addresses.ts";
import { boot, type Gateway } from "./boot/boot.ts";
import type { Config } from "./config/config.ts";
import { parseWithDefaults } from "./config/parse.ts";
import { withTestDefaults } from "./config/sources/presets.ts";
import { createErrorLog } from "./telemetry/log.ts";
import type { StartResult } from "./test-broker.ts";
import { adviseOption, type TestBrokerOptions, toFlags } from "./test-broker-options.ts";

const stopping = new AbortController();
const stopped = once(stopping.signal, "abort");
for (const event of ["disconnect", "SIGINT", "SIGTERM"]) process.on(event, () => stopping.abort());
if (!process.connected) stopping.abort();
process.on("uncaughtException", (error) => {
  if (!stopping.signal.aborted)
    createErrorLog("fatal").fatal({ err: error }, "internal error: stopping the test broker");
  stopping.abort();
});

rewordRemedies(adviseOption);

const folder = mkdtempSync(join(tmpdir(), "amqp-test-broker-"));
const dataDir = join(folder, "data");
let gateway: Gateway | undefined;
let starting: Promise<void> | undefined;
process.on("message", (options: string) => {
  starting = start(JSON.parse(options)).then(report, (error: unknown) =>
    report(adviseOption(error instanceof Error ? error.message : String(error))),
  );
});
await stopped;
await starting;
await gateway?.stop();
remove(folder);
process.exit();

/** Starts an empty gateway. It replaces an earlier one, on the same ports. */
async function start(options: TestBrokerOptions): Promise<StartResult> {
  const config = readArguments([...toFlags(options, folder), ...(gateway ? portFlags(gateway) : [])]);
  if (gateway !== undefined) {
    if (config.nats.kind !== "embedded" || config.nats.dataDir !== dataDir)
      throw new BootError("reset() deletes only the test broker's own data", "remove --nats-url and --data-dir");
    await gateway.stop();
    remove(dataDir);
  }
  const log = createErrorLog(config.logLevel);
  // A reset would repeat the warnings of the first start for each test.
  if (gateway !== undefined && config.logLevel === "warn") log.level = "error";
  for (const warning of config.warnings) log.warn(warning);
  gateway = await boot(config, log, stopping.signal);
  log.level = config.logLevel;
  return { ...addressesOf(gateway, config), port: gateway.port ?? 0, managementPort: gateway.managementPort };
}

function portFlags({ port, tlsPort, managementPort, managementTlsPort, opsPort, nats, embedded }: Gateway): string[] {
  const ports = {
    port,
    "tls-port": tlsPort,
    "management-port": managementPort,
    "management-tls-port": managementTlsPort,
    "ops-port": opsPort,
    "nats-port": embedded ? nats[0]?.split(":").at(-1) : undefined,
  };
  return Object.entries(ports).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag}=${value}`));
}

function remove(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 10 });
}

function report(result: StartResult): void {
  // The callback takes the error if the parent is gone.
  process.send?.(result, undefined, undefined, () => undefined);
}

/** @throws BootError */
function readArguments(flags: string[]): Config {
  const env = {
    AMQP_HOST: "127.0.0.1",
    CLOUD_AMQP_PORT: "0",
    AMQP_NATS_PORT: "0",
    AMQP_OPS_PORT: "none",
    AMQP_SERVICEBUS_ADMIN_PORT: "none",
    AMQP_DATA_DIR: dataDir,
    AMQP_SYNC: "interval",
    AMQP_SHUTDOWN_TIMEOUT: "0",
    LOG_LEVEL: "warn",
  };
  const machine = thisMachine(env);
  const command = parseWithDefaults(flags, machine, withTestDefaults);
  if (command.kind !== "run")
    throw new BootError(command.kind === "error" ? command.text : `--${command.kind} starts no broker`);
  if (command.config.port === undefined)
    throw new BootError("a test broker needs a port without TLS", "remove --port none");
  return command.config;
}
