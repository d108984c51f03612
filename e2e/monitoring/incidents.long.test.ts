// Causes the everyday incidents of clients on two gateways, and follows each from the page to its cause.
import { readFileSync } from "node:fs";
import { connect as connectTo } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { channelOf } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { burst, MIB } from "../harness/sites/site.ts";
import { faultsOf, openTab, screenshot } from "../management/page/browser.ts";
import { expectReported, openOverview, withoutTools } from "./reported.ts";

afterAll(releaseAll);

it.skipIf(withoutTools)(
  "reports missing, stuck and looping consumers and blocked publishers, with queue and client",
  async () => {
    const nats = await startNats();
    const entities = [
      ...["unread", "held"].map((Name) => ({ Name })),
      { Name: "abandoned", Properties: { MaxDeliveryCount: 2_000 } },
      { Name: "small", Properties: { MaxSizeInMegabytes: 1 } },
    ];
    const env = {
      ...{ NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", AMQP_STREAM_MAX_BYTES: "4MiB" },
      ...{ AMQP_SERVICEBUS_CONFIG: entityFile(entities), AMQP_SERVICEBUS_EMULATOR_KEY: "always" },
      ...{ AMQP_SERVICEBUS_ADMIN_PORT: "none", AMQP_QUEUE_TROUBLE_AFTER: "2" },
    };
    const args = ["--ops-port", "0", "--management-port", "0"];
    // The first gateway leads and judges the queues. The consumers are on the second one.
    const [gateway, second] = [await startGateway({ env, args }), await startGateway({ env, args })];
    const http = new Http(managementUrl(gateway), "admin:secret");
    const texts = async (): Promise<string> => JSON.stringify((await http.get("status")).troubles);
    const open = async (name: string, { port } = second) => {
      const connection = await connectTo(`amqp://admin:secret@127.0.0.1:${port}`, {
        clientProperties: { connection_name: name },
      });
      onTestFinished(() =>
        connection
          .on("error", () => undefined)
          .close()
          .catch(() => undefined),
      );
      return connection.on("error", () => undefined);
    };
    await http.ask("PUT", "cluster-name", { name: "shop-eu" });
    await http.ask("PUT", "policies/%2F/lengths", { pattern: "^bounded$", definition: { "max-length": 1000 } });

    const channel = await channelOf(await open("shop", gateway));
    const retry = { deadLetterExchange: "", deadLetterRoutingKey: "work" };
    const queues = {
      ...{ orphan: {}, hung: {}, poison: {}, work: {}, dead: {} },
      source: { deadLetterExchange: "", deadLetterRoutingKey: "dead" },
      bounded: { maxLength: 2, overflow: "reject-publish" },
      retry: { ...retry, messageTtl: 3_600_000 },
      backoff: retry,
      events: { arguments: { "x-queue-type": "stream" } },
    };
    for (const [name, options] of Object.entries(queues)) await channel.assertQueue(name, options);
    const consume = async (name: string, queue: string, outcome?: "ack" | "nack") => {
      const connection = await open(name);
      const consuming = await connection.createChannel();
      await consuming.prefetch(1);
      await consuming.consume(queue, (message) => {
        const settle = async (): Promise<unknown> => message && outcome && consuming[outcome](message);
        setTimeout(() => settle().catch(() => undefined), 20);
      });
      return connection;
    };
    await consume("worker", "work", "ack");
    const hung = await consume("<b>billing</b>", "hung");
    await consume("mailer", "poison", "nack");

    const [sending, receiving] = [connect(connectionString(gateway.port)), connect(connectionString(second.port))];
    const senders = entities.map(({ Name }) => sending.createSender(Name));
    for (const sender of senders) await sender.sendMessages({ body: "m" });
    await receiving.createReceiver("held").receiveMessages(1);
    const abandoning = receiving.createReceiver("abandoned");
    let isRunning = true;
    const traffic = (async () => {
      while (isRunning) {
        for (const queue of Object.keys(queues)) if (queue !== "source") await burst(channel, queue, 1, 1);
        for (const sender of senders.slice(0, 2)) await sender.sendMessages({ body: "m" });
        await senders[3]?.sendMessages({ body: Buffer.alloc(MIB / 5) }).catch(() => undefined);
        for (const message of await abandoning.receiveMessages(1)) await abandoning.abandonMessage(message);
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    })();

    const page = await openOverview(gateway, "admin", "secret");
    await expectReported([gateway, second], nats.url, page, [
      ["consumers-missing", "queue orphan in vhost / has \\d+ ready", "AmqpConsumersMissing"],
      ["consumers-missing", "entity unread", "AmqpConsumersMissing"],
      ["consumers-stuck", "queue hung .* client <b>billing</b> .user admin, 127", "AmqpConsumersStuck"],
      ["consumers-stuck", "entity held .*1 unacknowledged.* client .*127", "AmqpConsumersStuck"],
      ["redelivery-loop", "queue poison .* client mailer", "AmqpRedeliveryLoop"],
      ["redelivery-loop", "entity abandoned .* client .*127", "AmqpRedeliveryLoop"],
      ["publishers-blocked", "client shop .* queue bounded .* length limit", "AmqpPublishersBlocked"],
      ["publishers-blocked", "client .*127.* entity small", "AmqpPublishersBlocked"],
    ]);
    const { troubles } = await http.get("status");
    const quiet = ["work", "retry", "backoff", "events", "dead", "source"];
    expect(
      troubles.filter(
        ({ kind, labels }: (typeof troubles)[0]) => quiet.includes(labels.queue) && kind !== "dead-letters-growing",
      ),
    ).toEqual([]);
    isRunning = false;
    await traffic;
    expect(await page.title()).toBe("Overview – shop-eu");
    expect(await faultsOf(page)).toEqual([]);
    await screenshot(page, "incidents");

    // From the trouble to the queue, and on to the connection.
    await page.setViewportSize({ width: 390, height: 844 });
    // The charts follow the new width in a later frame.
    await expect.poll(() => page.evaluate("document.documentElement.scrollWidth")).toBe(390);
    await screenshot(page, "incidents-phone");
    await page
      .getByRole("article")
      .filter({ hasText: "Queue hung" })
      .getByRole("link", { name: "Show consumers" })
      .click();
    await expect
      .poll(() => page.getByRole("article").allTextContents())
      .toEqual([expect.stringMatching(/queue hung/i)]);
    await expect
      .poll(() => page.getByRole("region", { name: "Unacknowledged messages" }).textContent())
      .toMatch(/<b>billing<\/b>.*#\d+ hung/s);
    await openTab(page, "Messages");
    await page.locator("li summary").first().click();
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Download" }).click(),
    ]);
    expect(readFileSync(await download.path())).toEqual(Buffer.alloc(1));
    await screenshot(page, "incident-queue-phone");
    await page.getByRole("link", { name: "Open connection" }).click();
    await expect
      .poll(() => page.locator("tbody tr").allTextContents())
      .toEqual([expect.stringMatching("^<b>billing</b>.*running")]);
    await hung.close();
    await expect.poll(texts).toMatch(/queue hung [^"]* no consumer [^"]* the last was client <b>billing/);
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.goto(`${http.url}/#/queues/%2F/bounded/settings`);
    await page.getByText("Overridden: max-length").waitFor();
    await page.getByRole("link", { name: "lengths" }).waitFor();
    await screenshot(page, "incident-policy");

    // A publisher without confirms fills the storage.
    const flooding = await (await open("importer", gateway)).createChannel();
    for (let count = 0; count < 96; count++) flooding.sendToQueue("orphan", Buffer.alloc(MIB / 16));
    await page.getByRole("link", { name: "Connections" }).click();
    await expectReported([gateway, second], nats.url, page, [["storage-full", "stream AMQP", "AmqpStorageFull"]]);
    await expect.poll(texts).toMatch(/client importer [^"]* storage is full"/);
    await page.getByRole("row", { name: /importer.* blocked / }).waitFor();
    await page.getByRole("link", { name: /^\d+ critical, \d+ warnings$/ }).waitFor();
    await screenshot(page, "incident-blocked");
    await page.getByRole("navigation").getByRole("link", { name: "Storage" }).click();
    const largest = page.getByRole("region", { name: "Largest queues and entities" }).getByRole("link").first();
    await expect.poll(() => largest.textContent()).toBe("orphan");
    await page.getByRole("link", { name: "Queues" }).click();
    await page.getByRole("row", { name: /^orphan .*Fills the storage/ }).waitFor();

    await Promise.all([sending.close(), receiving.close()]);
    for (const queue of Object.keys(queues))
      await until(async () => (await http.ask("DELETE", `queues/%2F/${queue}`)).status < 500);
    await expect.poll(texts).not.toMatch(/vhost|blocked|storage-full/);
  },
);
