// Starts and stops the real RabbitMQ whose logins are recorded.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { disownOrphan, own, ownOrphan } from "../../harness/owned.ts";

/** The line that RabbitMQ's image has in conf.d/10-defaults.conf. */
export const IMAGE_DEFAULT = "loopback_users.guest = false";

/** Resolves to a function that stops the node. */
export async function startNode(folder: string, env: NodeJS.ProcessEnv): Promise<() => Promise<void>> {
  const server = spawn("rabbitmq-server", [], { env: { ...env, RABBITMQ_LOGS: "-" }, cwd: folder });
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
  return async () => {
    process.kill(pid, "SIGTERM");
    await once(server, "exit");
    disownOrphan(pid);
  };
}
