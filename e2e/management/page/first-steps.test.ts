// A new user in a real browser: connects with the page's strings, sends a message, and finds the ones that were lost or
// that loop.
// biome-ignore-all lint/performance/useDomNodeTextContent: the tests check the text as it is rendered
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type ConfirmChannel, connect } from "amqplib";
import type { Browser, Page } from "playwright-core";
import rhea from "rhea";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { connectionString, connect as connectServiceBus } from "../../harness/servicebus/namespace.ts";
import { act, faultsOf, launchBrowser, logIn, openTab, withoutBrowser } from "./browser.ts";

describe.skipIf(withoutBrowser !== undefined)("the first steps on the page", () => {
  let gateway: BootedGateway;
  let http: Http;
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    const args = ["--management-port", "0", "--profile", "rabbitmq", "--servicebus", "--vhosts", "shop"];
    gateway = await bootGateway({ args, env: { AMQP_QUEUE_TROUBLE_AFTER: "2" } });
    http = new Http(managementUrl(gateway));
    browser = await launchBrowser();
    page = await browser.newPage({ permissions: ["clipboard-read", "clipboard-write"] });
    await page.goto(http.url);
    await logIn(page, "guest", "guest");
  });
  afterAll(async () => {
    await browser?.close();
    await releaseAll();
  });

  const show = (place: string) => page.goto(`${http.url}/#/${place}`);
  const rowsOf = (name: string) => page.getByRole("region", { name, exact: true }).locator("tbody tr").allInnerTexts();
  const expectRows = (name: string, ...rows: readonly RegExp[]) =>
    expect.poll(() => rowsOf(name)).toEqual(rows.map((row) => expect.stringMatching(row)));

  async function open(url = `${gateway.url}/shop`): Promise<ConfirmChannel> {
    const connection = await connect(url, { clientProperties: { connection_name: "checkout" } });
    onTestFinished(() => connection.close());
    return await connection.createConfirmChannel();
  }

  it("an empty broker offers a first message, and a working connection string for each protocol", async () => {
    const copy = async (name: string): Promise<string> => {
      await page.getByRole("region", { name }).getByRole("button", { name: "Copy" }).click();
      await page.getByRole("region", { name }).getByText("Copied").waitFor();
      return await page.evaluate("navigator.clipboard.readText()");
    };
    const [url, url10, serviceBus] = [
      await copy("AMQP 0-9-1"),
      await copy("AMQP 1.0"),
      await copy("Azure Service Bus"),
    ];
    expect(await faultsOf(page)).toEqual([]);
    await act(page, "Send a first message");
    await page.getByRole("listitem").getByText("Hello, world!").waitFor();
    expect(await (await open(url)).checkQueue("hello")).toMatchObject({ messageCount: 1 });

    const { hostname: host, port, username, password } = new URL(url10);
    const connection = rhea
      .create_container()
      .connect({ host, port: Number(port), username, password, reconnect: false });
    const [{ message }] = await once(connection.open_receiver("/queues/hello"), "message");
    connection.close();
    expect(String(message.body.content)).toBe("Hello, world!");

    await http.ask("PUT", "servicebus/first", { kind: "queue" });
    await connectServiceBus(serviceBus).createSender("first").sendMessages({ body: "x" });
    expect(await http.get("servicebus/first")).toMatchObject({ active: 1 });
  });

  it("counts discards by exchange, channel and queue, and finds a message by its id or key", async () => {
    const channel = await open();
    await channel.assertExchange("parcels", "topic");
    await channel.assertQueue("labels", { maxLength: 1, deadLetterExchange: "absent" });
    await channel.bindQueue("labels", "parcels", "parcel.created");
    for (const messageId of ["a-1", "a-2", "a-3"])
      channel.publish("parcels", "parcel.created", Buffer.from("x"), { messageId });
    channel.publish("parcels", "parcels.created", Buffer.from("x"), { messageId: "<b>b-1</b>" });
    await channel.waitForConfirms();
    const unroutable = /^<b>b-1<\/b>\s+parcels\.created via parcels.*Unroutable.*checkout/s;

    await show("discarded/%2F?all=1");
    await page.getByLabel("Message id or routing key").fill("a-2");
    await expectRows("Discarded messages", /^a-2.*queue labels\s+shop\s+Length limit/s);
    await page.getByLabel("Message id or routing key").fill("parcels.");
    await expectRows("Discarded messages", unroutable);
    expect(await faultsOf(page)).toEqual([]);
    await page.getByLabel("Reason").selectOption("Expired");
    await expectRows("Discarded messages", /^No recently/);

    await show("channels/shop");
    await expect.poll(() => page.locator("[data-title=Discarded]").allInnerTexts()).toEqual(["1"]);
    await show("exchanges/shop");
    await page.getByRole("link", { name: "1 discarded" }).click();
    await expectRows("Discarded messages", unroutable);
    await show("queues/shop");
    await page.getByRole("link", { name: "2 discarded" }).click();
    await expectRows("Totals by reason", /^Length limit\s+2\s+0$/);
    await openTab(page, "Settings");
    await page.getByRole("definition").getByText("does not exist").waitFor();
    await page.getByRole("article").getByRole("link", { name: "Show discarded messages" }).click();
    await expectRows("Discarded messages", /^2 messages/);
    await page.getByRole("button", { name: "Show each message" }).click();
    await expectRows("Discarded messages", /^a-/, /^a-/);
  });

  it("lists the message that a topic without subscriptions has discarded", async () => {
    await http.ask("PUT", "servicebus/news", { kind: "topic" });
    await http.ask("POST", "servicebus/news/send", { payload: "x", properties: { message_id: "n-1" } });
    await show("servicebus");
    await page.getByRole("link", { name: "1 discarded" }).click();
    await expectRows("Discarded messages", /^n-1.*Unroutable/s);
  });

  it("leads from the warning to a looping message, and moves only that one", async () => {
    const channel = await open();
    for (const queue of ["mail", "parked"]) await channel.assertQueue(queue);
    for (const body of ["poison", "innocent"]) channel.sendToQueue("mail", Buffer.from(body));
    await channel.prefetch(1);
    const { promise: unblocked, resolve } = Promise.withResolvers<string>();
    await channel.consume("mail", (message) => {
      if (message?.content.includes("poison")) setTimeout(() => channel.nack(message), 50);
      else resolve(String(message?.content));
    });
    await show("");
    await page.getByRole("link", { name: "Show looping messages" }).click();
    await page
      .getByRole("list", { name: "Looping messages" })
      .getByText(/returned \d+ times/)
      .click();
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Download" }).click(),
    ]);
    expect(readFileSync(await download.path(), "utf8")).toBe("poison");
    expect(await faultsOf(page)).toEqual([]);
    expect(await act(page, /^Move message/, { Target: "parked" })).toBe("Moved 1 message.");
    expect(await unblocked).toBe("innocent");
    expect(await http.get("queues/shop/parked/peek")).toMatchObject([{ payload: "poison" }]);
  });

  it("deletes a looping Service Bus message while a receiver holds it", async () => {
    await http.ask("PUT", "servicebus/jobs", { kind: "queue" });
    const client = connectServiceBus(connectionString(gateway.port));
    await client.createSender("jobs").sendMessages({ body: "poison" });
    const receiver = client.createReceiver("jobs");
    for (let round = 0; round < 3; round++)
      for (const message of await receiver.receiveMessages(1)) await receiver.abandonMessage(message);
    await receiver.receiveMessages(1);
    await client.createSender("jobs").sendMessages({ body: "innocent" });
    await show("servicebus/jobs/messages");
    expect(await act(page, /^Delete message/)).toBe("Deleted 1 message.");
    expect(await receiver.peekMessages(5)).toMatchObject([{ body: "innocent" }]);
  });
});
