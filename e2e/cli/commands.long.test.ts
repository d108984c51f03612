// The commands beside a running gateway, with NATS_URL alone, as an operator has them.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import amqp from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Ran, runCommand, start } from "../harness/gateways/command.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

/** What `rabbitmqctl export_definitions` wrote, without the hashes of passwords. */
const exported = (name: string): string =>
  fileURLToPath(new URL(`../../apps/gateway/test/definitions/rabbitmq-${name}.json`, import.meta.url));

let gateway: Gateway;

beforeAll(async () => {
  gateway = await startGateway({ env: { AMQP_NAMES: "escaped", AMQP_VHOSTS: "empty" } });
});
afterAll(releaseAll);

const run = (...args: string[]): Promise<Ran> => runCommand(args, { NATS_URL: gateway.natsUrl });

/** Fails with what it said. */
async function done(...args: string[]): Promise<string> {
  const { code, out, err } = await run(...args);
  expect({ code, err }).toEqual({ code: 0, err: "" });
  return out;
}

describe("definitions of RabbitMQ", () => {
  it("are refused as a whole, with every problem, and nothing is changed", async () => {
    const { code, err } = await run("definitions", "import", exported("unsupported"));
    expect(code).toBe(1);
    expect(err).toContain("nothing was imported, because of 8 problems:");
    for (const problem of [
      "exchange by-header: exchange type 'headers'",
      "queue payments: policy limits: argument 'x-max-length' is not implemented",
      "vhost billing: its limits need AMQP_PROFILE=rabbitmq",
      "queue urgent: argument 'x-max-priority'",
      "queue events: argument 'x-queue-type=stream'",
      "binding orders → audit, key #: exchange-to-exchange",
      "binding orders → urgent, key #.failed: ",
      "binding by-header → urgent: exchange type 'headers'",
    ])
      expect(err).toContain(problem);
    expect(await done("topology")).not.toContain("invoices");
  });

  it("are imported with their policies, and clients declare as before", async () => {
    expect(await done("definitions", "import", exported("3.13"), "--dry-run")).toContain("Would create 17;");
    expect(await done("definitions", "import", exported("3.13"))).toContain("Created 17;");
    // A later version writes the type of every queue, and exchanges of its own.
    const later = await done("definitions", "import", exported("4.2"));
    expect(later).toContain("Created 0; 17 already existed.");
    expect(later).toContain("left out: RabbitMQ's internal exchanges (1)");
    const topology = JSON.parse(await done("topology", "--json"));
    const invoices = topology.queues.find(({ name }: { readonly name: string }) => name === "invoices.eu");
    expect(invoices).toMatchObject({
      arguments: {},
      effective_policy_definition: { "x-message-ttl": 60_000, "x-dead-letter-exchange": "orders.dead" },
    });
    const connection = await amqp.connect(gateway.url);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue("invoices.eu");
    await channel.assertQueue("invoices.us", { messageTtl: 30_000 });
    // The policy holds: what is rejected goes where it says.
    channel.publish("orders", "eu.1.paid", Buffer.from("rejected"));
    await channel.waitForConfirms();
    const message = await channel.get("invoices.eu");
    if (message === false) throw new Error("no message");
    channel.reject(message, false);
    await until(async () => (await channel.checkQueue("orders.dead")).messageCount === 1);
    await connection.close();
    // What was exported here can be imported here: it is there already.
    const file = `${temporaryFolder("definitions")}/definitions.json`;
    await done("definitions", "export", file);
    expect(await done("definitions", "import", file)).toContain("Created 0; 17 already existed.");
    const changed = JSON.parse(readFileSync(file, "utf8"));
    changed.policies = [];
    writeFileSync(file, JSON.stringify(changed));
    const { code, err } = await run("definitions", "import", file);
    expect(code).toBe(1);
    expect(err).toContain("queue invoices.eu: inequivalent arg 'policy'");
  });

  it("are imported without the queues that RabbitMQ named", async () => {
    const file = `${temporaryFolder("definitions")}/definitions.json`;
    const queues = ["amq.gen-Uvk3M9zelWpP-7cKjg_wsw", "reports"].map((name) => ({ vhost: "/", name, durable: true }));
    const bindings = queues.map(({ name }) => ({ vhost: "/", source: "amq.topic", destination: name }));
    writeFileSync(file, JSON.stringify({ queues, bindings }));
    const said = await done("definitions", "import", file);
    expect(said).toContain("left out: server-named queues, which clients declare again (1)");
    expect(said).toContain("Created 2;");
  });
});

describe("messages", () => {
  it("are published, looked at, watched and taken; a queue is purged and deleted", async () => {
    const connection = await amqp.connect(gateway.url);
    const channel = await connection.createChannel();
    await channel.assertExchange("work", "topic");
    await channel.assertQueue("jobs");
    await channel.bindQueue("jobs", "work", "*.new");
    await connection.close();
    const env = { NATS_URL: gateway.natsUrl };
    const trace = start(["trace", "work", "*.new", "--count", "1", "--json"], env);
    await until(() => trace.said().includes("watching"));
    const first = start(["publish", "work", "a.new", "--header", "x=1"], env, "from standard input");
    expect(await first.end).toEqual({ code: 0, out: "stored\n", err: "" });
    expect(JSON.parse((await trace.end).out)).toMatchObject({
      exchange: "work",
      routing_key: "a.new",
      properties: { headers: { x: "1" } },
      payload: "from standard input",
    });
    await done("publish", "", "jobs", "--body", "second");
    const unroutable = await run("publish", "work", "a.old", "--body", "x");
    expect(unroutable).toMatchObject({ code: 1, err: expect.stringContaining("to no queue") });
    // Looking takes nothing and marks nothing.
    for (let time = 0; time < 2; time += 1) {
      const lines = (await done("queue", "peek", "jobs", "--json")).trim().split("\n");
      expect(lines.map((line) => JSON.parse(line))).toMatchObject([
        { payload: "from standard input", redelivered: false },
        { payload: "second", redelivered: false },
      ]);
    }
    expect((await run("queue", "peek", "jbos")).err).toContain("did you mean jobs?");
    expect((await run("queue", "peek", "nope")).err).not.toContain("did you mean");
    expect(await done("consume", "jobs", "--count", "1")).toContain("from standard input");
    expect(await done("queue", "purge", "jobs")).toBe("deleted 1 message\n");
    expect(await done("queue", "delete", "jobs")).toBe("deleted jobs with 0 messages\n");
    expect(await run("queue", "peek", "jobs")).toMatchObject({
      code: 1,
      err: expect.stringContaining(
        "no queue 'jobs' in vhost '/': amqp-gateway topology lists the queues and exchanges",
      ),
    });
    expect(await done("queue", "delete", "jobs")).toBe("there is no queue jobs in vhost /\n");
  });
});

describe("a visitor", () => {
  it("leaves the gateway alone, also when it is interrupted", async () => {
    const connection = await amqp.connect(gateway.url);
    const channel = await connection.createChannel();
    await channel.assertQueue("held");
    channel.sendToQueue("held", Buffer.from("1"));
    const before = gateway.lines.length;
    const consume = start(["consume", "held", "--allow-loss"], { NATS_URL: gateway.natsUrl });
    await until(async () => (await channel.checkQueue("held")).consumerCount === 1);
    consume.kill("SIGINT");
    expect(await consume.end).toMatchObject({ code: 130, err: "" });
    expect((await channel.checkQueue("held")).consumerCount).toBe(0);
    // Nobody else leads, and only the audit log has a line at the default level.
    const logged = () => gateway.lines.slice(before).filter(({ level }) => level !== "debug");
    await expect.poll(() => logged().map(({ msg }) => msg)).toEqual(["audit"]);
    await connection.close();
  });

  it("checks what a gateway needs", async () => {
    const out = await done("check");
    expect(out).toMatch(/^ok +NATS +nats-server/m);
    expect(out).toMatch(/^ok +permissions /m);
    expect(out).toMatch(new RegExp(`^ok +gateways +1 running: .*process ${gateway.pid}, topology leader`, "m"));
    const nobody = await runCommand(["check"], { NATS_URL: "nats://127.0.0.1:1" });
    expect(nobody).toMatchObject({ code: 1, out: expect.stringMatching(/^failed +NATS .*cannot be reached/) });
  });
});

describe("the command line", () => {
  it("ends when nobody reads what it prints", async () => {
    const connection = await amqp.connect(gateway.url);
    const channel = await connection.createChannel();
    await channel.assertQueue("watched");
    const trace = start(["trace", "", "watched"], { NATS_URL: gateway.natsUrl });
    await until(() => trace.said().includes("watching"));
    trace.unread();
    let hasEnded = false;
    void trace.end.then(() => {
      hasEnded = true;
    });
    await until(() => {
      channel.sendToQueue("watched", Buffer.from("1"));
      return hasEnded;
    });
    expect(await trace.end).toMatchObject({ code: 141 });
    await connection.close();
  });

  it("says that the server is silent, and not that no gateway runs", async () => {
    const { dataDir, lines } = await startGateway();
    const pid = Number(lines.find(({ msg }) => msg.startsWith("embedded nats-server runs"))?.pid);
    process.kill(pid, "SIGSTOP");
    const { code, err } = await runCommand(["topology", "--data-dir", dataDir], {});
    process.kill(pid, "SIGCONT");
    expect({ code, err }).toEqual({ code: 1, err: expect.stringContaining("the NATS server at") });
  });

  it.each([
    [["toplogy"], "unknown command toplogy: did you mean topology?"],
    [["queue", "prge", "x"], "unknown command prge: did you mean purge?"],
    [["--prot", "1", "topology"], "unknown option --prot: did you mean --port?"],
    [["--port", "1", "topology"], "topology has no option --port: see --help"],
    [["queue", "purge"], "missing required argument queue: see --help"],
    [["queue", "peek", "x", "--cuont", "1"], "unknown option --cuont: did you mean --count?"],
    [["queue", "peek", "x", "--count", "0"], "use a whole number, 1 or more"],
    [["topology", "--data-dir", "/nowhere"], "no gateway with an embedded nats-server runs on /nowhere: start one"],
    [["definitions", "import", "nowhere.json"], "the definitions cannot be read"],
  ])("%j is answered in one line with a remedy", async (args, said) => {
    const { code, out, err } = await runCommand(args, { AMQP_NATS_PORT: "1" });
    expect({ code, out }).toEqual({ code: 1, out: "" });
    expect(err).toContain(said);
    expect(err.trim().split("\n")).toHaveLength(1);
  });

  it("refuses the topology of a virtual host that no gateway serves, unless it has contents", async () => {
    expect(await run("topology", "--vhost", "shop")).toMatchObject({
      code: 1,
      out: "",
      err: expect.stringContaining("there is no vhost shop: no gateway has it open, and it has no queue or exchange"),
    });
    expect(await done("topology", "--vhost", "empty")).toContain("amq.topic");
    const file = `${temporaryFolder("definitions")}/shop.json`;
    writeFileSync(file, JSON.stringify({ exchanges: [{ name: "sales", type: "topic", durable: true }] }));
    await done("definitions", "import", file, "--vhost", "shop");
    expect(await done("topology", "--vhost", "shop")).toContain("sales");
    const exported = async (...args: string[]): Promise<unknown> =>
      JSON.parse(await done("definitions", "export", ...args)).exchanges;
    const sales = expect.objectContaining({ vhost: "shop", name: "sales" });
    expect(await exported()).toContainEqual(sales);
    expect(await exported("--vhost", "/")).not.toContainEqual(sales);
  });

  it("finds the gateway that runs on a data folder, whatever ports it has", async () => {
    const { code, out } = await runCommand(["topology", "--data-dir", gateway.dataDir]);
    expect({ code, out }).toEqual({ code: 0, out: (await run("topology")).out });
  });

  it("prints the help of a group without a command, in words that can be copied", async () => {
    const { code, err } = await start(["queue"], { npm_lifecycle_event: "start" }).end;
    expect(code).toBe(1);
    expect(err).toMatch(/^Usage: npm -s start -- queue .*\[command\]\n/);
    expect(err).not.toContain("outputHelp");
  });

  it("takes settings before the command as behind it, where they win", async () => {
    const { out, err } = await runCommand(["--names", "escaped", "--port=1", "config", "--port", "2"]);
    expect(err).toBe("");
    expect(out).toMatch(/^names = "escaped" +# --names$/m);
    expect(out).toMatch(/^port = 2 +# --port$/m);
    const place = ["--log-level", "error", "--nats-url", gateway.natsUrl];
    expect(await runCommand([...place, "queue", "delete", "none"])).toEqual({
      code: 0,
      out: "there is no queue none in vhost /\n",
      err: "",
    });
  });

  it("warns of a variable that is misspelt", async () => {
    for (const command of ["config", "topology"]) {
      const { err } = await runCommand([command], { AMQP_NAME: "escaped", AMQP_NATS_PORT: "1" });
      expect(err).toContain("warning: unknown setting AMQP_NAME in the environment: did you mean AMQP_NAMES?\n");
    }
  });

  it("completes commands and options", async () => {
    expect((await start(["completion", "bash"]).end).out).toContain("amqp-gateway");
    const { out } = await start(["complete", "--", "queue", "p"]).end;
    expect(out).toContain("purge");
    expect(out).toContain("peek");
  });

  it.for([["--config"], ["check", "--config"], ["definitions", "import"], ["restore"]])(
    "completes paths after %s",
    async (words) => {
      const folder = temporaryFolder("completion");
      mkdirSync(join(folder, "etc"));
      writeFileSync(join(folder, "etc/gateway.toml"), "");
      const { out } = await start(["complete", "--", ...words, join(folder, "e")]).end;
      expect(out).toContain(join(folder, "etc/gateway.toml"));
    },
  );
});
