// A key of rabbitmq.conf that protects messages or the broker is applied, stops the start, or raises a health warning.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { BIN } from "../harness/gateways/gateway.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { needs } from "../harness/platform.ts";
import { httpOf, inImage, troublesOf } from "./logins/image.ts";

const CLUSTER = `cluster_formation.peer_discovery_backend = classic_config
  cluster_formation.classic_config.nodes.1 = rabbit@one
  cluster_formation.classic_config.nodes.2 = rabbit@two`;

it("the keys of a cluster stop a first start unless this is the only node, and warn on existing data", async () => {
  const dataDir = temporaryFolder("data");
  // A container is restarted, so the refusal must leave no data.
  for (const _ of [1, 2])
    expect(await refusalToBoot(inImage(CLUSTER, { dataDir }))).toMatch(/nodes\.1 in .*NATS_URL.*AMQP_SINGLE_NODE=1/);
  const single = await bootGateway(inImage(CLUSTER, { dataDir, env: { AMQP_SINGLE_NODE: "1" } }));
  expect(await troublesOf(httpOf(single), "separate-broker")).toEqual([]);
  await single.stop();
  const later = await bootGateway(inImage(CLUSTER, { dataDir }));
  expect(await troublesOf(httpOf(later), "separate-broker")).toEqual([expect.stringContaining("nodes.1")]);
});

it("the command config refuses the keys of a cluster as a first start would", () => {
  const args = [BIN, "config", "--data-dir", temporaryFolder("data")];
  const { status, stderr } = spawnSync(process.execPath, args, { env: { ...inImage(CLUSTER).env }, encoding: "utf8" });
  expect([status, stderr]).toEqual([1, expect.stringContaining("AMQP_SINGLE_NODE=1")]);
});

it("a failed join_cluster raises the same warning, because a start script may go on", async () => {
  needs("a POSIX shell");
  const env = { AMQP_CONTROL_SOCKET: join(temporaryFolder("control"), "socket") };
  const http = httpOf(await bootGateway(inImage("", { env })));
  expect(await troublesOf(http, "separate-broker")).toEqual([]);
  const program = join(BIN, "../../dist/rabbitmqctl.js");
  expect(spawnSync(process.execPath, [program, "join_cluster", "rabbit@one"], { env }).status).toBe(64);
  await expect.poll(() => troublesOf(http, "separate-broker")).toEqual([expect.stringContaining("join_cluster")]);
});

it("ignored keys that refuse clients raise a warning, and the default backend needs no line", async () => {
  const gateway = await bootGateway(
    inImage(`default_users.app.password = secret
      quorum_queue.property_equivalence.relaxed_checks_on_redeclaration = true
      auth_backends.1 = rabbit_auth_backend_internal`),
  );
  expect(await troublesOf(httpOf(gateway), "setting-ignored")).toEqual([
    expect.stringContaining("default_users.app.password"),
    expect.stringContaining("relaxed_checks_on_redeclaration"),
  ]);
  expect(JSON.stringify(gateway.lines)).not.toMatch(/auth_backends|secret/);
});

it("the page and the API send management.hsts.policy, also with a refusal", async () => {
  const policy = "max-age=31536000; includeSubDomains";
  const { url } = httpOf(await bootGateway(inImage(`management.hsts.policy = ${policy}`)));
  for (const path of ["/", "/api/auth", "/api/overview", "/absent"])
    expect((await fetch(url + path)).headers.get("strict-transport-security"), path).toBe(policy);
});

it("a virtual host starts with the first default limits that match, and keeps an operator's change", async () => {
  const conf = `default_limits.vhosts.2.pattern = ^(/|shop)
    default_limits.vhosts.2.max_queues = 5
    default_limits.vhosts.1.pattern = ^/$
    default_limits.vhosts.1.max_connections = 1`;
  const dataDir = temporaryFolder("data");
  const first = await bootGateway(inImage(conf, { dataDir }));
  const connection = await connect(first.url);
  await expect(connect(first.url)).rejects.toThrow();
  await connection.close();
  const http = httpOf(first);
  for (const name of ["shop1", "shop2", "other"]) await http.ask("PUT", `vhosts/${name}`, {});
  await http.ask("DELETE", "vhosts/shop2");
  await http.ask("POST", "definitions", { vhosts: [{ name: "shop2" }, { name: "shop3" }] });
  await http.ask("DELETE", "vhost-limits/%2F/max-connections");
  const expected = ["shop1", "shop2", "shop3"].map((vhost) => ({ vhost, value: { "max-queues": 5 } }));
  expect(await http.get("vhost-limits")).toEqual(expected);
  await first.stop();
  for (const later of [conf, ""]) {
    const gateway = await bootGateway(inImage(later, { dataDir }));
    if (later === "") await httpOf(gateway).ask("PUT", "vhosts/shop4", {});
    expect(await httpOf(gateway).get("vhost-limits")).toEqual(expected);
    await gateway.stop();
  }
});

it("a protective key that is not applied raises a health warning, and a harmless one does not", async () => {
  const keys = ["consumer_max_per_channel", "default_policies.operator.a.max_length", "vhost_max"];
  const gateway = await bootGateway(inImage([...keys, "num_acceptors.tcp"].map((key) => `${key} = 5`).join("\n")));
  expect(await troublesOf(httpOf(gateway), "setting-ignored")).toEqual(keys.map((key) => expect.stringContaining(key)));
});
