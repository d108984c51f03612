// The end of a command, and a command that only watches, disturb no client.
import { connect as connectNats } from "@nats-io/transport-node";
import { type ConfirmChannel, type ConsumeMessage, connect } from "amqplib";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { type Started, start } from "../harness/gateways/command.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";

const PROFILE = ["--profile", "rabbitmq"];

let gateway: BootedGateway;

beforeAll(async () => {
  gateway = await bootGateway({ args: [...PROFILE, "--vhosts", "shop", "--stream-per-vhost"] });
});
afterAll(releaseAll);

async function open(url: string): Promise<ConfirmChannel> {
  const connection = await connect(url);
  connection.on("error", () => undefined);
  onTestFinished(() => connection.close().catch(() => undefined));
  return await connection.createConfirmChannel();
}

async function send(channel: ConfirmChannel, queue: string, ...bodies: readonly string[]): Promise<void> {
  await channel.assertQueue(queue);
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
  await channel.waitForConfirms();
}

/** The leases that commands take from now on, until they end. */
async function watchLeases(natsUrl: string): Promise<ReadonlySet<string>> {
  const nats = await connectNats({ servers: natsUrl });
  onTestFinished(() => nats.close());
  const leases = new Set<string>();
  nats.subscribe("$KV.amqp.>", {
    callback: (_, message) => {
      if (message.string().includes('"visits":true')) leases.add(message.subject);
      else leases.delete(message.subject);
    },
  });
  await nats.flush();
  return leases;
}

async function startConsuming(channel: ConfirmChannel, queue: string): Promise<Started> {
  await channel.assertQueue(queue);
  const command = start(["consume", queue, "--allow-loss"], { NATS_URL: gateway.natsUrl });
  await expect.poll(async () => (await channel.checkQueue(queue)).consumerCount).toBe(1);
  return command;
}

/** Receives the queue's messages up to the one with the body `last`. */
async function receiveAll(channel: ConfirmChannel, queue: string): Promise<readonly ConsumeMessage[]> {
  const received: ConsumeMessage[] = [];
  await channel.consume(queue, (message) => message && received.push(message));
  await expect.poll(() => String(received.at(-1)?.content)).toBe("last");
  return received;
}

it("a command whose terminal is closed gives up its lease, for which binds would wait", async () => {
  const leases = await watchLeases(gateway.natsUrl);
  const command = await startConsuming(await open(gateway.url), "hung-up");
  expect(leases.size).toBeGreaterThan(0);
  command.kill("SIGHUP");
  expect((await command.end).code).toBe(129);
  await expect.poll(() => [...leases]).toEqual([]);
});

it("a killed command does not mark the messages of other queues as redelivered", async () => {
  const channel = await open(gateway.url);
  await send(channel, "waiting", "first", "last");
  const command = await startConsuming(channel, "killed");
  command.kill("SIGKILL");
  // The bind waits until the command's lease has expired.
  await channel.bindQueue("killed", "amq.direct", "key");
  await expect.poll(async () => (await channel.checkQueue("killed")).consumerCount).toBe(0);
  await channel.bindQueue("killed", "amq.direct", "other");
  expect((await receiveAll(channel, "waiting")).map(({ fields }) => fields.redelivered)).toEqual([false, false]);
});

it.for(["/", "shop"])("a trace of the virtual host %s holds no lease, and shows its messages", async (vhost) => {
  const channel = await open(`${gateway.url}/${encodeURIComponent(vhost)}`);
  const leases = await watchLeases(gateway.natsUrl);
  const command = start(["trace", "amq.topic", "-n", "1", "--vhost", vhost], { NATS_URL: gateway.natsUrl });
  await expect.poll(command.said).toContain("watching");
  await expect.poll(() => [...leases]).toEqual([]);
  channel.publish("amq.topic", "key", Buffer.from("traced"));
  expect(await command.end).toMatchObject({ code: 0, out: expect.stringContaining("traced") });
});

it("a command that took a queue while no gateway ran leaves no unmarked repeat when it is killed", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const first = await bootGateway({ args: PROFILE, env });
  await send(await open(first.url), "taken", "before");
  const command = start(["consume", "taken", "--allow-loss"], env);
  await expect.poll(command.printed).toContain("before");
  await first.stop();
  expect(await start(["publish", "", "taken", "--body", "alone"], env).end).toMatchObject({ code: 0 });
  await expect.poll(command.printed).toContain("alone");
  const channel = await open((await bootGateway({ args: PROFILE, env })).url);
  await send(channel, "taken", "beside");
  await expect.poll(command.printed).toContain("beside");
  command.kill("SIGKILL");
  await send(channel, "taken", "last");
  const repeats = (await receiveAll(channel, "taken")).slice(0, -1);
  expect(repeats.filter(({ fields }) => !fields.redelivered).map(({ content }) => String(content))).toEqual([]);
});
