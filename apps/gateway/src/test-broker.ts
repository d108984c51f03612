/**
 * A throwaway broker for an application's tests. It runs in a process of its own (test-broker-process.ts), which a
 * test's fake clock does not reach. For the same reason, this file uses no timer.
 */
import { fork } from "node:child_process";
import { request } from "node:http";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import { BootError } from "@amqp/util";
import type { TestAddresses } from "./boot/throwaway/throwaway.ts";
import type { TestBrokerOptions } from "./test-broker-options.ts";

/** A running throwaway broker. `await using` stops it. */
export interface TestBroker extends TestAddresses, AsyncDisposable {
  /**
   * Closes all connections, deletes all data, and creates the definitions, users and entities of the options again. The
   * addresses stay the same.
   * @throws BootError
   */
  reset(): Promise<void>;
  /**
   * Restores the Service Bus entities of Config.json, and deletes all other entities and all their messages.
   * @param namespace the `SharedAccessKeyName` of a namespace other than the default one
   */
  resetNamespace(namespace?: string): Promise<void>;
  /** Stops the broker and deletes its data. Idempotent. */
  stop(): Promise<void>;
}

/** The answer of the broker's process to the options: its addresses, or why it did not start. */
export type StartResult = TestAddresses | string;

/**
 * Starts an empty broker with every protocol and the management API, on free ports. It ignores the settings in the
 * environment, so that `NATS_URL` cannot point a test at real data.
 * @throws BootError
 */
export async function startTestBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  const encoded = JSON.stringify(options);
  const extension = extname(fileURLToPath(import.meta.url));
  const forking = {
    execArgv: extension === ".ts" ? ["--conditions=@amqp/source"] : [],
    env: process.env,
    // Test runners kill their workers' process groups, and the broker must outlive that to clean up.
    detached: true,
    windowsHide: true,
  };
  const program = fileURLToPath(new URL(`./test-broker-process${extension}`, import.meta.url));
  const child = fork(program, { ...forking, stdio: ["ignore", 2, 2, "ipc"] });
  const ended = new Promise<string>((resolve) => {
    child.on("error", ({ message }) => resolve(`the test broker's process cannot be started: ${message}`));
    child.once("exit", (code, signal) => resolve(`the test broker's process ended with ${signal ?? `code ${code}`}`));
  });
  const stop = async (): Promise<void> => {
    if (child.connected) child.disconnect();
    await ended;
  };
  const start = (): Promise<StartResult> => {
    // The callback takes the error if the process is gone.
    child.send(encoded, () => undefined);
    return Promise.race([new Promise<StartResult>((resolve) => child.once("message", resolve)), ended]);
  };
  let latest = start();
  const reset = async (): Promise<void> => {
    latest = latest.then(start);
    const answer = await latest;
    if (typeof answer === "string") throw new BootError(answer);
  };
  const result = await latest;
  if (typeof result === "string") {
    await stop();
    throw new BootError(result);
  }
  return {
    ...result,
    reset,
    resetNamespace: (namespace) => resetNamespace(result.url, namespace),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

/** `fetch` would start timers. */
function resetNamespace(amqpUrl: string, namespace: string | undefined): Promise<void> {
  const query = namespace === undefined ? "" : `?namespace=${encodeURIComponent(namespace)}`;
  return new Promise((resolve, reject) => {
    request(`${amqpUrl.replace("amqp", "http")}/$reset${query}`, { method: "POST", agent: false }, (response) => {
      response.toArray().then((body) => {
        if (response.statusCode === 200) resolve();
        else reject(new Error(`the reset failed with status ${response.statusCode}: ${body.join("")}`));
      }, reject);
    })
      .on("error", reject)
      .end();
  });
}
