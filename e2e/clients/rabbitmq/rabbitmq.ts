// A real RabbitMQ on loopback, from the folder that ../install.sh fills.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "amqplib";
import { freePorts } from "../../harness/free-ports.ts";
import { own, ownOrphan, temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";

const PREFIX = fileURLToPath(new URL("./.packages/rabbitmq", import.meta.url));

export function missingRabbitMq(): string | undefined {
  return missing("RabbitMQ", ["test", "-x", join(PREFIX, "bin/rabbitmq-server")]);
}

/** Resolves to its URL. With a port, it also serves its management API there. `releaseAll` ends it. */
export async function startRabbitMq(managementPort?: number, plugins: readonly string[] = []): Promise<string> {
  return (await startRabbitMqWith("", managementPort, plugins)).url;
}

/** Adds lines to its rabbitmq.conf, and also resolves to the environment in which its rabbitmqctl reaches it. */
export async function startRabbitMqWith(
  conf: string,
  managementPort: number | undefined,
  plugins: readonly string[],
  erlangFlags?: string,
): Promise<{
  readonly url: string;
  readonly env: NodeJS.ProcessEnv;
  pid(): number;
  restart(signal: NodeJS.Signals): Promise<void>;
}> {
  const folder = temporaryFolder("rabbitmq");
  const [port] = await freePorts(1);
  writeFileSync(
    join(folder, "rabbitmq.conf"),
    `listeners.tcp.default = 127.0.0.1:${port}\ndistribution.listener.interface = 127.0.0.1\n${conf}\n` +
      (managementPort === undefined ? "" : `management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = ${managementPort}\n`),
  );
  const enabled = managementPort === undefined ? plugins : ["rabbitmq_management", ...plugins];
  const env = await prepareRabbitMq(folder, enabled, erlangFlags);
  const url = `amqp://guest:guest@127.0.0.1:${port}`;
  const pid = () => Number(readFileSync(join(folder, "pid"), "utf8"));
  const start = async () => {
    const server = spawn("rabbitmq-server", [], { env, cwd: folder, stdio: "ignore" });
    own(server);

    const connection = await until(() => {
      if (server.exitCode !== null) throw new Error(`RabbitMQ exited with ${server.exitCode}; see ${folder}`);
      return connect(url).catch(() => sleep(200, false as const));
    }, 2 * PATIENCE);
    ownOrphan(pid());
    await connection.close();
    return server;
  };
  let running = await start();
  const restart = async (signal: NodeJS.Signals) => {
    process.kill(pid(), signal);
    await once(running, "exit");
    running = await start();
  };
  return { url, env, pid, restart };
}

/** Starts an epmd, and resolves to the environment of a node that keeps its files in `folder`. */
export async function prepareRabbitMq(
  folder: string,
  plugins: readonly string[],
  erlangFlags = "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none",
): Promise<NodeJS.ProcessEnv> {
  const [distribution, epmd] = await freePorts(2);
  writeFileSync(join(folder, "plugins"), `[${plugins}].\n`);
  const env = {
    PATH: `${PREFIX}/bin:${process.env.PATH}`,
    HOME: folder,
    LANG: "C.UTF-8",
    ERL_EPMD_ADDRESS: "127.0.0.1",
    ERL_EPMD_PORT: `${epmd}`,
    RABBITMQ_NODENAME: "reference@localhost",
    RABBITMQ_DIST_PORT: `${distribution}`,
    RABBITMQ_CONFIG_FILE: join(folder, "rabbitmq.conf"),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, "plugins"),
    RABBITMQ_MNESIA_BASE: folder,
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_PID_FILE: join(folder, "pid"),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: erlangFlags,
  };
  // Otherwise RabbitMQ starts an epmd that outlives it.
  own(spawn("epmd", [], { env, stdio: "ignore" }));
  return env;
}
