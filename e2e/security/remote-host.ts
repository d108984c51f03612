// Another machine, as the gateway sees it: a network namespace behind a veth pair. A relay in it passes connections on
// to this machine's end of the pair, so that the tests' own clients arrive from an address that is not local.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { endProcess, own, ownStop } from "../harness/owned.ts";

/**
 * Listens on each port that it is sent. The namespace and the pair end with this process, which ends with its parent.
 */
const RELAY = `
const { connect, createServer } = require("node:net");
process.on("disconnect", () => process.exit());
process.on("message", ({ address, target, port }) => {
  const server = createServer((client) => {
    const upstream = connect(port, target);
    for (const [one, other] of [[client, upstream], [upstream, client]])
      one.setNoDelay().on("error", () => other.destroy()).pipe(other);
  });
  server.listen(0, address, () => process.send(server.address().port));
});
process.send("started");`;

/** Why there can be no such host here. `AMQP_CLIENTS_REQUIRED=1` (as in CI) makes missing tools an error. */
export function whyNoRemoteHost(): string | undefined {
  const hasTools = spawnSync("ip", ["-V"]).status === 0;
  if (!hasTools && process.env.AMQP_CLIENTS_REQUIRED === "1") throw new Error("iproute2 is not installed");
  if (hasTools && spawnSync("unshare", ["--net", "ip", "link", "add", "type", "veth"]).status === 0) return undefined;
  const reason = "a network namespace needs iproute2, and root on Linux";
  console.warn(`SKIPPED: ${reason}`);
  return reason;
}

export interface RemoteHost {
  /** Where clients connect, and where the gateway sees them come from. */
  readonly address: string;
  /** The port at that address which leads to this port of this machine. */
  relay(port: number): Promise<number>;
}

export async function startRemoteHost(): Promise<RemoteHost> {
  const child = spawn("unshare", ["--net", process.execPath, "-e", RELAY], { stdio: ["ignore", 1, 2, "ipc"] });
  own(child);
  ownStop(async () => void (await endProcess(child, "SIGKILL")));
  await once(child, "message");
  const pid = child.pid ?? 0;
  // RFC 2544 reserves 198.18.0.0/15 for tests. Each relay takes four addresses.
  const at = (host: number): string => `198.18.${(pid >> 6) & 255}.${(pid & 63) * 4 + host}`;
  const [target, address, link] = [at(1), at(2), `amqp${pid}`];
  const here = (command: string): unknown => execFileSync("ip", command.split(" "));
  const there = (command: string): unknown => execFileSync("nsenter", [`-t${pid}`, "-n", "ip", ...command.split(" ")]);
  here(`link add ${link} type veth peer name remote netns ${pid}`);
  // Routes instead of addresses: when the machine's addresses change, the Chromium of another test fails its open
  // requests.
  here(`link set ${link} addrgenmode none`);
  here(`link set ${link} up`);
  here(`route add local ${target} dev ${link}`);
  here(`route add ${address} dev ${link} src ${target}`);
  there(`address add ${address}/30 dev remote`);
  there("link set remote up");
  return {
    address,
    relay: async (port) => {
      child.send({ address, target, port });
      const [relayed] = await once(child, "message");
      return relayed as number;
    },
  };
}
