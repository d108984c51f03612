// NATS returns without its store under a running gateway, as a container without a volume does.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { freePort } from "../harness/free-ports.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { type NatsServer, startNats } from "../harness/nats/server.ts";
import { PATIENCE } from "../harness/patience.ts";
import { definitionsFile, httpOf } from "../security/logins/image.ts";

const ADA = { user: "ada", password: "pw" };
const DEFINITIONS = {
  users: [{ name: "ada", password: "pw", tags: ["administrator"] }],
  permissions: [{ user: "ada", vhost: "/", configure: ".*", write: ".*", read: ".*" }],
  queues: [{ name: "jobs", vhost: "/", durable: true }],
};

/** Ports that no other test takes while the gateway reopens. */
const keptPorts = async () => [`--port=${await freePort()}`, `--management-port=${await freePort()}`];

async function untilLogged({ lines }: Pick<Gateway, "lines">, text: string, count: number): Promise<void> {
  await vi.waitFor(() => expect(lines.filter(({ msg }) => msg === text)).toHaveLength(count), PATIENCE);
}

async function emptyStore(nats: NatsServer): Promise<void> {
  await nats.kill("SIGTERM");
  rmSync(join(nats.storeDir, "jetstream"), { recursive: true });
  await nats.restart();
}

async function replaceFirstWorker(gateway: Gateway): Promise<void> {
  process.kill(Number(gateway.lines.find(({ msg }) => msg === "worker 1 serves")?.pid), "SIGKILL");
  await untilLogged(gateway, "worker 1 serves again", 1);
}

it("the definitions are imported again, also by a replaced worker, but only into an empty store", async () => {
  const nats = await startNats();
  const args = ["--auth=users", "--workers=2", ...(await keptPorts()), `--definitions=${definitionsFile(DEFINITIONS)}`];
  const gateway = await startGateway({ env: { NATS_URL: nats.url }, args });
  onTestFinished(async () => void (await gateway.stop()));
  const http = httpOf(gateway, "ada:pw");
  expect((await http.ask("DELETE", "queues/%2F/jobs")).status).toBe(204);
  await replaceFirstWorker(gateway);
  expect((await http.ask("GET", "queues/%2F/jobs")).status).toBe(404);
  await emptyStore(nats);
  await untilLogged(gateway, "the broker serves again", 2);
  await (await channelOf(await login(gateway.port, ADA))).checkQueue("jobs");
});

it("logins that stored users have made necessary stay required, also in a replaced worker", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_LOGIN_DELAY: "0" };
  const users = [{ name: "ada", password: "pw", tags: [] }];
  await (await bootGateway({ env, args: ["--auth=users", `--definitions=${definitionsFile({ users })}`] })).stop();
  const gateway = await startGateway({ env, args: ["--workers=2", ...(await keptPorts())] });
  onTestFinished(async () => void (await gateway.stop()));
  await emptyStore(nats);
  await untilLogged(gateway, "the broker serves again", 2);
  await expect(login(gateway.port, { user: "any", password: "any" })).rejects.toThrow("403");
  expect(JSON.stringify(gateway.lines)).toContain("no user exists");
  await replaceFirstWorker(gateway);
  expect((await httpOf(gateway, "any:any").ask("GET", "whoami")).status).toBe(401);
});

it("a NATS account gets its part of the definitions again", async () => {
  const { env, server } = await DocumentedNats.start();
  const queues = ["ACME", "UMBRELLA"].map((vhost) => ({ name: `jobs-${vhost}`, vhost, durable: true }));
  const gateway = await bootGateway({ env, args: [`--definitions=${definitionsFile({ queues })}`] });
  onTestFinished(async () => void (await gateway.stop()));
  await emptyStore(server);
  await untilLogged(gateway, "the account ACME is served", 2);
  const channel = await channelOf(await login(gateway.port, app));
  await channel.checkQueue("jobs-ACME");
  await expect(channel.checkQueue("jobs-UMBRELLA")).rejects.toThrow("404");
});
