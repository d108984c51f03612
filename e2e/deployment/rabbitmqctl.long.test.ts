// A setup script and a Prometheus scrape get the answers of rabbitmqctl.txt. One test checks that file against a real
// RabbitMQ.
import { spawnSync } from "node:child_process";
import { statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { missingRabbitMq, startRabbitMqWith } from "../clients/rabbitmq/rabbitmq.ts";
import { freePorts } from "../harness/free-ports.ts";
import { start } from "../harness/gateways/command.ts";
import { failToStart, startGateway } from "../harness/gateways/gateway.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { root } from "./tools.ts";

afterAll(releaseAll);

const SETUP = `
add_vhost shop --description Shop --tags a,b
add_vhost shop
add_user app first | head -n 1
add_user app again
set_user_tags app monitoring management
change_password app secret
change_password nobody secret
authenticate_user app secret
authenticate_user app first
set_permissions -p shop app '^app' '.*' '.*'
set_permissions -p nowhere app a b c
set_permissions -p shop nobody a b c
set_permissions -p shop app
set_topic_permissions -p shop app amq.topic '^a' '^b'
set_policy -p shop --priority 2 --apply-to queues short '^app' '{"max-length":9}'
set_policy -p shop broken . '{'
set_operator_policy -p shop cap '^none' '{"max-length":99}'
set_global_parameter region '{"name":"north"}'
set_vhost_limits -p shop '{"max-queues":5}'
set_user_limits app '{"max-connections":5}'
list_users
list_users --formatter json
list_vhosts name description tags | grep -v '^/'
list_permissions -p shop
list_user_permissions app --formatter=json
list_topic_permissions -p shop
list_policies -p shop
list_policies -p shop --formatter json
list_operator_policies -p shop
list_global_parameters | grep -v cluster
list_vhost_limits -p shop
list_user_limits --user app
list_queues
list_queues --formatter json`;

const IN_USE = `
list_queues -p shop
list_queues -p shop -q name,durable,messages_ready messages_unacknowledged consumers policy arguments type
list_queues -p shop name durable messages arguments --formatter json
list_queues -p shop name colour
list_queues -p nowhere
list_exchanges -p shop | grep -v 'amq.[hmr]'
list_bindings -p shop
list_consumers -p shop queue_name consumer_tag ack_required prefetch_count
list_connections user vhost protocol channels
list_connections -s pid client_properties | grep -c '^<.*>.*{"connection_name","till"}'
list_channels user consumer_count confirm
purge_queue -p shop app.orders
purge_queue -p shop missing
list_queues -p shop --no-table-headers messages_ready
close_connection -q "$(rabbitmqctl list_connections -s pid)" bye`;

const CLEANUP = `
close_all_user_connections app bye
export_definitions all.json
delete_queue -p shop app.orders --if-empty
delete_queue -p shop app.orders
delete_queue -p shop app.orders
set_parameter shovel s '{"src-uri":"amqp://","src-queue":"a","dest-uri":"amqp://","dest-queue":"b"}' -q
list_parameters | cut -f 1,2
clear_parameter shovel s
clear_global_parameter region
clear_policy -p shop short
clear_policy -p shop short
clear_permissions -p shop app
clear_permissions -p shop app
delete_user app
delete_user app
delete_vhost shop
delete_vhost shop
delete_user guest
import_definitions all.json -q >/dev/null`;

function shell(env: NodeJS.ProcessEnv): (line: string) => { status: number | null; stdout: string; stderr: string } {
  const cwd = temporaryFolder("rabbitmqctl");
  return (line) => spawnSync("sh", ["-c", `rabbitmqctl ${line}`], { env, cwd, encoding: "utf8" });
}

/** RabbitMQ lists rows in no fixed order, so lines and the items of JSON are sorted. */
function normalize(output: string): readonly string[] {
  if (!output.startsWith("[")) return output.split("\n").filter(Boolean).sort();
  return JSON.parse(output)
    .map((row: object) => JSON.stringify(row, Object.keys(row).sort()))
    .sort();
}

async function transcript(url: string, env: NodeJS.ProcessEnv, metricsPort: number): Promise<string> {
  const ctl = shell(env);
  const run = (script: string): readonly string[] =>
    script
      .trim()
      .split("\n")
      .flatMap((line) => {
        const { status, stdout } = ctl(line);
        return [`$ ${line}`, ...(status === 0 ? normalize(stdout) : [`exit code ${status}`])];
      });
  const lines = [...run(SETUP)];
  const address = `${url.replace("guest:guest", "app:secret")}/shop?heartbeat=600`;
  const connection = await connect(address, { clientProperties: { connection_name: "till" } });
  const closed = new Promise((resolve) => connection.on("error", () => undefined).on("close", resolve));
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("app.orders", { messageTtl: 3_600_000 });
  await channel.bindQueue("app.orders", "amq.direct", "paid");
  for (const body of "abc") channel.sendToQueue("app.orders", Buffer.from(body));
  await channel.waitForConfirms();
  await channel.prefetch(1);
  await new Promise((resolve) => channel.consume("app.orders", resolve, { consumerTag: "worker" }));

  const queueMetrics = async (path: string): Promise<readonly string[]> =>
    [...(await scrape(metricsPort, path))]
      .filter(([name]) => /^rabbitmq_(detailed_)?queue_(messages(_ready|_unacked)?|consumers)\b/.test(name))
      .map((sample) => sample.join(" "))
      .sort();
  await expect
    .poll(() => queueMetrics(""))
    .toEqual(expect.arrayContaining(["rabbitmq_queue_messages_unacked 1", "rabbitmq_queue_consumers 1"]));
  const detailed = [
    "",
    "?family=queue_coarse_metrics",
    "?family=queue_consumer_count&vhost=shop",
    "?family=queue_coarse_metrics&vhost=%2F",
    "?family=queue_metrics",
  ];
  for (const path of ["", "/per-object", ...detailed.map((query) => `/detailed${query}`)])
    lines.push(`GET /metrics${path}`, ...(await queueMetrics(path)));

  lines.push(...run(IN_USE));
  expect(String(await closed)).toMatch(/320.*bye/);
  await expect.poll(() => ctl("list_connections -s").stdout).toBe("");
  await expect.poll(() => ctl("list_queues -s -p shop messages_ready").stdout).toBe("1\n");
  const second = await connect(address);
  const secondClosed = new Promise((resolve) => second.on("error", () => undefined).on("close", resolve));
  await expect.poll(() => ctl("list_connections -s user").stdout).toBe("app\n");
  lines.push(...run("close_all_connections -p shop bye"));
  expect(String(await secondClosed)).toMatch(/320.*bye/);
  lines.push(...run(CLEANUP));
  await expect.poll(() => ctl("list_queues -s -p shop name policy").stdout).toBe("app.orders\tshort\n");
  return `${lines.join("\n")}\n`;
}

function controlled(): Record<"PATH" | "AMQP_CONTROL_SOCKET", string> {
  return {
    PATH: `${join(root, "deploy/docker/bin")}:${process.env.PATH}`,
    AMQP_CONTROL_SOCKET: join(temporaryFolder("control"), "socket"),
  };
}

it.skipIf(missingRabbitMq() !== undefined)("RabbitMQ gives the recorded answers", async () => {
  const [management, metrics = 0] = await freePorts(2);
  const conf = `prometheus.tcp.ip = 127.0.0.1\nprometheus.tcp.port = ${metrics}`;
  const { url, env } = await startRabbitMqWith(conf, management, ["rabbitmq_prometheus", "rabbitmq_shovel"]);
  await expect(await transcript(url, env, metrics)).toMatchFileSnapshot("rabbitmqctl.txt");
});

it("the gateway gives the same answers", async () => {
  const env = { ...controlled(), AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "none" };
  const program = ["sh", join(root, "deploy/docker/entrypoint.sh")] as const;
  const gateway = await startGateway({ program, env, args: ["--ops-port", "0"] });
  const answers = await transcript(gateway.url, env, opsPort(gateway));
  // The one difference, which the manual names: the default user has rights in a new virtual host without a grant.
  await expect(answers.replace("guest\t.*\t.*\t.*\n", "")).toMatchFileSnapshot("rabbitmqctl.txt");
  await expect
    .poll(() => gateway.lines)
    .toContainEqual(expect.objectContaining({ user: "rabbitmqctl", audit: "DELETE", object: "users/app" }));
  await gateway.stop();
});

it("refuses other commands and options by name, before it connects", () => {
  const ctl = shell(controlled());
  for (const [line, name] of [
    ["stop_app", "stop_app"],
    ["purge_queue q --if-empty", "--if-empty"],
    ["list_users --formatter erlang", "erlang"],
  ] as const)
    expect(ctl(line)).toMatchObject({ status: 64, stderr: expect.stringContaining(name) });
  expect(ctl("list_users").status).toBe(69);
  // A negative number is a value, so this command gets as far as the missing gateway.
  expect(ctl(`set_policy --priority -1 low . '{"max-length":1}'`).status).toBe(69);
});

it("runs through a symbolic link, and names the setting that a health check lacks", () => {
  const folder = temporaryFolder("bin");
  symlinkSync(join(root, "deploy/docker/bin/rabbitmqctl"), join(folder, "rabbitmqctl"));
  const ctl = shell({ PATH: `${folder}:${process.env.PATH}`, AMQP_OPS_PORT: "none" });
  expect(ctl("status")).toMatchObject({ status: 69, stderr: expect.stringContaining("set AMQP_OPS_PORT") });
});

it("has a socket that is private, belongs to one gateway with all its workers, and returns after a crash", async () => {
  const env = controlled();
  const first = await startGateway({ env });
  expect(statSync(env.AMQP_CONTROL_SOCKET).mode & 0o077).toBe(0);
  expect(JSON.stringify((await failToStart({ env })).lines)).toContain("AMQP_CONTROL_SOCKET");
  await first.crash();
  const second = await startGateway({ env, args: ["--workers", "2"] });
  const connections = [await connect(second.url), await connect(second.url)];
  expect(shell(env)("list_connections -s user").stdout).toBe("guest\nguest\n");
  for (const connection of connections) await connection.close();
  await second.stop();
});

it("the tools know what the gateway has: plugins, tags, columns and its storage limit", async () => {
  const env = { ...controlled(), NATS_URL: (await startNats()).url };
  const args = [
    "--profile=rabbitmq",
    "--user=guest:guest",
    "--servicebus",
    "--servicebus-admin-port=none",
    "--stream-max-bytes=100MB",
  ];
  const gateway = await startGateway({ env, args });
  const ctl = shell(env);
  const connection = await connect(gateway.url);
  const channel = await connection.createChannel();
  for (const queue of ["read", "unread"]) await channel.assertQueue(queue);
  await channel.consume("read", () => undefined);
  expect.soft(ctl("list_queues -s name consumer_utilisation").stdout).toBe("read\t1\nunread\t0\n");
  await connection.close();
  for (const line of ["add_user u secret", "set_user_tags u protected", "set_user_tags u administrator,monitoring"])
    ctl(line);
  expect
    .soft(JSON.parse((await start(["user", "list"], env).end).out))
    .toMatchObject([{ name: "guest" }, { tags: ["administrator,monitoring"] }]);
  const options = { env: { ...process.env, ...env, NO_COLOR: "1" }, encoding: "utf8" } as const;
  const program = `'${process.execPath}' '${join(root, "apps/gateway/bin/amqp-gateway.js")}'`;
  expect
    .soft(spawnSync("script", ["-qc", `${program} user list`, "/dev/null"], options).stdout)
    .toMatch(/^guest +administrator +\(all\) +\.\*/m);
  const plugins = ["enable", "rabbitmq_auth_mechanism_ssl", "rabbitmq_auth_backend_oauth2"];
  expect.soft(spawnSync(join(root, "deploy/docker/bin/rabbitmq-plugins"), plugins, options).status).toBe(0);
  const { out } = await start(["check"], env).end;
  expect(out).toContain("gateways");
  expect(out).not.toContain("AMQP_STREAM_MAX_BYTES");
  await gateway.stop();
});
