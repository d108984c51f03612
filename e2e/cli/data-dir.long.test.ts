// Commands act only on the broker of the folder that they name, change nothing after bad input, and leave the folder
// usable.
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { beforeAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { startNats } from "../harness/nats/server.ts";
import { temporaryFolder } from "../harness/owned.ts";

let gateway: BootedGateway;

beforeAll(async () => {
  gateway = await bootGateway({ args: ["--profile", "rabbitmq"] });
});

async function expectRefusal(args: string[], reason: string | RegExp, env = {}): Promise<void> {
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("orders");
  await publish(channel, "", "orders", "kept");
  expect(await start(args, env).end).toMatchObject({ code: 1, err: expect.stringMatching(reason) });
  expect(await drain(channel, "orders")).toEqual(["kept"]);
}

it("does not take the broker on the configured port for that of a mistyped folder", async () => {
  const place = ["--data-dir", join(gateway.dataDir, "typo"), "--nats-port", new URL(gateway.natsUrl).port];
  await expectRefusal(["queue", "purge", "orders", ...place], /no gateway .* runs on .*typo/);
});

it("does not trust the port in the files of a killed server, or of a copy", async () => {
  const copy = temporaryFolder("copy");
  for (const name of readdirSync(gateway.dataDir).filter((each) => /\.(ports|pid)$/.test(each)))
    cpSync(join(gateway.dataDir, name), join(copy, name));
  await expectRefusal(["queue", "delete", "orders", "--data-dir", copy], /no gateway .* runs on/);
});

it.for(["queue purge orders", "consume orders --count 1"])("%s refuses to choose between two brokers", (line) =>
  expectRefusal([...line.split(" "), "--data-dir", "other"], "two different brokers", { NATS_URL: gateway.natsUrl }),
);

it.for([
  ["queue purge orders other", "too many arguments"],
  ["queue move orders --to missing", "missing"],
  ["queue move orders --exchange amq.direct --key nowhere", "not moved|no queue"],
  ['policy set empty orders {"max-length":0} --priority high', "priority"],
] as const)("%s changes nothing", ([line, reason]) =>
  expectRefusal([...line.split(" "), "--data-dir", gateway.dataDir], new RegExp(reason)),
);

it.skipIf(process.getuid?.() !== 0)(
  "a backup and a restore by root leave every file to the folder's owner",
  async () => {
    const [source, target] = [temporaryFolder("source"), temporaryFolder("target")];
    const archive = join(temporaryFolder("backups"), "monday");
    await (await bootGateway({ dataDir: source })).stop();
    execFileSync("chown", ["-R", "4711:4711", source, target]);
    expect((await start(["backup", archive, "--data-dir", source], process.env).end).code).toBe(0);
    expect((await start(["restore", archive, "--data-dir", target], process.env).end).code).toBe(0);
    expect(execFileSync("find", [source, target, "!", "-uid", "4711"], { encoding: "utf8" })).toBe("");
  },
);

it("a restore brings back the profile, into a folder that a file manager then visits", async () => {
  const [archive, dataDir] = [join(temporaryFolder("backups"), "monday"), temporaryFolder("target")];
  const guest = { user: "guest", password: "guest" };
  await (await channelOf(await login(gateway.port, guest))).assertQueue("orders.created");
  expect((await start(["backup", archive, "--data-dir", gateway.dataDir], process.env).end).code).toBe(0);
  expect((await start(["restore", archive, "--data-dir", dataDir], process.env).end).code).toBe(0);
  await (await bootGateway({ dataDir })).stop();
  for (const entry of readdirSync(dataDir, { recursive: true, withFileTypes: true }))
    if (entry.isDirectory()) writeFileSync(join(entry.parentPath, entry.name, "desktop.ini"), "[.ShellClassInfo]");
  const restored = await bootGateway({ dataDir });
  await (await channelOf(await login(restored.port, guest))).assertQueue("orders.created");
  await restored.stop();
});

it("with external NATS, a restore brings the profile, and policy set says that no gateway runs", async () => {
  const [source, target] = [{ NATS_URL: (await startNats()).url }, { NATS_URL: (await startNats()).url }];
  const archive = join(temporaryFolder("backups"), "monday");
  const running = await bootGateway({ args: ["--profile", "rabbitmq"], env: source });
  expect((await start(["backup", archive], source).end).code).toBe(0);
  await running.stop();
  expect((await start(["restore", archive], target).end).code).toBe(0);
  const restored = await bootGateway({ env: target });
  await (await channelOf(await login(restored.port, { user: "guest", password: "guest" }))).assertQueue(
    "orders.created",
  );
  await restored.stop();

  expect((await start(["policy", "set", "short", "^a", '{"max-length":1}'], source).end).err).toContain(
    "no gateway runs",
  );
});

it("queue peek shows the text of an AMQP 1.0 value and of a compressed body", async () => {
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await channel.assertQueue("invoices");
  // The section amqp-value, with a string of 200 bytes.
  const value = Buffer.concat([Buffer.from("005377a1c8", "hex"), Buffer.from("invoice 7".padEnd(200, "."))]);
  for (const body of [value, gzipSync("invoice 8")]) channel.sendToQueue("invoices", body);
  await channel.waitForConfirms();
  const { out } = await start(["queue", "peek", "invoices", "--data-dir", gateway.dataDir]).end;
  expect(out).toMatch(/amqp-string\)\ninvoice 7\.+\n.*gzip\)\ninvoice 8\n/);
});
