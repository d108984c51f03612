// What is measured: our gateway with its embedded nats-server, in its default configuration, and RabbitMQ 4; then three
// servers of each. The reference is one that runs already (AMQP_BENCH_REFERENCE=<port>:<pid>), or is started by
// rabbitmq.sh beside this file.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Gateway, type GatewayOptions, startGateway } from "../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../e2e/harness/nats/cluster.ts";
import { familyOf } from "./processes.ts";

const SCRIPT = fileURLToPath(new URL("rabbitmq.sh", import.meta.url));
const FOLDER = fileURLToPath(new URL(".rabbitmq4", import.meta.url));
const REFERENCE_PORT = 5743;
const REFERENCE_CLUSTER = [5753, 5763, 5773] as const;

/** A broker under load, or nats-server alone. */
export interface Target {
  readonly name: "gateway" | "rabbitmq" | "bus";
  readonly port: number;
  /** Of another server of its cluster. */
  readonly otherPort?: number;
  /** Everything whose CPU counts; the broker itself first. */
  pids(): readonly number[];
  stop(): Promise<void>;
}

/** A broker that a row may restart. It keeps its data and its port. */
export interface Restartable extends Target {
  restart(): Promise<void>;
  /** Starts a second gateway on the same nats-server. RabbitMQ has no such process. */
  startPeer?(): Promise<Gateway>;
}

/** Our gateways, and the bus behind them, which rows also load directly. */
export interface Ours extends Target {
  /** How many of {@link pids} are gateways: they come first. */
  readonly gateways: number;
  readonly bus: Target;
}

/** The gateway as `npm start` runs it, but for its ports, its data folder and a quieter log. */
export async function startOurs(given: GatewayOptions = {}): Promise<Ours & Restartable & { gateway: Gateway }> {
  const options = { ...given, env: { LOG_LEVEL: "info", ...given.env } };
  const gateway = await startGateway(options);
  let running = gateway;
  return {
    name: "gateway",
    port: gateway.port,
    pids: () => familyOf(running.pid),
    stop: async () => {
      await running.stop();
      await gateway.stop();
    },
    restart: async () => {
      await running.kill("SIGTERM");
      const args = [...(options.args ?? []), `--port=${gateway.port}`];
      running = await startGateway({ ...options, args, dataDir: gateway.dataDir });
    },
    startPeer: () => startGateway({ ...options, env: { NATS_URL: running.natsUrl, ...options.env } }),
    gateways: 1,
    bus: busOf([gateway.natsUrl], () => familyOf(gateway.pid).slice(1)),
    gateway,
  };
}

/** Three nats-servers with three copies of everything, and two gateways. `settings`: of JetStream, beside its store. */
export async function startOurCluster(settings: string, more: GatewayOptions["env"] = {}): Promise<Ours> {
  const cluster = await NatsCluster.start({ jetstream: settings });
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", LOG_LEVEL: "info", ...more };
  // One after the other: the first one creates the stream.
  const gateways = [await startGateway({ env }), await startGateway({ env })] as const;
  const servers = cluster.servers.map(({ pid }) => pid);
  return {
    name: "gateway",
    port: gateways[0].port,
    otherPort: gateways[1].port,
    pids: () => [...gateways.map(({ pid }) => pid), ...servers],
    stop: async () => {
      await Promise.all(gateways.map((gateway) => gateway.stop()));
      await cluster.stop();
    },
    gateways: gateways.length,
    bus: busOf(
      cluster.servers.map(({ url }) => url),
      () => servers,
    ),
  };
}

/** Stopped with the gateways. */
function busOf([url = ""]: readonly string[], pids: Target["pids"]): Target {
  return { name: "bus", port: Number(new URL(url).port), pids, stop: async () => {} };
}

/** RabbitMQ 4, or what is missing for it. */
export function startReference(): Restartable | string {
  const running = /^(\d+):(\d+)$/.exec(process.env.AMQP_BENCH_REFERENCE ?? "");
  if (running === null) return startRabbit("start", [REFERENCE_PORT]);
  const restart = () => Promise.reject(new Error("the RabbitMQ of AMQP_BENCH_REFERENCE cannot be restarted"));
  return {
    name: "rabbitmq",
    port: Number(running[1]),
    pids: () => [Number(running[2])],
    stop: async () => {},
    restart,
  };
}

/** Three nodes of it in one cluster, or what is missing for them. */
export function startReferenceCluster(): Target | string {
  return startRabbit("cluster", REFERENCE_CLUSTER);
}

function startRabbit(how: "start" | "cluster", ports: readonly [number, ...number[]]): Restartable | string {
  if (process.getuid?.() !== 0) return "rabbitmq.sh needs root (it builds a chroot); or name a running one";
  if (!existsSync(FOLDER) && spawnSync("apt-get", ["--version"]).error !== undefined) {
    return "rabbitmq.sh needs Debian's packages; or name a running one";
  }
  const { status, stdout } = spawnSync("bash", [SCRIPT, how, FOLDER, ...ports.map(String)], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  let pids = (stdout.trim().split("\n").at(-1) ?? "").split(" ").map(Number);
  if (status !== 0 || !pids.every((pid) => pid > 0)) return "rabbitmq.sh could not start it (see above)";
  const [port, otherPort = port] = ports;
  const stop = async () => void spawnSync("bash", [SCRIPT, "stop", FOLDER], { stdio: "inherit" });
  const restart = async (): Promise<void> => {
    await stop();
    const next = startRabbit(how, ports);
    if (typeof next === "string") throw new Error(next);
    pids = [...next.pids()];
  };
  return { name: "rabbitmq", port, otherPort, pids: () => pids, stop, restart };
}
