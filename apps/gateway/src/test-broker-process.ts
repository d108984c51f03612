/** The process of `startTestBroker`. It serves until its parent disconnects or dies, and then deletes its data. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { thisMachine } from "@amqp/embedded-nats/util";
import { BootError } from "@amqp/util";
import { addressesOf } from "./boot/addresses.ts";
import { boot, type Gateway } from "./boot/boot.ts";
import type { Config } from "./config/config.ts";
import { parseWithDefaults } from "./config/parse.ts";
import { withTestDefaults } from "./config/sources/presets.ts";
import { createErrorLog } from "./telemetry/log.ts";
import type { StartResult } from "./test-broker.ts";

const stopping = new AbortController();
const stopped = once(stopping.signal, "abort");
for (const event of ["disconnect", "SIGINT", "SIGTERM"]) process.on(event, () => stopping.abort());
if (!process.connected) stopping.abort();
process.on("uncaughtException", (error) => {
  if (!stopping.signal.aborted)
    createErrorLog("fatal").fatal({ err: error }, "internal error: stopping the test broker");
  stopping.abort();
});

const dataDir = mkdtempSync(join(tmpdir(), "amqp-test-broker-"));
let gateway: Gateway | undefined;
try {
  const config = readArguments();
  const log = createErrorLog(config.logLevel);
  for (const warning of config.warnings) log.warn(warning);
  gateway = await boot(config, log, stopping.signal);
  report({ ...addressesOf(gateway, config), port: gateway.port ?? 0, managementPort: gateway.managementPort });
} catch (error) {
  report(error instanceof Error ? error.message : String(error));
}
await stopped;
await gateway?.stop();
rmSync(dataDir, { recursive: true, force: true, maxRetries: 10 });
process.exit();

function report(result: StartResult): void {
  // The callback takes the error if the parent is gone.
  process.send?.(result, undefined, undefined, () => undefined);
}

/** @throws BootError */
function readArguments(): Config {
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
  const command = parseWithDefaults(process.argv.slice(2), machine, withTestDefaults);
  if (command.kind !== "run")
    throw new BootError(command.kind === "error" ? command.text : `--${command.kind} starts no broker`);
  if (command.config.port === undefined)
    throw new BootError("a test broker needs a port without TLS", "remove --port none");
  return command.config;
}
