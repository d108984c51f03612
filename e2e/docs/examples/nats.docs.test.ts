// The commands, programs and recipes of the pages on NATS applications work as pasted.
// Their `nats` commands run if NATS_CLI_BIN names that program.
import { execFile, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { BIN } from "../../harness/gateways/gateway.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { endProcess, own, ownStop, releaseAll } from "../../harness/owned.ts";
import { numbered, openSite, type Site, take } from "../../nats-apps/routes/site.ts";
import { blocks } from "../readme/documents.ts";

const { NATS_CLI_BIN } = process.env;
/** The programs run in e2e, where their packages are installed. */
const cwd = fileURLToPath(new URL("../..", import.meta.url));

const PAGES = ["docs/users/nats.md", "docs/reference/nats-routes.md"];

function block(text: string): string {
  const found = blocks.find(({ document, code }) => PAGES.includes(document) && code.includes(text));
  if (found === undefined) throw new Error(`no block of the page contains ${text}`);
  return found.code;
}

describe.each(isLongRun ? [1, 3] : [1])("on %i NATS servers", (servers) => {
  let site: Site;
  let env: Record<string, string> = {};
  const natsUrl = () => env.NATS_URL?.split(",")[0] ?? site.gateway.natsUrl;

  beforeAll(async () => {
    if (servers > 1) {
      const cluster = await NatsCluster.start();
      ownStop(() => cluster.stop());
      env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" };
    }
    site = await openSite("rabbitmq", env);
    const channel = await site.open();
    await channel.assertExchange("orders", "topic");
    for (const [queue, key] of Object.entries({ europe: "eu.*", paid: "#.paid" })) {
      await channel.assertQueue(queue);
      await channel.bindQueue(queue, "orders", key);
    }
  });
  afterAll(releaseAll);

  const argsOf = (text: string, end = "") => {
    const start = block("await connect(").replace("127.0.0.1:4222", new URL(natsUrl()).host);
    return ["--input-type=module", "--eval", `${start}${block(text)}${end}`];
  };
  const runProgram = (text: string) =>
    promisify(execFile)(process.execPath, argsOf(text, "await nats.close();"), { cwd });

  async function runShell(text: string): Promise<string> {
    const commands = NATS_CLI_BIN === undefined ? block(text).replaceAll(/^nats .*/gm, "") : block(text);
    const script = `set -e; amqp-gateway() { "$NODE" "$BIN" "$@"; }; nats() { "$NATS_CLI_BIN" "$@"; }\n${commands}`;
    const variables = { ...process.env, NODE: process.execPath, BIN, NATS_URL: natsUrl() };
    return (await promisify(execFile)("bash", ["-c", script], { env: variables })).stdout;
  }

  async function publish(key: string, texts: readonly string[]): Promise<void> {
    const channel = await site.open();
    for (const text of texts)
      channel.publish("orders", key, Buffer.from(text), { type: "order", headers: { region: "eu" } });
    await channel.waitForConfirms();
  }

  async function expectIn(queue: string, texts: readonly string[]): Promise<void> {
    const channel = await site.open();
    await expect.poll(async () => (await channel.checkQueue(queue)).messageCount).toBe(texts.length);
    expect(await drain(channel, queue)).toEqual(texts);
  }

  it("an outlet's reader prints messages with their properties, also those that it has missed", async () => {
    // The block may be repeated, and its `nats` command needs a message.
    await site.setOutlet("audit", { exchange: "orders" });
    await publish("eu.paid", ["first"]);
    const printed = await runShell("outlet set audit");
    expect(printed).toContain("Read it with: nats consumer next AMQP outlet+audit");
    expect(NATS_CLI_BIN === undefined ? await take(site.nats, "outlet+audit") : printed).toContain("first");

    await publish("eu.paid", ["missed"]);
    const child = spawn(process.execPath, argsOf("decodeProperties"), { cwd, stdio: ["ignore", "pipe", "inherit"] });
    own(child);
    let output = "";
    child.stdout.on("data", (chunk) => {
      output += chunk;
    });
    await publish("", ["empty key"]);
    const properties = "{ type: 'order' } { region: 'eu' }";
    await expect
      .poll(() => output)
      .toBe(`amqp.orders.eu.paid missed ${properties}\namqp.orders empty key ${properties}\n`);
    await endProcess(child, "SIGTERM");
    for (const queue of ["europe", "paid"]) await expectIn(queue, ["first", "missed"]);
  });

  it("a publish reaches a plain binding, and through an inlet every binding", async () => {
    await runShell("amqp.orders.eu.paid");
    await runProgram('client.publish("amqp.orders.');
    await expectIn("europe", NATS_CLI_BIN === undefined ? ["order 1"] : ["order 1", "order 1"]);
    expect(await runShell("inlet set")).toContain("amqp.orders-in.KEY");
    if (NATS_CLI_BIN === undefined) await site.nats.stream.publish("amqp.orders-in.eu.paid", "order 2");
    for (const queue of ["europe", "paid"]) await expectIn(queue, ["order 2"]);
  });

  it("a stream feeds every binding of an exchange", async () => {
    if (NATS_CLI_BIN === undefined) await site.nats.manager.streams.add({ name: "EVENTS", subjects: ["events.>"] });
    await runShell("shovel set from-events");
    // A cluster confirms a new stream before every server knows its subjects. Until then, a publish has no responders.
    await expect.poll(() => site.nats.stream.publish("events.eu.paid", "order 1")).toMatchObject({ seq: 1 });
    await runProgram("msgID");
    for (const queue of ["europe", "paid"]) await expectIn(queue, ["order 1", "order 2"]);
  });

  it("core subscribers get the republished messages of an exchange, without a warning", async () => {
    await runProgram("republish:");
    const heard: string[] = [];
    site.nats.nats.subscribe("live.orders.>", { callback: (_, message) => void heard.push(message.string()) });
    await site.nats.nats.flush();
    const texts = numbered("live", 100);
    await publish("eu.sent", texts);
    await expect.poll(() => heard).toEqual(texts);
    await expectIn("europe", texts);
    expect(JSON.stringify(await site.http.get("status"))).not.toContain("republish");
  });

  it("a stream gets every message of an exchange, and frees the outlet", async () => {
    expect(await runShell("outlet set archive")).toContain('"deliver_subject":"amqp-outlet.amqp.archive"');
    const [early, late] = [numbered("early", 200), numbered("late", 200)];
    await publish("us.paid", early);
    await runProgram('"ARCHIVE"');
    await publish("eu.sent", late);
    const { streams, consumers } = site.nats.manager;
    await expect.poll(async () => (await streams.info("ARCHIVE")).state.messages).toBe(400);
    await consumers.add("ARCHIVE", { durable_name: "reader", ack_policy: "explicit" });
    expect(await take(site.nats, "reader", "ARCHIVE")).toEqual([...early, ...late]);
    const drained = { name: "archive", state: "read", messages_ready: 0, messages_unacknowledged: 0 };
    await expect.poll(() => site.http.get("outlets")).toContainEqual(expect.objectContaining(drained));
  });

  it("a work-queue stream keeps only the failing message, and frees the outlet", async () => {
    await runShell("outlet set jobs");
    await runProgram('"JOBS"');
    await publish("us.sent", numbered("job", 20));
    const { streams, consumers } = site.nats.manager;
    const stored = async () => (await streams.info("JOBS")).state.messages;
    await expect.poll(stored).toBe(20);
    await consumers.add("JOBS", { durable_name: "worker", ack_policy: "explicit" });
    const worker = await site.nats.stream.consumers.get("JOBS", "worker");
    for await (const message of await worker.fetch({ max_messages: 20 })) if (message.seq > 1) message.ack();
    await expect.poll(stored).toBe(1);
    const drained = { name: "jobs", messages_ready: 0, messages_unacknowledged: 0 };
    await expect.poll(() => site.http.get("outlets")).toContainEqual(expect.objectContaining(drained));
  });
});
