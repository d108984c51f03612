// Records in histories.json the remote logins of a real RabbitMQ after each step of 30 histories. It needs
// `.ci/clients`, root on Linux, and about twenty minutes:
//
//     node e2e/security/logins/record-histories.ts
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { prepareRabbitMq } from "../../clients/rabbitmq/rabbitmq.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { startRemoteHost } from "../remote-host.ts";
import { definitionsOf, drawHistories, type Edit, follow, mount, type Server, type Start } from "./histories.ts";
import { IMAGE_DEFAULT, startNode } from "./rabbitmq-node.ts";

const HISTORIES = 30;

async function control(env: NodeJS.ProcessEnv, ...args: string[]): Promise<string> {
  return (await promisify(execFile)("rabbitmqctl", args, { env })).stdout.trim();
}

function commandsOf({ edit, name }: Edit, folder: string): readonly string[][] {
  const definitions = join(folder, "imported.json");
  writeFileSync(definitions, JSON.stringify(definitionsOf(name)));
  const grant = (vhost: string, pattern: string) => ["set_permissions", "-p", vhost, name, pattern, pattern, pattern];
  return {
    untag: [["set_user_tags", name]],
    "clear /": [["clear_permissions", "-p", "/", name]],
    "restrict /": [grant("/", "^$")],
    "grant shop": [grant("shop", ".*")],
    "change password": [["change_password", name, "edited"]],
    delete: [["delete_user", name]],
    add: [["add_user", name, "edited"], grant("/", ".*")],
    import: [["import_definitions", definitions]],
  }[edit];
}

async function start(step: Start, folder: string, node: NodeJS.ProcessEnv): Promise<Server> {
  const [port = 0, managementPort = 0] = await freePorts(2);
  const [etc, advanced] = [join(folder, "etc"), join(folder, "advanced.config")];
  const variables = mount(step, etc, `${IMAGE_DEFAULT}\n`);
  writeFileSync(
    advanced,
    `[{rabbit, [{tcp_listeners, [{"0.0.0.0", ${port}}]}]}, {kernel, [{inet_dist_use_interface, {127,0,0,1}}]},
      {rabbitmq_management, [{tcp_config, [{ip, "0.0.0.0"}, {port, ${managementPort}}]}]}].\n`,
  );
  const stop = await startNode(folder, {
    ...node,
    RABBITMQ_CONFIG_FILE: join(etc, "rabbitmq"),
    RABBITMQ_CONFIG_FILES: join(etc, "conf.d"),
    RABBITMQ_ADVANCED_CONFIG_FILE: advanced,
    ...variables,
  });
  const remote = await startRemoteHost();
  return {
    remote: `${remote.address}:${await remote.relay(port)}`,
    managementUrl: `http://${remote.address}:${await remote.relay(managementPort)}`,
    addVhost: async (name) => void (await control(node, "add_vhost", name)),
    apply: async (edit) => {
      try {
        for (const command of commandsOf(edit, folder)) await control(node, ...command);
      } catch (error) {
        if (!/not exist|no_such_user|already.exists/i.test(String(error))) throw error;
      }
      // The command returns before the import has ended.
      if (edit.edit === "import") await sleep(2000);
    },
    stop,
  };
}

let draws = 0;
const random = (): number => createHash("sha256").update(`${draws++}`).digest().readUInt32BE() / 2 ** 32;
const histories: object[] = [];
let version: string | undefined;
for (const steps of drawHistories(HISTORIES, random)) {
  const folder = temporaryFolder("rabbitmq");
  const env = await prepareRabbitMq(folder, ["rabbitmq_management"]);
  version ??= await control(env, "version");
  const access = await follow(steps, (step) => start(step, folder, env));
  await releaseAll();
  histories.push({ steps, access });
  console.log(JSON.stringify({ steps, access }));
  writeFileSync(join(import.meta.dirname, "histories.json"), `${JSON.stringify({ version, histories })}\n`);
}
