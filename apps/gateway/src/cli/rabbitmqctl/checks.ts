/** The health checks of rabbitmqctl and rabbitmq-diagnostics, which are answered from the gateway's /readyz. */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { CommandError, EXIT } from "./api.ts";
import { type Command, command, type Options } from "./command.ts";

const RETRY_DELAY_MS = 250;
const DEFAULT_TIMEOUT_SECONDS = 60;
const WAITING = ["await_startup", "wait"];

export const CHECKS: readonly Command[] = [
  ...["ping", "status", "cluster_status", "node_health_check", "is_running", "check_running", "check_virtual_hosts"],
  ...["check_alarms", "check_local_alarms", "check_port_connectivity", "check_port_listener", ...WAITING],
].map((name) => command(`${name} [argument...] --pid`, "", (options, port) => check(name, options, port)));

async function check(
  name: string,
  { timeout, silent, formatter }: Options,
  port?: string,
): Promise<string | undefined> {
  const signal = AbortSignal.timeout(Number(timeout ?? DEFAULT_TIMEOUT_SECONDS) * 1000);
  for (;;) {
    try {
      const response = await fetch(`http://127.0.0.1:${process.env.AMQP_OPS_PORT}/readyz`, { signal });
      const text = await response.text();
      if (!response.ok) throw new Error(text.trim());
      if (name === "check_port_listener") {
        const socket = connect({ host: "127.0.0.1", port: Number(port), signal });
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
