/**
 * A throwaway broker for an application's tests. It runs in a process of its own (test-broker-process.ts), which a test's fake
 * clock does not reach. For the same reason, this file uses no timer.
 */
import { fork } from "node:child_process";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import type { Addresses } from "./boot/addresses.ts";
import { BootError } from "./boot-error.ts";

/** Options of {@link startTestBroker}. */
export interface TestBrokerOptions {
  /** Flags of `amqp-gateway dev`, such as `["--profile", "rabbitmq"]` or `["--servicebus-config", "Config.json"]`. */
  readonly args?: readonly string[];
}

/** A running throwaway broker. `await using` stops it. */
export interface TestBroker extends Addresses, AsyncDisposable {
  readonly port: number;
  readonly managementPort?: number | undefined;
  /** Stops the broker and deletes its data. Idempotent. */
  stop(): Promise<void>;
}

/** The only message of the broker's process: its addresses, or why it did not start. */
export type StartResult = (Addresses & Pick<TestBroker, "port" | "managementPort">) | string;

/**
 * Starts an empty broker with every protocol and the management API, on free ports. It ignores the settings in the environment, so
 * that `NATS_URL` cannot point a test at real data.
 * @throws BootError
 */
export async function startTestBroker({ args = [] }: TestBrokerOptions = {}): Promise<TestBroker> {
  const extension = extname(fileURLToPath(import.meta.url));
  const options = {
    execArgv: extension === ".ts" ? ["--experimental-strip-types", "--conditions=@amqp/source"] : [],
    env: process.env,
    // Test runners kill their workers' process groups, and the broker must outlive that to clean up.
    detached: true,
    windowsHide: true,
  };
  const program = fileURLToPath(new URL(`./test-broker-process${extension}`, import.meta.url));
  const child = fork(program, args, { ...options, stdio: ["ignore", 2, 2, "ipc"] });
  const ended = new Promise<string>((resolve) => {
    child.on("error", ({ message }) => resolve(`the test broker's process cannot be started: ${message}`));
    child.once("exit", (code, signal) => resolve(`the test broker's process ended with ${signal ?? `code ${code}`}`));
  });
  const stop = async (): Promise<void> => {
    if (child.connected) child.disconnect();
    await ended;
  };
  const result = await Promise.race([new Promise<StartResult>((resolve) => child.once("message", resolve)), ended]);
  if (typeof result !== "string") return { ...result, stop, [Symbol.asyncDispose]: stop };
  await stop();
  throw new BootError(result);
}
