// The message commands on a terminal and in pipes.
import { spawnSync } from "node:child_process";
import amqp, { type ChannelModel, type ConfirmChannel, type Options } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { start } from "../harness/gateways/command.ts";
import { BARE_ENV, BIN, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";

const CONTROLS = "\x1b[31m\x1b]0;title\x07\x9b\r\u202e";
const isLinux = process.platform === "linux";
let env: NodeJS.ProcessEnv;
let connection: ChannelModel;
let channel: ConfirmChannel;

beforeAll(async () => {
  const gateway = await startGateway();
  env = { NATS_URL: gateway.natsUrl };
  connection = await amqp.connect(gateway.url);
  channel = await connection.createConfirmChannel();
});
afterAll(async () => {
  await connection.close();
  await releaseAll();
});

async function fill(queue: string, bodies: readonly (string | Buffer)[], options?: Options.Publish): Promise<void> {
  await channel.assertQueue(queue);
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), options);
  await channel.waitForConfirms();
}

function onTerminal(args: string, before = ""): string {
  return spawnSync("script", ["-qc", `${before} "$NODE" "$BIN" ${args}`, "/dev/null"], {
    env: { ...env, ...BARE_ENV, NODE: process.execPath, BIN, NO_COLOR: "1" },
    encoding: "utf8",
    timeout: PATIENCE,
  }).stdout;
}

it.runIf(isLinux)("escapes a publisher's control characters on a terminal, and keeps the body in a pipe", async () => {
  await fill("controls", [CONTROLS], { messageId: CONTROLS, contentType: CONTROLS, headers: { [CONTROLS]: CONTROLS } });
  expect((await start(["queue", "peek", "controls"], env).end).out).toContain(`\n${CONTROLS}\n`);
  for (const args of ["queue peek controls --json", "consume controls -n 1"]) {
    const shown = onTerminal(args).replaceAll("\r\n", "");
    expect(shown).not.toMatch(/[\p{Cc}\u202e]/u);
    expect(shown.split("\\u001b]0;title\\u0007\\u009b")).toHaveLength(6);
  }
});

it.runIf(isLinux)("takes several messages only where no reader can drop them, and shows binary bodies", async () => {
  await fill("guarded", [Buffer.from([0xff, 0]), "2", "3", "4", "5"]);
  expect(await start(["consume", "guarded", "-n", "2"], env).end).toMatchObject({
    code: 1,
    out: "",
    err: expect.stringMatching(/queue peek.*queue move.*--allow-loss/),
  });
  expect(onTerminal("consume guarded | head -1")).toContain("nothing was consumed");
  expect(await channel.checkQueue("guarded")).toMatchObject({ messageCount: 5 });
  expect(onTerminal("consume guarded -n 2")).toMatch(/^base64: \/wA=\r$.*^2\r$/ms);
  expect(onTerminal('consume guarded -n 2 > "$F"; cat "$F"; rm "$F"', "F=$(mktemp);")).toMatch(/^3\r$.*^4\r$/ms);
  expect(await channel.checkQueue("guarded")).toMatchObject({ messageCount: 1 });
});

it("requeues the message that it cannot write to a closed pipe", async () => {
  await fill("closed", ["1", "2", "3"]);
  const consume = start(["consume", "closed", "--json", "--allow-loss"], env);
  consume.unread();
  expect(await consume.end).toMatchObject({ code: 141, err: "" });
  const bodies: string[] = [];
  await channel.consume("closed", (message) => bodies.push(String(message?.content)), { noAck: true });
  await expect.poll(() => bodies.toSorted()).toEqual(["1", "2", "3"]);
});

it.runIf(isLinux)("reports a full disk and keeps the message", async () => {
  await fill("full", ["1"]);
  expect(onTerminal("consume full -n 1 > /dev/full")).toContain("cannot write to standard output: ENOSPC");
  await expect.poll(() => channel.get("full")).toMatchObject({ content: Buffer.from("1") });
});

it("publishes its JSON lines again", async () => {
  const bodies = ["", "\ufeffmark", `a\nb\u2028${CONTROLS}`, Buffer.from([0xff, 0]), "é".repeat(100_000)];
  const properties = { messageId: CONTROLS, timestamp: 1e9, deliveryMode: 2, headers: { a: [1, 0.5, { b: true }] } };
  await fill("source", bodies, properties);
  await fill("target", []);
  const { out } = await start(["consume", "source", "-n", "5", "--json", "--allow-loss"], env).end;
  expect(await start(["publish", "--json"], env, out).end).toEqual({ code: 0, out: "stored 5\n", err: "" });
  expect(await start(["publish", "", "target", "--json"], env, `${out}{\n${out}`).end).toMatchObject({
    code: 1,
    err: expect.stringContaining("stored 5, then stopped at line 6"),
  });
  for (const queue of ["source", "target"]) {
    for (const body of bodies) {
      const message = await channel.get(queue);
      if (message === false) throw new Error(`${queue} is empty`);
      expect(message).toMatchObject({ properties });
      expect(message.content.toString("hex")).toBe(Buffer.from(body).toString("hex"));
    }
    expect(await channel.get(queue)).toBe(false);
  }
});

it("keeps the types of headers in its JSON lines, except where a line was edited", async () => {
  const headers = {
    at: { "!": "timestamp", value: 1e9 },
    bytes: Buffer.from([0xff, 0]),
    price: { "!": "decimal", value: { places: 2, digits: 1250 } },
    nested: [{ at: { "!": "timestamp", value: 5 } }],
    edited: Buffer.from("old"),
  };
  await fill("typed", ["1"], { headers });
  const line = JSON.parse((await start(["queue", "peek", "typed", "--json"], env).end).out);
  const { out } = await start(["consume", "typed", "-n", "1", "--json"], env).end;
  line.properties.headers.edited = "new";
  await start(["publish", "--json"], env, out + JSON.stringify(line)).end;
  for (const expected of [headers, { ...headers, edited: "new" }]) {
    const message = await channel.get("typed");
    expect(message === false ? undefined : message.properties.headers).toEqual(expected);
  }
});

it.runIf(isLinux)("lists policies as a table on a terminal, and as JSON in a pipe", async () => {
  const { natsUrl } = await startGateway({ args: ["--profile", "rabbitmq"] });
  await start(["policy", "set", "short", "^jobs", '{"max-length":5}'], { NATS_URL: natsUrl }).end;
  const list = `policy list --nats-url ${natsUrl}`;
  expect(onTerminal(list)).toMatch(/^short +\^jobs +all +0 +\{"max-length":5\}/m);
  for (const rest of ["--json", "| cat"]) expect(onTerminal(`${list} ${rest}`)).toContain('"name": "short"');
});
