// An operator pauses and resumes a queue's deliveries.
import { once } from "node:events";
import { join } from "node:path";
import type { ConfirmChannel } from "amqplib";
import { describe, expect, it } from "vitest";
import { consume } from "../harness/amqplib/consumer.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { send, until } from "../harness/amqplib/session.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { startNats } from "../harness/nats/server.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";

const GUEST = { user: "guest", password: "guest" };
const openOn = async ({ port }: BootedGateway, user = GUEST) => await channelOf(await login(port, user));

/** The count passes the queue's owner, so a delivery that the owner has started is no longer among these. */
const readyIn = async (channel: ConfirmChannel, queue: string) => (await channel.checkQueue(queue)).messageCount;

describe("on two gateways", () => {
  const { gateway, open, http } = twoGateways(bootGateway);
  const put = (action: "pause" | "resume", queue: string) => http().ask("PUT", `queues/%2F/${queue}/${action}`);
  const command = (...args: string[]) => runCommand(args, { NATS_URL: gateway(0).natsUrl });

  it.for([
    ["classic", {}],
    ["quorum", { "x-queue-type": "quorum" }],
    ["single-active", { "x-single-active-consumer": true }],
  ] as const)("a paused %s queue delivers nothing, and everything after the resume", async ([queue, args]) => {
    const [first, second] = [await open(0), await open(1)];
    await first.assertQueue(queue, { arguments: args });
    const local = await consume(first, queue);
    await send(second, queue, "held", "returned");
    await local.received(2);
    const remote = await consume(second, queue, { noAck: true });
    const connection = await connectTo(gateway(1).port, { username: "guest", password: "guest" });
    const link = await openReceiver(connection, `/queues/${queue}`);
    for (const _ of ["once", "again"]) expect(await put("pause", queue)).toMatchObject({ status: 204 });

    const [held, returned] = local.messages;
    first.ack(held ?? expect.unreachable());
    first.nack(returned ?? expect.unreachable());
    await send(first, queue, "a", "b", "c");
    const late = await consume(second, queue, { noAck: true });
    expect(await second.get(queue), "a get on a paused queue").toBe(false);
    expect(await first.checkQueue(queue), "a paused queue").toMatchObject({ messageCount: 4, consumerCount: 4 });
    const later = () => [...local.texts.slice(2), ...remote.texts, ...link.texts, ...late.texts].sort();
    expect(later()).toEqual([]);

    expect(await put("resume", queue)).toMatchObject({ status: 204 });
    await expect.poll(later).toEqual(["a", "b", "c", "returned"]);
  });

  it("an AMQP 1.0 drain ends without a message, and priorities keep their order", async () => {
    const channel = await open();
    await channel.assertQueue("ranked", { maxPriority: 2 });
    await put("pause", "ranked");
    for (const priority of [0, 2, 1]) channel.sendToQueue("ranked", Buffer.from(`${priority}`), { priority });
    await channel.waitForConfirms();
    const connection = await connectTo(gateway(1).port, { username: "guest", password: "guest" });
    const { receiver, texts } = await openReceiver(connection, { source: "/queues/ranked", credit_window: 0 });
    receiver.add_credit(5);
    receiver.drain_credit();
    await once(receiver, "receiver_drained");
    expect(texts).toEqual([]);
    const { received } = await consume(channel, "ranked");
    await put("resume", "ranked");
    expect(await received(3)).toEqual(["2", "1", "0"]);
  });

  it("a paused queue can be searched, moved and purged, and keeps its pause under a policy", async () => {
    const channel = await open();
    for (const queue of ["broken", "spare"]) await channel.assertQueue(queue);
    await put("pause", "broken");
    const { texts } = await consume(channel, "broken");
    await send(channel, "broken", "dropped", "good", "poison", "purged");
    await http().ask("PUT", "policies/%2F/cap", { pattern: "^broken$", definition: { "max-length": 3 } });
    await channel.assertQueue("broken");
    expect(await readyIn(channel, "broken")).toBe(3);
    expect((await command("queue", "peek", "broken", "--text", "good")).out).toContain("good");
    const move = await http().ask("POST", "queues/%2F/broken/move", { text: "poison", to_queue: "spare" });
    expect(move.body).toMatchObject({ moved: 1 });
    expect(await drain(channel, "spare")).toEqual(["poison"]);
    expect(await channel.purgeQueue("broken")).toMatchObject({ messageCount: 2 });
    expect(texts).toEqual([]);
  });

  it("x-expires removes a paused queue only after its resume", async () => {
    const channel = await open();
    await channel.assertQueue("idle", { expires: 400 });
    const { tag } = await consume(channel, "idle");
    await put("pause", "idle");
    await channel.cancel(tag);
    await channel.assertQueue("witness", { expires: 800 });
    const exists = async (queue: string) => (await http().ask("GET", `queues/%2F/${queue}`)).status === 200;
    await until(async () => !(await exists("witness")));
    expect(await exists("idle"), "the paused queue exists").toBe(true);
    await put("resume", "idle");
    await expect.poll(() => exists("idle")).toBe(false);
  });

  it("a time to live of 0 drops messages during the pause, and not after it", async () => {
    const channel = await open();
    await channel.assertQueue("instant", { messageTtl: 0 });
    const { received } = await consume(channel, "instant");
    await put("pause", "instant");
    await send(channel, "instant", "during");
    expect(await readyIn(channel, "instant")).toBe(0);
    await put("resume", "instant");
    await send(channel, "instant", "after");
    expect(await received(1)).toEqual(["after"]);
  });

  it.for([
    ["exclusive", { exclusive: true }, /deleted with its connection/],
    ["auto-delete", { autoDelete: true }, /deleted with its last consumer/],
    ["stream", { arguments: { "x-queue-type": "stream" } }, /stop its consumers/],
  ] as const)("refuses to pause the %s queue", async ([queue, options, remedy]) => {
    await (await open()).assertQueue(queue, options);
    expect(await put("pause", queue)).toMatchObject({ status: 400, body: { reason: expect.stringMatching(remedy) } });
  });

  it("refuses a missing queue", async () => {
    expect(await put("pause", "missing")).toMatchObject({ status: 404 });
    expect(await command("queue", "resume", "missing")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no queue 'missing'"),
    });
  });

  it("the commands pause and resume, and the list and the status show it", async () => {
    await http().ask("PUT", "vhosts/shop.eu", {});
    const channel = await open(0, "shop.eu");
    await channel.assertQueue("orders.paid");
    const inShop = (...args: string[]) => command("queue", ...args, "--vhost", "shop.eu");
    expect(await inShop("pause", "orders.paid")).toMatchObject({ code: 0, out: "paused orders.paid\n" });
    expect(JSON.parse((await inShop("list", "--json")).out)).toMatchObject([{ state: "paused" }]);
    expect(await http().get("queues/shop.eu")).toMatchObject([{ state: "paused" }]);
    expect((await command("status")).out).toMatch(/^paused +queue orders\.paid \(vhost shop\.eu\)$/m);
    await inShop("resume", "orders.paid");
    expect((await command("status")).out).not.toContain("orders.paid");
  });
});

it("the pause outlasts its gateway, all gateways and a backup, in the default profile too", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const [first, second] = [await bootGateway({ env }), await bootGateway({ env })];
  const expectPaused = async (gateway: BootedGateway): Promise<void> => {
    const channel = await openOn(gateway);
    const { tag, texts } = await consume(channel, "jobs");
    expect([await channel.get("jobs"), await readyIn(channel, "jobs"), texts]).toEqual([false, 1, []]);
    await channel.cancel(tag);
  };
  const channel = await openOn(first);
  await channel.assertQueue("jobs");
  await send(channel, "jobs", "job");
  await runCommand(["queue", "pause", "jobs"], env);
  await expectPaused(first);
  await first.stop();
  await expectPaused(second);
  await second.stop();

  const [backup, restored] = [join(temporaryFolder("amqp-pause"), "backup"), { NATS_URL: (await startNats()).url }];
  expect(await runCommand(["backup", backup], env)).toMatchObject({ code: 0 });
  expect(await runCommand(["restore", backup], restored)).toMatchObject({ code: 0 });
  const third = await bootGateway({ env: restored });
  await expectPaused(third);
  await runCommand(["queue", "resume", "jobs"], restored);
  expect(await drain(await openOn(third), "jobs")).toEqual(["job"]);
});

it("needs the right to configure the queue, and silences the warnings about its consumers", async () => {
  const rights = { "/": { configure: "^paused$", write: ".*", read: ".*" } };
  const gateway = await bootGateway({
    args: ["--profile", "rabbitmq", "--management-port", "0", "--user", "guest:guest"],
    env: {
      AMQP_QUEUE_TROUBLE_AFTER: "1",
      AMQP_USERS: JSON.stringify([{ name: "team", password: "secret", tags: "management", permissions: rights }]),
    },
  });
  const [admin, team] = [new Http(managementUrl(gateway)), new Http(managementUrl(gateway), "team:secret")];
  const channel = await openOn(gateway);
  for (const queue of ["paused", "running"]) await channel.assertQueue(queue);
  const pause = async (queue: string) => (await team.ask("PUT", `queues/%2F/${queue}/pause`)).status;
  expect([await pause("paused"), await pause("running")]).toEqual([204, 403]);
  for (const queue of ["paused", "running"]) await send(channel, queue, "job");
  const reported = async () => JSON.stringify([await admin.get("hints"), await admin.get("status")]);
  await expect.poll(reported, { interval: 250 }).toContain('"queue":"running"');
  expect(await reported()).not.toContain('"queue":"paused"');
});
