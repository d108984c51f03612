/** A throwaway broker for an application's tests: free ports, a temporary data directory, and nothing left behind. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { boot } from "./boot/boot.ts";
import { BootError } from "./boot-error.ts";
import { parseConfig } from "./config/parse.ts";
import { createErrorLog } from "./telemetry/log.ts";

/** Options of {@link startTestBroker}. */
export interface TestBrokerOptions {
  /** Flags of `amqp-gateway`, such as `["--profile", "rabbitmq"]` or `["--servicebus-config", "Config.json"]`. */
  readonly args?: readonly string[];
}

/** A running throwaway broker. `await using` stops it. */
export interface TestBroker extends AsyncDisposable {
  /** For AMQP 0-9-1 and 1.0 clients. It contains no credentials. */
  readonly url: string;
  /** For Azure Service Bus clients, with the emulator's key. */
  readonly connectionString: string;
  readonly port: number;
  readonly natsUrl: string;
  /** Stops the broker and deletes its data. Idempotent. */
  stop(): Promise<void>;
}

const EMULATOR_KEY = "SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE";

/**
 * Test runners kill their workers, and nats-server outlives its parent. This program cleans up when its standard input closes,
 * however the test process ended. After an orderly stop there is no PID file.
 */
const CLEANER = `
const fs = require("node:fs");
const folder = process.argv[1];
process.stdin.resume().on("close", () => {
  try {
    process.kill(JSON.parse(fs.readFileSync(folder + "/nats-server.pid", "utf8")).pid, "SIGKILL");
  } catch {}
  fs.rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
});`;

/**
 * Starts an empty broker in this process. It ignores the settings in the environment, so that `NATS_URL` cannot point a test
 * at real data.
 * @throws BootError
 */
export async function startTestBroker({ args = [] }: TestBrokerOptions = {}): Promise<TestBroker> {
  const dataDir = await mkdtemp(join(tmpdir(), "amqp-test-broker-"));
  const cleanUp = startCleaner(dataDir);
  try {
    const env = {
      AMQP_HOST: "127.0.0.1",
      CLOUD_AMQP_PORT: "0",
      AMQP_NATS_PORT: "0",
      AMQP_OPS_PORT: "none",
      AMQP_SERVICEBUS: "1",
      AMQP_SERVICEBUS_ADMIN_PORT: "none",
      AMQP_DATA_DIR: dataDir,
      AMQP_SYNC: "interval",
      LOG_LEVEL: "warn",
    };
    const command = parseConfig(args, { env, platform: process.platform, home: homedir() });
    if (command.kind !== "run")
      throw new BootError(command.kind === "error" ? command.text : `--${command.kind} starts no broker`);
    const { config } = command;
    if (config.port === undefined) throw new BootError("a test broker needs a port without TLS", "remove --port none");
    const log = createErrorLog(config.logLevel);
    for (const warning of config.warnings) log.warn(warning);
    const gateway = await boot(config, log);
    const { host, port = 0, nats } = gateway;
    const address = `${host.includes(":") ? `[${host}]` : host}:${port}`;
    const stop = (): Promise<void> => gateway.stop().then(cleanUp);
    return {
      url: `amqp://${address}`,
      connectionString: `Endpoint=sb://${address};${EMULATOR_KEY};UseDevelopmentEmulator=true`,
      port,
      natsUrl: nats.join(","),
      stop,
      [Symbol.asyncDispose]: stop,
    };
  } catch (error) {
    await cleanUp();
    throw error;
  }
}

function startCleaner(dataDir: string): () => Promise<void> {
  const cleaner = spawn(process.execPath, ["-e", CLEANER, dataDir], {
    detached: true,
    windowsHide: true,
    env: { ...process.env, NODE_OPTIONS: "" },
    stdio: ["pipe", "ignore", "ignore"],
  });
  const exited = once(cleaner, "exit");
  return async () => {
    cleaner.stdin.destroy();
    await exited;
  };
}
