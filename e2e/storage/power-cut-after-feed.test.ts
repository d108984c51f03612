// nats-server copies messages into a stream with sources, or into a mirror, without a confirm that could wait for a
// sync. Their origin then forgets them.
import { closeSync, existsSync, fsyncSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterEach, expect, it, type TestContext } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { mountDisk, whyNoDisk } from "../harness/faults/power-cut.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";

const COUNT = 200;
/** The gateway syncs fed streams twice a second. */
const SYNCED_AFTER_MS = 2_000;
/** A source that was cut off reconnects after some seconds. */
const REFILLED = { timeout: 30_000 };

afterEach(releaseAll);

async function start({ skip }: TestContext) {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(["noauto_da_alloc"]);
  const open = async () => {
    const gateway = await startGateway({ dataDir: disk.path });
    // This is nats-server's own port, which also works while the gateway and its relay are suspended.
    const ports = readdirSync(disk.path).find((name) => name.endsWith(".ports")) ?? "";
    const nats = await connect({
      servers: JSON.parse(readFileSync(join(disk.path, ports), "utf8")).nats,
      reconnect: false,
    });
    const manager = await jetstreamManager(nats);
    const messagesIn = async (stream: string) => (await manager.streams.info(stream)).state.messages;
    const create = (config: { name: string } & Record<string, unknown>) =>
      nats.request(`$JS.API.STREAM.CREATE.${config.name}`, JSON.stringify(config), { timeout: PATIENCE });
    return { gateway, nats, manager, messagesIn, create };
  };
  const before = await open();
  const cutPower = async () => {
    await disk.commitJournal();
    await before.gateway.crash();
    await disk.cutPower();
    return await open();
  };
  /** Syncs files of the gateway's stream, as other traffic or the kernel would. */
  const flush = (folder: string): void => {
    const path = join(disk.path, "jetstream/$G/streams/AMQP", folder);
    for (const name of readdirSync(path)) {
      const file = openSync(join(path, name), "r");
      fsyncSync(file);
      closeSync(file);
    }
  };
  return { ...before, disk, cutPower, flush };
}

/** Follows the manual's recipe for a stream with this retention. */
async function startFeeding(context: TestContext, retention: string) {
  const site = await start(context);
  const channel = await channelOf(await login(site.gateway.port, { user: "guest", password: "guest" }));
  await channel.assertExchange("orders", "topic");
  const command = ["outlet", "set", "jobs", "--exchange", "orders", "--for-stream", "--data-dir", site.disk.path];
  expect(await runCommand(command)).toMatchObject({ code: 0 });
  const consumer = { name: "outlet+jobs", deliver_subject: "amqp-outlet.amqp.jobs" };
  await site.create({ name: "JOBS", retention, sources: [{ name: "AMQP", consumer }] });
  const untilFed = () =>
    until(async () => (await site.manager.consumers.info("AMQP", consumer.name)).ack_floor.consumer_seq >= COUNT);
  return { ...site, channel, untilFed };
}

it("a power cut after the trim loses nothing that an outlet has fed into a stream", async (context) => {
  const site = await startFeeding(context, "workqueue");
  await site.disk.sync();
  for (let index = 0; index < COUNT; index++)
    site.channel.publish("orders", "new", Buffer.from("x"), { persistent: true });
  await site.channel.waitForConfirms();
  await site.untilFed();
  await until(async () => (await site.messagesIn("AMQP")) === 0);
  site.flush("msgs");
  expect(await (await site.cutPower()).messagesIn("JOBS")).toBe(COUNT);
});

it.for(["saved", "new"])("a power cut sets a %s outlet back to what its stream has synced", async (age, context) => {
  const site = await startFeeding(context, "limits");
  const copy = join(site.disk.path, "consumers.json");
  if (age === "saved") await until(() => existsSync(copy) && readFileSync(copy, "utf8").includes("outlet+jobs"));
  // The gateway syncs nothing from now on.
  process.kill(site.gateway.pid, "SIGSTOP");
  if (age === "new") rmSync(copy, { force: true });
  await site.disk.sync();
  await Promise.all(Array.from({ length: COUNT }, () => jetstream(site.nats).publish("amqp.orders.new", "x")));
  await site.untilFed();
  // nats-server writes a consumer's state a moment after it has changed.
  await sleep(500);
  for (const folder of ["msgs", "obs/outlet+jobs"]) site.flush(folder);
  const { messagesIn } = await site.cutPower();
  await expect.poll(() => messagesIn("JOBS"), REFILLED).toBe(COUNT);
});

it("a power cut keeps what an application's sources and mirrors copied some seconds ago", async (context) => {
  const site = await start(context);
  const copies = { SOURCED: { sources: [{ name: "A" }] }, MIRROR: { mirror: { name: "B" } } };
  for (const name of ["A", "B"]) await site.create({ name, subjects: [name], retention: "workqueue" });
  await site.create({ name: "SOURCED" });
  await site.manager.streams.update("SOURCED", copies.SOURCED);
  await site.create({ name: "MIRROR", ...copies.MIRROR });
  await site.disk.sync();
  for (const name of ["A", "B"]) {
    await Promise.all(Array.from({ length: COUNT }, () => jetstream(site.nats).publish(name, "x")));
    await until(async () => (await site.messagesIn(name)) === 0);
  }
  await sleep(SYNCED_AFTER_MS);
  const { messagesIn } = await site.cutPower();
  for (const name of Object.keys(copies)) expect(await messagesIn(name), name).toBe(COUNT);
});
