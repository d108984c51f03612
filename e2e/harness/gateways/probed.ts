// A gateway with probe.mjs preloaded, and the questions that the probe answers.

import { until } from "../patience.ts";
import { BIN, type Gateway, type GatewayOptions, type LogLine, startGateway } from "./gateway.ts";

const PROBE = new URL("./probe.mjs", import.meta.url).href;

export function startProbed(options: Omit<GatewayOptions, "program"> = {}): Promise<Gateway> {
  return startGateway({ ...options, program: [process.execPath, "--expose-gc", "--import", PROBE, BIN] });
}

/** Sends a signal, and resolves to the next log line with the message `answer`. */
export async function signal(gateway: Gateway, name: NodeJS.Signals, answer: string): Promise<LogLine> {
  const seen = gateway.lines.length;
  process.kill(gateway.pid, name);
  return await until(() => gateway.lines.slice(seen).find(({ msg }) => msg === answer) ?? false);
}

/**
 * Heap and buffers after a full collection. The resident set also has garbage, of which V8 keeps up to 300 MiB under
 * load.
 */
export async function retainedBytes(gateway: Gateway): Promise<number> {
  const { heapUsed, external } = await signal(gateway, "SIGUSR2", "live heap");
  return Number(heapUsed) + Number(external);
}
