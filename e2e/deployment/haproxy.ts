// HAProxy before gateways, as docs/operators/deployment.md configures it. e2e/deployment/install.sh brings
// it.
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { own, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";

const folder = fileURLToPath(new URL(".packages", import.meta.url));
const program = join(folder, "haproxy");

/** Why it cannot be tried here, or undefined where it can. */
export function missingHaproxy(): string | undefined {
  return missing("HAProxy (e2e/deployment/install.sh)", ["env", `LD_LIBRARY_PATH=${folder}`, program, "-v"]);
}

/** Starts it with these lines about its servers; returns the port for clients. */
export async function startHaproxy(lines: readonly string[]): Promise<number> {
  const port = await freePort();
  const timeouts = ["connect 5s", "client 1m", "server 1m"].map((each) => `timeout ${each}`);
  const sections = ["defaults", ...timeouts, "listen amqp", "mode tcp", `bind 127.0.0.1:${port}`, ...lines];
  const file = join(temporaryFolder("haproxy"), "haproxy.cfg");
  writeFileSync(file, `${sections.join("\n")}\n`);
  own(spawn(program, ["-db", "-f", file], { env: { LD_LIBRARY_PATH: folder }, stdio: "ignore" }));
  const isOpen = (): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect(port, "127.0.0.1", () => {
        socket.destroy();
        resolve(true);
      });
      socket.once("error", () => resolve(false));
    });
  await expect.poll(isOpen).toBe(true);
  return port;
}
