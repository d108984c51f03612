// Records in rabbitmq.json who can log in to a real RabbitMQ. It needs `.ci/clients`, root on Linux, and about ten minutes:
//
//     node e2e/security/logins/record.ts
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { prepareRabbitMq } from "../../clients/rabbitmq/rabbitmq.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { disownOrphan, own, ownOrphan, releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { startRemoteHost } from "../remote-host.ts";
import { type Case, chooseCases, writeSettings } from "./cases.ts";
import { type Broker, observe } from "./observe.ts";

/** The line that RabbitMQ's image adds. */
const IMAGE_DEFAULT = "loopback_users.guest = false";

async function start(settings: Case, folder: string, node: NodeJS.ProcessEnv): Promise<Broker> {
  const [port = 0, managementPort] = await freePorts(2);
  const variables = writeSettings(settings, folder, [
    IMAGE_DEFAULT,
    `listeners.tcp.default = 0.0.0.0:${port}`,
    "distribution.listener.interface = 127.0.0.1",
    "management.tcp.ip = 127.0.0.1",
    `management.tcp.port = ${managementPort}`,
  ]);
  const server = spawn("rabbitmq-server", [], { env: { ...node, ...variables, RABBITMQ_LOGS: "-" }, cwd: folder });
  own(server);
  await new Promise<void>((resolve, reject) => {
    let output = "";
    server.once("exit", () => reject(new Error(`RabbitMQ exited: ${output}`)));
    for (const stream of [server.stdout, server.stderr])
      stream.on("data", (chunk) => {
        output += chunk;
        if (output.includes("Server startup complete")) resolve();
      });
  });
  const pid = Number(readFileSync(join(folder, "pid"), "utf8"));
  ownOrphan(pid);
  const remote = await startRemoteHost();
  return {
    local: `127.0.0.1:${port}`,
    remote: `${remote.address}:${await remote.relay(port)}`,
    managementUrl: `http://127.0.0.1:${managementPort}`,
    stop: async () => {
      process.kill(pid, "SIGTERM");
      await once(server, "exit");
      disownOrphan(pid);
    },
  };
}

const cases: object[] = [];
let version: string | undefined;
for (const settings of chooseCases()) {
  const folder = temporaryFolder("rabbitmq");
  const env = await prepareRabbitMq(folder, ["rabbitmq_management"]);
  version ??= execFileSync("rabbitmqctl", ["version"], { env, encoding: "utf8" }).trim();
  const admitted = await observe(settings, (each) => start(each, folder, env));
  await releaseAll();
  cases.push({ settings, admitted });
  console.log(Object.values(settings).join(" | "), JSON.stringify(admitted));
}
writeFileSync(join(import.meta.dirname, "rabbitmq.json"), `${JSON.stringify({ version, cases }, undefined, 2)}\n`);
