// Records in rabbitmq.json who can log in to a real RabbitMQ. It needs `.ci/clients`, root on Linux, and about ten
// minutes:
//
//     node e2e/security/logins/record.ts
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { prepareRabbitMq } from "../../clients/rabbitmq/rabbitmq.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { startRemoteHost } from "../remote-host.ts";
import { type Case, chooseCases, writeSettings } from "./cases.ts";
import { type Broker, observe } from "./observe.ts";
import { IMAGE_DEFAULT, startNode } from "./rabbitmq-node.ts";

async function start(settings: Case, folder: string, node: NodeJS.ProcessEnv): Promise<Broker> {
  const [port = 0, managementPort] = await freePorts(2);
  const variables = writeSettings(settings, folder, [
    IMAGE_DEFAULT,
    `listeners.tcp.default = 0.0.0.0:${port}`,
    "distribution.listener.interface = 127.0.0.1",
    "management.tcp.ip = 127.0.0.1",
    `management.tcp.port = ${managementPort}`,
  ]);
  const stop = await startNode(folder, { ...node, ...variables });
  const remote = await startRemoteHost();
  return {
    local: `127.0.0.1:${port}`,
    remote: `${remote.address}:${await remote.relay(port)}`,
    managementUrl: `http://127.0.0.1:${managementPort}`,
    stop,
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
