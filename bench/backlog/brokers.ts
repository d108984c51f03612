// The brokers of main.ts, which it stops and kills beside their backlogs.
import { startRabbitMqWith } from "../../e2e/clients/rabbitmq/rabbitmq.ts";
import { type GatewayOptions, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { temporaryFolder } from "../../e2e/harness/owned.ts";
import { familyOf } from "../processes.ts";

export interface Broker {
  readonly name: string;
  url(): string;
  pids(): readonly number[];
  /** `SIGKILL` ends all of its processes at once. */
  restart(signal: "SIGTERM" | "SIGKILL"): Promise<void>;
}

export async function startOurs(options: GatewayOptions): Promise<Broker> {
  const all = { ...options, dataDir: temporaryFolder("backlog") };
  let gateway = await startGateway(all);
  return {
    name: "gateway",
    url: () => gateway.url,
    pids: () => familyOf(gateway.pid),
    restart: async (signal) => {
      const others = signal === "SIGKILL" ? familyOf(gateway.pid).filter((pid) => pid !== gateway.pid) : [];
      for (const pid of others) process.kill(pid, signal);
      await gateway.kill(signal);
      gateway = await startGateway(all);
    },
  };
}

export async function startReference(): Promise<Broker> {
  const { url, pid, restart } = await startRabbitMqWith("", undefined, [], "");
  return { name: "rabbitmq", url: () => url, pids: () => [pid()], restart };
}
