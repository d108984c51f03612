// The image's entry point and health checks, as a RabbitMQ compose file uses them.

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { expect, test } from "vitest";
import { etcRabbitMq } from "../harness/containers/etc-rabbitmq.ts";
import { freePort } from "../harness/free-ports.ts";
import { failToStart, type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { opsPort } from "../harness/gateways/ops.ts";
import { temporaryFolder } from "../harness/owned.ts";

const docker = join(import.meta.dirname, "../../deploy/docker");

function start(env: Record<string, string>, conf = "", dataDir = temporaryFolder("data")): Promise<Gateway> {
  const etc = etcRabbitMq();
  writeFileSync(join(etc, "conf.d/port.conf"), "management.tcp.port = 0\nmanagement.tcp.ip = 127.0.0.1");
  writeFileSync(join(etc, "rabbitmq.conf"), conf);
  return startGateway({
    program: ["sh", join(docker, "entrypoint.sh"), "rabbitmq-server"],
    env: { AMQP_PROFILE: "rabbitmq", ETC_RABBITMQ: etc, ...env },
    args: ["--ops-port", "0"],
    dataDir,
  });
}

test("the default user and virtual host, the management port and the log line", async () => {
  const gateway = await start({
    RABBITMQ_DEFAULT_USER: "app",
    RABBITMQ_DEFAULT_PASS: "pw",
    RABBITMQ_DEFAULT_VHOST: "/shop",
  });
  const connection = await connect(`amqp://app:pw@127.0.0.1:${gateway.port}/%2Fshop`);
  await (await connection.createChannel()).assertQueue("orders");
  await connection.close();
  await expect(connect(gateway.url)).rejects.toThrow("403");
  const port = gateway.lines.find((line) => line.managementPort)?.managementPort;
  const headers = { authorization: `Basic ${btoa("app:pw")}` };
  expect((await fetch(`http://127.0.0.1:${port}/api/queues/%2Fshop/orders`, { headers })).status).toBe(200);
  expect(gateway.lines.map(({ msg }) => msg).join()).toContain("Server startup complete;");
  await gateway.stop();
});

test("definitions that an Erlang term names admit their user, and no guest", async () => {
  const folder = temporaryFolder("terms");
  const definitions = join(folder, "definitions.json");
  writeFileSync(definitions, JSON.stringify({ users: [{ name: "ada", password: "pw", tags: ["administrator"] }] }));
  writeFileSync(join(folder, "advanced.config"), `[{rabbit, [{load_definitions, "${definitions}"}]}].`);
  const gateway = await start({ RABBITMQ_ADVANCED_CONFIG_FILE: join(folder, "advanced.config") });
  expect(await new Http(managementUrl(gateway), "ada:pw").get("users")).toMatchObject([{ name: "ada" }]);
  await expect(connect(gateway.url)).rejects.toThrow("403");
  await gateway.stop();
});

test("guest gives way to a default user, and does not return without the variables", async () => {
  const first = await start({});
  await first.stop();
  for (const env of [{ RABBITMQ_DEFAULT_USER: "app", RABBITMQ_DEFAULT_PASS: "pw" }, {}]) {
    const gateway = await start(env, "", first.dataDir);
    expect(await new Http(managementUrl(gateway), "app:pw").get("users")).toMatchObject([{ name: "app" }]);
    await gateway.stop();
  }
});

test("another administrator deletes guest for good", async () => {
  const first = await start({});
  await new Http(managementUrl(first)).ask("PUT", "users/ada", { password: "pw", tags: "administrator" });
  expect((await new Http(managementUrl(first), "ada:pw").ask("DELETE", "users/guest")).status).toBe(204);
  await first.stop();
  const second = await start({}, "", first.dataDir);
  await expect(connect(second.url)).rejects.toThrow("403");
  await second.stop();
});

test("load_definitions brings the topology and the only users", async () => {
  const gateway = await start({}, `load_definitions = ${join(docker, "../../examples/definitions.json")}`);
  const connection = await connect(`amqp://reader:change-me-too@127.0.0.1:${gateway.port}`);
  expect(await (await connection.createChannel()).get("invoices")).toBe(false);
  await connection.close();
  await expect(connect(gateway.url)).rejects.toThrow("403");
  await gateway.stop();
});

test("a restricted default user with a password from a file is what the file says", async () => {
  const secret = join(temporaryFolder("secrets"), "pass");
  writeFileSync(secret, "hunter2\n");
  const conf = ["default_user = app", `default_pass = $(<${secret})`, "default_user_tags.administrator = false"];
  const gateway = await start({}, [...conf, "default_permissions.configure = ^jobs$"].join("\n"));
  const connection = await connect(`amqp://app:hunter2@127.0.0.1:${gateway.port}`);
  const channel = (await connection.createChannel()).on("error", () => undefined);
  await channel.assertQueue("jobs");
  await expect(channel.assertQueue("other")).rejects.toThrow("403");
  await connection.close();
  await expect(connect(gateway.url)).rejects.toThrow("403");
  const port = gateway.lines.find((line) => line.managementPort)?.managementPort;
  const headers = { authorization: `Basic ${btoa("app:hunter2")}` };
  expect((await fetch(`http://127.0.0.1:${port}/api/users`, { headers })).status).toBe(401);
  await gateway.stop();
});

test.each([
  ["rabbitmq.conf", "auth_backends.1 = oauth2", "is incomplete"],
  ["rabbitmq.conf", "auth_backends.1 = ldap", "restricts access"],
  ["advanced.config", "[{rabbit, [{auth_backends, [rabbit_auth_backend_ldap]}]}].", "restricts access"],
  ["rabbitmq.config", "[{rabbit, [{proxy_protocol, true}]}].", "restricts access"],
])("%s with %s stops the start", async (name, text, cause) => {
  const etc = temporaryFolder("etc-rabbitmq");
  writeFileSync(join(etc, name), text);
  const env = { AMQP_PROFILE: "rabbitmq", ETC_RABBITMQ: etc };
  const { code, lines } = await failToStart({ program: ["sh", join(docker, "entrypoint.sh")], env });
  expect(code).not.toBe(0);
  expect(lines.map(({ msg }) => msg).join()).toContain(cause);
});

test("guest logs in by default, and the health checks follow readiness", async () => {
  const gateway = await start({});
  await (await connect(gateway.url)).close();
  const env = { PATH: `${docker}/bin:${process.env.PATH}`, AMQP_OPS_PORT: `${opsPort(gateway)}` };
  const status = (command: string): number | null => spawnSync("sh", ["-c", command], { env }).status;
  for (const command of [
    "rabbitmq-diagnostics -q ping",
    "rabbitmqctl await_startup",
    `rabbitmq-diagnostics check_port_listener ${gateway.port}`,
  ])
    await expect.poll(() => status(command)).toBe(0);
  expect(status("rabbitmqctl stop_app")).toBe(64);
  expect(status("rabbitmqctl join_cluster --ram rabbit@one")).toBe(64);
  expect(status("rabbitmqctl join_cluster rabbit@one 2>&1 | grep NATS_URL")).toBe(0);
  expect(status("amqp-gateway --version")).toBe(0);
  const nats = Number(gateway.lines.find(({ msg }) => msg.startsWith("embedded nats-server runs"))?.pid);
  process.kill(nats, "SIGSTOP");
  await expect.poll(() => status("rabbitmqctl status")).toBe(69);
  await gateway.crash();
});

test("a script starts the gateway detached, prepares it, and stops it", async () => {
  const folder = temporaryFolder("detached");
  const env = {
    ...{ ...process.env, PATH: `${docker}/bin:${process.env.PATH}`, TMPDIR: folder, ETC_RABBITMQ: folder },
    ...{ AMQP_OPS_PORT: `${await freePort()}`, AMQP_CONTROL_SOCKET: join(folder, "control") },
  };
  const script = `
    for stop in stop shutdown; do
      rabbitmq-server -detached --port 0 --nats-port 0 --management-port 0 --data-dir "$TMPDIR/data"
      rabbitmqctl await_startup && rabbitmqctl -q enable_feature_flag all && echo enabled
      rabbitmqctl -q $stop && echo stopped
    done
    rabbitmq-plugins list -e shovel
    cat "$TMPDIR"/amqp-gateway-log.* | grep -c '"msg":"stopped"'`;
  const { stdout, stderr } = spawnSync("sh", ["-c", script], { env, encoding: "utf8" });
  expect(stdout, stderr).toBe(`${"ready\nenabled\nstopped\n".repeat(2)}[E*] rabbitmq_shovel\n2\n`);
});
