/** The health checks of rabbitmqctl and rabbitmq-diagnostics, which are answered from the gateway's ops port. */
import { once } from "node:events";
import { connect, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CommandError, EXIT } from "./api.ts";
import { type Command, command, type Options } from "./command.ts";

const RETRY_DELAY_MS = 250;
const DEFAULT_TIMEOUT_SECONDS = 60;
const DEFAULT_OPS_PORT = "15692";
const WAITING = ["await_startup", "wait"];
const STORAGE_FULL = /^amqp_trouble\{kind="storage-full".*\} 1$/m;

export const CHECKS: readonly Command[] = [
  ...["ping", "status", "cluster_status", "node_health_check", "is_running", "check_running", "check_virtual_hosts"],
  ...["check_alarms", "check_local_alarms", "check_port_connectivity", "check_port_listener", ...WAITING],
].map((name) => command(`${name} [argument...] --pid`, "", (options, port) => check(name, options, port)));

/** The address at which this machine reaches a listener. */
function reachable(host: string = ""): string {
  return ["", "0.0.0.0", "::"].includes(host) ? "127.0.0.1" : host;
}

function readinessUrl(): string {
  const [host, port] = [reachable(process.env.AMQP_OPS_HOST), process.env.AMQP_OPS_PORT || DEFAULT_OPS_PORT];
  if (!(Number(port) > 0))
    throw new CommandError(
      EXIT.unavailable,
      "health checks need the gateway's ops port: set AMQP_OPS_PORT to its number",
    );
  return `http://${isIPv6(host) ? `[${host}]` : host}:${port}/readyz`;
}

async function check(
  name: string,
  { timeout, silent, formatter }: Options,
  port?: string,
): Promise<string | undefined> {
  const url = readinessUrl();
  const signal = AbortSignal.timeout(Number(timeout ?? DEFAULT_TIMEOUT_SECONDS) * 1000);
  for (;;) {
    try {
      const response = await fetch(url, { signal });
      const text = await response.text();
      if (!response.ok) throw new Error(text.trim());
      if (name === "check_alarms") {
        const metrics = await fetch(new URL("/metrics", url), { signal });
        if (STORAGE_FULL.test(await metrics.text())) throw new Error("the storage is full: run amqp-gateway status");
      }
      if (name === "check_port_listener") {
        const socket = connect({ host: reachable(process.env.AMQP_HOST), port: Number(port), signal });
        await once(socket, "connect");
        socket.destroy();
      }
      if (formatter === "json") return JSON.stringify({ result: "ok" });
      return silent ? undefined : name === "ping" ? "Ping succeeded" : "ready";
    } catch (error) {
      const { message } = ((error as Error).cause ?? error) as Error;
      if (signal.aborted || !WAITING.includes(name)) throw new CommandError(EXIT.unavailable, `not ready: ${message}`);
      await sleep(RETRY_DELAY_MS);
    }
  }
}
