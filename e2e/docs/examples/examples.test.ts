// The programs in examples/ do what they say, run as a user runs them.

import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import amqp from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { endProcess, own, releaseAll } from "../../harness/owned.ts";
import { connectTo, openSender, send } from "../../harness/rhea/links.ts";

const folder = fileURLToPath(new URL("../../../examples/", import.meta.url));
const children: ChildProcess[] = [];
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  env = { ...process.env, NATS_URL: (await startNats()).url, PORT: "0" };
});
afterAll(async () => {
  // They end in order only while NATS is there.
  await Promise.all(children.map((child) => endProcess(child, "SIGTERM")));
  await releaseAll();
});

const run = (args: readonly string[], input = Buffer.alloc(0)): string =>
  execFileSync(process.execPath, args, { cwd: folder, input, encoding: "utf8" });

/** Resolves with the first line, which says where it serves. */
async function serve(...program: string[]): Promise<string> {
  const child = spawn(process.execPath, program, { cwd: folder, env, stdio: ["ignore", "pipe", "inherit"] });
  own(child);
  children.push(child);
  const [line] = await once(child.stdout, "data");
  return String(line).trim();
}

it("capture.js prints a captured connection", () => {
  expect(run(["capture.js"], Buffer.from("414d51500000090108000000000000ce", "hex"))).toBe(
    "ch=0 protocol-header 0-0-9-1\nch=0 heartbeat\n",
  );
});

it("translate.js shows subject and filters", () => {
  const table = run(["translate.js", "topic", "orders", "eu.#", "eu.paid"]);
  for (const text of ["amqp.orders.eu.paid", "amqp.orders.eu  amqp.orders.eu.>", "true"]) expect(table).toContain(text);
});

it("embed.js serves AMQP, and front-end.js the same queues over HTTP", async () => {
  const connection = await amqp.connect(await serve("embed.js"));
  const url = `${await serve("front-end.js")}/letters`;
  expect((await fetch(url, { method: "POST", body: "first" })).status).toBe(201);
  const channel = await connection.createConfirmChannel();
  channel.sendToQueue("letters", Buffer.from("second"));
  await channel.waitForConfirms();
  expect(await (await fetch(url)).text()).toBe("first");
  const message = await channel.get("letters");
  expect(message === false ? undefined : message.content.toString()).toBe("second");
  await connection.close();
});

it("proxy.js forwards and prints both AMQP versions, without the password", async () => {
  const { host, port } = new URL(await serve("proxy.js", "0", new URL(await serve("embed.js")).host));
  let printed = "";
  children.at(-1)?.stdout?.on("data", (chunk) => {
    printed += chunk;
  });
  const connection = await amqp.connect(`amqp://app:hunter2@${host}`);
  const channel = await connection.createChannel();
  await channel.assertQueue("proxied");
  const sender = await openSender(
    await connectTo(Number(port), { username: "app", password: "hunter2" }),
    "/queues/proxied",
  );
  expect(await send(sender, { body: "hello" })).toBe("accepted");
  await channel.get("proxied");
  await connection.close();
  await expect
    .poll(() => printed)
    .toMatch(/#1 client ch=1 queue.declare.*#2 client ch=0 transfer.*#1 server ch=1 basic.get-ok/s);
  expect(printed).not.toMatch(/hunter2|malformed/);
});

it("nats-get.js says in one line that a subject has no message", () => {
  const { status, stderr } = spawnSync(process.execPath, ["nats-get.js", "amqp.none"], { cwd: folder, env });
  expect([status, String(stderr)]).toEqual([1, expect.stringMatching(/^.* found; .*consumed\n$/)]);
});

it("mixed.js runs one trace through NATS and AMQP, and leaves no order behind", async () => {
  const args = ["--profile=rabbitmq", "--nats-headers=traceparent", `--definitions=${folder}mixed.json`];
  const { url, natsUrl } = await bootGateway({ args });
  for (let round = 0; round < 2; round++) {
    const options = { cwd: folder, env: { ...process.env, AMQP_URL: url, NATS_URL: natsUrl } };
    const { stdout } = await promisify(execFile)(process.execPath, ["mixed.js"], options);
    const [trace = "none"] = / \(trace [0-9a-f]{32}\)\n/.exec(stdout) ?? [];
    expect(stdout.split(trace)).toEqual([
      "NATS publisher: order for tea",
      "amqplib worker: order for tea",
      "NATS service: price of tea",
      "NATS consumer: invoice: tea for 12.50",
      "",
    ]);
  }
});
