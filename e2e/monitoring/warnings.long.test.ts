// What the rules for applications need from real gateways, and muting. The rules themselves are in
// packages/admin/test/stories.
import { setTimeout as sleep } from "node:timers/promises";
import { type ChannelModel, connect } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { channelOf } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connect as connectBus, connectionString } from "../harness/servicebus/namespace.ts";
import { burst } from "../harness/sites/site.ts";
import {
  act,
  faultsOf,
  launchBrowser,
  logIn,
  openTab,
  screenshot,
  withoutBrowser,
} from "../management/page/browser.ts";

const POLL = { interval: 250 };
const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const SERVICE_BUS = {
  AMQP_SERVICEBUS: "1",
  AMQP_SERVICEBUS_ADMIN_PORT: "none",
  AMQP_SERVICEBUS_EMULATOR_KEY: "always",
};
const QUORUM = { "x-queue-type": "quorum" };

afterAll(releaseAll);

/** The first gateway leads and judges. The operator uses the second one. */
async function deploy(settings: Readonly<Record<string, string>>) {
  const env = {
    NATS_URL: settings.NATS_URL ?? (await startNats()).url,
    AMQP_USER: "admin:secret",
    AMQP_QUEUE_TROUBLE_AFTER: "2",
    ...settings,
  };
  const leader = await bootGateway({ env });
  const gateway = await bootGateway({ env, args: ["--management-port", "0"] });
  onTestFinished(async () => void (await Promise.all([leader.stop(), gateway.stop()])));
  const http = new Http(managementUrl(gateway), "admin:secret");
  const warnings = async (): Promise<string> =>
    (await http.get("status")).troubles
      .map(({ kind, text, remedy }: Record<string, string>) => `${kind}: ${text} ${remedy}`)
      .join("\n");
  const run = (line: string) => runCommand(line.split(" "), { NATS_URL: env.NATS_URL });
  return { leader, gateway, http, warnings, run, channel: await channelOf(await open(gateway, "shop")) };
}

async function open({ port }: BootedGateway, name: string): Promise<ChannelModel> {
  const connection = await connect(`amqp://admin:secret@127.0.0.1:${port}`, {
    clientProperties: { connection_name: name },
    noDelay: true,
  });
  onTestFinished(() => connection.close().catch(() => undefined));
  return connection.on("error", () => undefined);
}

it("names dropped and waiting messages, but neither a countdown nor a deferred message", async () => {
  const { gateway, http, warnings, channel } = await deploy({ ...PROFILE, ...SERVICE_BUS });
  const celery = await channelOf(await open(gateway, "celery"));
  await celery.assertQueue("tasks");
  let prefetch = 4;
  await celery.prefetch(prefetch, true);
  await celery.consume("tasks", () => void celery.prefetch(++prefetch, true));
  await burst(channel, "tasks", 10, 1);
  await http.ask("PUT", "servicebus/deferred", { properties: { RequiresSession: true } });
  const bus = connectBus(connectionString(gateway.port));
  await bus.createSender("deferred").sendMessages({ body: "m", sessionId: "s" });
  const session = await bus.acceptNextSession("deferred");
  for (const message of await session.receiveMessages(1)) await session.deferMessage(message);
  await expect(bus.createSender("typo").sendMessages({ body: "m" })).rejects.toThrow("could not be found");
  expect((await http.get("overview")).refusals).toMatchObject([
    { code: 404, object: { kind: "entity", name: "typo" } },
  ]);
  await bus.close();

  const keeping = { ...QUORUM, "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish" };
  await channel.assertQueue("level", { messageTtl: 1_000, deadLetterExchange: "amq.topic", arguments: keeping });
  await burst(channel, "level", 20, 1);
  await expect.poll(warnings, POLL).toMatch(/^dead-letters-waiting: .* 20 dead letters.* amq.topic .* key "level".*$/);
  expect(await http.get("queues/%2F/level")).toMatchObject({
    messages: 20,
    messages_dlx: 20,
    messages_unacknowledged: 0,
  });
  expect(await http.get("hints")).toEqual([]);

  await channel.assertQueue("orders", { arguments: QUORUM });
  await channel.consume("orders", (message) => message && channel.reject(message));
  await burst(channel, "orders", 3, 1);
  await expect
    .poll(warnings, POLL)
    .toMatch(/3 messages that reached the default delivery limit of 20. Give the queue a dead-letter/);

  await channel.assertQueue("brief", { autoDelete: true });
  await burst(channel, "brief", 50, 1);
  await channel.prefetch(1);
  await channel.consume("brief", (message) => message && void channel.cancel(message.fields.consumerTag));
  await expect.poll(() => http.get("discards?queue=brief"), POLL).toMatchObject([{ reason: "deleted" }]);
});

it("without the profile: one refusal warns, a retry circle is a loop, and the next leader misses the consumer", async () => {
  const { leader, gateway, warnings, channel } = await deploy({});
  await channel.assertQueue("jobs");
  await (await channelOf(await open(leader, "worker"))).consume("jobs", () => undefined);
  await burst(channel, "jobs", 1, 1);
  await expect((await channelOf(await open(gateway, "spring"))).assertQueue("a.b")).rejects.toThrow("406");
  await expect
    .poll(warnings, POLL)
    .toMatch(/clients-refused: The client spring .* Start the gateways with AMQP_PROFILE=rabbitmq/);

  await channel.assertQueue("work", { deadLetterExchange: "", deadLetterRoutingKey: "wait" });
  await channel.assertQueue("wait", { messageTtl: 100, deadLetterExchange: "", deadLetterRoutingKey: "work" });
  await channel.consume("work", (message) => {
    if (message?.content.length === 1) channel.ack(message);
    else if (message !== null) {
      channel.reject(message, false);
      channel.sendToQueue("work", Buffer.alloc(1));
    }
  });
  await burst(channel, "work", 1, 2);
  await expect.poll(warnings, POLL).toMatch(/redelivery-loop: The queue work .* through the dead-letter exchange/);
  await channel.deleteQueue("work");
  await leader.stop();
  await expect.poll(warnings, POLL).toMatch(/consumers-missing: queue jobs/);
});

it("a NATS account without a consumer for the reader gives one warning", async () => {
  const conf = "accounts { A { jetstream { max_consumers: 2 }, users: [{ user: a, password: a }] } }\nno_auth_user: a";
  const { url } = await startNats({ conf });
  const { leader, gateway, warnings, channel } = await deploy({ ...PROFILE, NATS_URL: url });
  for (const queue of ["first", "second"]) await channel.assertQueue(queue, { arguments: QUORUM });
  await channel.assertQueue("q");
  await channel.consume("q", () => undefined, { noAck: true });
  for (let round = 0; round < 6; round++) await Promise.all([burst(channel, "q", 50, 1), sleep(500)]);
  await expect.poll(warnings, POLL).toMatch(/^limit-near: .* Raise max_consumers.*$/);
  // If the leader counts the queue before the consumer arrives, it reads the queue until that follows its consumer.
  const counts = [leader, gateway].map(
    ({ lines }) => lines.filter((line) => JSON.stringify(line).includes("maximum consumers")).length,
  );
  expect(Math.max(...counts)).toBe(1);
});

it("the command and a policymaker mute a warning without the profile, until its object is deleted", async () => {
  const { http, warnings, run, channel } = await deploy(SERVICE_BUS);
  await channel.assertQueue("reports");
  await burst(channel, "reports", 2, 1);
  await channel.consume("reports", () => undefined);
  await expect.poll(warnings, POLL).toMatch(/^consumers-stuck/);
  expect(await run("mute set consumers-stuck --queue reports")).toMatchObject({ code: 0 });
  expect(await run("status")).toMatchObject({ code: 0 });
  expect(await http.get("hints?queue=reports")).toMatchObject([{ kind: "consumers-stuck", muted: true }]);

  await http.ask("PUT", "users/pat", { password: "p", tags: "policymaker" });
  const put = async (path: string, body: object = {}): Promise<number> =>
    (await new Http(http.url, "pat:p").ask("PUT", `mutes/%2F/${path}`, body)).status;
  expect(await put("queue/reports/consumers-stuck")).toBeOneOf([401, 403]);
  await http.ask("PUT", "permissions/%2F/pat", { configure: ".*", write: ".*", read: ".*" });
  expect(await put("queue/reports/consumers-stuck", { after: 3 })).toBe(204);
  await expect.poll(warnings, POLL).toMatch(/^consumers-stuck/);
  for (const path of ["queue/reports/queue-stalled", "queue/reports/typo", "constructor/reports/consumers-stuck"])
    expect(await put(path), path).toBe(400);
  expect(await put("queue/reports/consumers-stuck", { after: -1 })).toBe(400);
  expect(await put("queue/missing/consumers-stuck")).toBe(404);
  expect(await put("exchange/amq.topic/messages-unroutable")).toBe(204);

  await http.ask("PUT", "servicebus/jobs", {});
  expect(await run("mute set consumers-missing --entity Jobs --after 60")).toMatchObject({ code: 0 });
  expect(await http.get("mutes")).toMatchObject([{ after: 3 }, { after: null }, { type: "entity", after: 60 }]);
  await http.ask("DELETE", "servicebus/jobs");
  await channel.deleteQueue("reports");
  await channel.assertQueue("reports");
  expect(await run("mute delete messages-unroutable --exchange amq.topic")).toMatchObject({ code: 0 });
  expect(await http.get("mutes")).toEqual([]);
  await expect.poll(async () => JSON.parse((await run("mute list")).out), POLL).toEqual([]);
});

it("status groups one warning on many queues, and a pattern mutes them, also later ones", async () => {
  const { http, warnings, run, channel } = await deploy(PROFILE);
  const hang = async (queue: string): Promise<void> => {
    await channel.assertQueue(queue);
    await burst(channel, queue, 2, 1);
    await channel.consume(queue, () => undefined);
  };
  for (let device = 1; device <= 6; device++) await hang(`device.${device}`);
  await expect.poll(async () => (await http.get("status")).troubles, POLL).toHaveLength(6);
  const { out } = await run("status");
  expect(out.match(/consumers-stuck/g)).toHaveLength(1);
  expect(out).toContain("for 5 more: device.2, device.3");
  expect((await http.ask("PUT", "mutes/%2F/queue-pattern/(/consumers-stuck", {})).status).toBe(400);
  expect(await run("mute set consumers-stuck --queue ^device[.] --pattern")).toMatchObject({ code: 0 });
  for (const queue of ["device.7", "my.device.8"]) await hang(queue);
  await expect.poll(() => http.get("hints?queue=device.7"), POLL).toMatchObject([{ muted: true }]);
  await expect
    .poll(async () => (await http.get("status")).troubles, POLL)
    .toMatchObject([{ labels: { queue: "my.device.8" } }]);
  expect(await http.get("mutes")).toMatchObject([{ type: "queue-pattern", name: "^device[.]" }]);
  expect((await http.ask("DELETE", "mutes/%2F/queue-pattern/%5Edevice%5B.%5D/consumers-stuck")).status).toBe(204);
  await expect.poll(warnings, POLL).toContain("device.7");
});

it("overdue messages behind a long delay, and a user near its limit, are warnings", async () => {
  const { http, gateway, channel, warnings } = await deploy(PROFILE);
  await channel.assertQueue("work");
  await channel.consume("work", () => undefined, { noAck: true });
  for (const [queue, expirations] of Object.entries({ blocked: [86_400_000, 10], patient: [3_600_000, 86_400_000] })) {
    await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: "work" });
    for (const expiration of expirations) channel.sendToQueue(queue, Buffer.from("m"), { expiration });
  }
  await expect.poll(warnings, POLL).toMatch(/^due-message-late.*queue blocked .* overdue/);
  await http.ask("PUT", "user-limits/admin/max-connections", { value: 20 });
  for (let count = 0; count < 16; count++) await open(gateway, "leak");
  await expect.poll(warnings, POLL).toMatch(/limit-near.*The user admin has 1\d of its 20 connections/);
  expect(await warnings()).not.toContain("patient");
});

it.skipIf(withoutBrowser)("the page groups repeats, shows a consumer's last error, and mutes its warning", async () => {
  const { leader, gateway, http, channel } = await deploy(PROFILE);
  await channel.assertQueue("mail");
  await burst(channel, "mail", 5, 1);
  const mailer = await channelOf(await open(gateway, "mailer"));
  await mailer.prefetch(1);
  await mailer.consume(
    "mail",
    (message) => message?.fields.deliveryTag === 1 && [mailer.ack(message), mailer.ack(message)],
  );
  for (const each of [leader, gateway]) {
    const connection = await open(each, "<b>probe</b>");
    for (let count = 0; count < 60; count++)
      await expect((await channelOf(connection)).checkQueue("gone")).rejects.toThrow("404");
  }
  for (const key of ["rare", ...Array(200).fill("page.viewed")])
    channel.publish("amq.topic", key, Buffer.from("m"), { messageId: `id-${key}` });

  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(http.url);
  await logIn(page, "admin", "secret");
  const rows = (name: string) =>
    expect.poll(() => page.getByRole("table", { name }).locator("tbody tr").allInnerTexts(), POLL);
  await rows("Recent client errors").toEqual([
    expect.stringMatching(/<b>probe<\/b>.*\s120\s/s),
    expect.stringMatching(/settle each delivery once.*mailer/s),
  ]);
  await page
    .getByRole("article")
    .getByText(/406 unknown delivery tag 1 .client mailer/)
    .waitFor();
  await screenshot(page, "warning-with-error");
  await act(page, "Mute", { "Still warn after (minutes)": "90" });
  await page.getByRole("link", { name: "Healthy" }).waitFor();
  await rows("Muted warnings").toEqual([expect.stringMatching(/queue mail.*consumers-missing/s)]);
  await page.goto(`${http.url}/#/queues/%2F/mail`);
  await openTab(page, "Settings");
  await page.getByRole("note").getByText("Muted", { exact: true }).waitFor();
  expect(await faultsOf(page)).toEqual([]);
  await screenshot(page, "warning-muted");
  await act(page, /^Unmute/);
  await page.getByRole("link", { name: "1 warning" }).waitFor();

  await page.goto(`${http.url}/#/exchanges/%2F/amq.topic/discarded`);
  await rows("Discarded messages").toEqual([expect.stringMatching(/201 messages.*page.viewed × 200.*rare × 1.*shop/s)]);
  await screenshot(page, "discard-groups");
  await page.getByLabel("Message id or routing key").fill("id-rare");
  await rows("Discarded messages").toEqual([expect.stringMatching(/^id-rare/)]);
});
