// RabbitMQ's own command line for its HTTP API, unchanged, as Debian packages it: rabbitmqadmin.sh brings it.
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { managementUrl } from "../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";

const TOOL = fileURLToPath(new URL(".tools/rabbitmqadmin", import.meta.url));
const reason = missing("rabbitmqadmin", ["python3", TOOL, "--version"]);
const run = promisify(execFile);

describe.skipIf(reason !== undefined)("rabbitmqadmin", () => {
  let port: string;
  beforeAll(async () => {
    port = new URL(managementUrl(await bootGateway({ args: ["--management-port", "0"] }))).port;
  });
  afterAll(releaseAll);

  /** What it prints; rejects with its error. */
  async function admin(...args: readonly string[]): Promise<string> {
    return (await run("python3", [TOOL, `--port=${port}`, ...args])).stdout;
  }
  const queues = async (): Promise<unknown> => JSON.parse(await admin("--format=raw_json", "list", "queues", "name"));

  it("declares, binds, publishes, gets, purges and deletes", async () => {
    await Promise.all([
      admin("declare", "exchange", "name=orders", "type=topic"),
      admin("declare", "queue", "name=invoices", "durable=true", 'arguments={"x-message-ttl": 60000}'),
    ]);
    await admin("declare", "binding", "source=orders", "destination=invoices", "routing_key=*.paid");
    const message = ["exchange=orders", 'properties={"content_type": "text/plain", "delivery_mode": 2}'];
    const published = await Promise.all([
      admin("publish", ...message, "routing_key=eu.paid", "payload=one"),
      admin("publish", ...message, "routing_key=eu.open", "payload=two"),
    ]);
    expect(published).toEqual(["Message published\n", "Message published but NOT routed\n"]);
    expect(await admin("get", "queue=invoices", "count=5")).toMatch(/eu\.paid +\| +orders +\| +0 +\| +one/);
    expect(await admin("list", "queues", "vhost", "name", "messages")).toMatch(/\| +\/ +\| +invoices +\| +1 +\|/);
    await admin("purge", "queue", "name=invoices");
    expect(await admin("get", "queue=invoices")).toContain("No items");
    const binding = ["source=orders", "destination_type=queue", "destination=invoices", "properties_key=*.paid"];
    await admin("delete", "binding", ...binding);
    await Promise.all([admin("delete", "queue", "name=invoices"), admin("delete", "exchange", "name=orders")]);
    expect(await queues()).toEqual([]);
    await expect(admin("delete", "queue", "name=invoices")).rejects.toThrow("Not found");
  });

  it("shows everything that it lists, and says where users are made", async () => {
    const all = [
      "exchanges",
      "bindings",
      "connections",
      "channels",
      "consumers",
      "nodes",
      "vhosts",
      "users",
      "policies",
    ];
    const shown = await Promise.all([admin("show", "overview"), ...all.map((what) => admin("list", what))]);
    expect(shown[0]).toContain("rabbitmq_version");
    expect(shown[1]).toContain("amq.topic");
    await expect(admin("declare", "user", "name=ada", "password=x", "tags=")).rejects.toThrow("AMQP_AUTH");
  });

  it("exports definitions, and imports all of them or none", async () => {
    await admin("declare", "queue", "name=kept", 'arguments={"x-message-ttl": 60000}');
    await admin("declare", "binding", "source=amq.topic", "destination=kept", "routing_key=*.paid");
    const file = join(temporaryFolder("amqp-definitions"), "definitions.json");
    await admin("export", file);
    expect(JSON.parse(readFileSync(file, "utf8"))).toMatchObject({
      queues: [{ vhost: "/", name: "kept", arguments: { "x-message-ttl": 60_000 } }],
      bindings: [{ source: "amq.topic", destination: "kept", routing_key: "*.paid" }],
    });
    await admin("delete", "queue", "name=kept");
    await admin("import", file);
    expect(await queues()).toEqual([{ name: "kept" }]);
    const definitions = { queues: [{ name: "fine" }, { name: "short", arguments: { "x-max-length": 1 } }] };
    writeFileSync(file, JSON.stringify(definitions));
    await expect(admin("import", file)).rejects.toThrow("x-max-length");
    expect(await queues()).toEqual([{ name: "kept" }]);
  });
});
