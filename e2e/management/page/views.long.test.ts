// The page in a real browser: what each view shows, by keyboard, in light and dark, and what names and other sites can
// do to it.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type ChannelModel, connect } from "amqplib";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { inImage } from "../../security/logins/image.ts";
import {
  brokenAddressesOf,
  cancel,
  type Fields,
  faultsOf,
  fill,
  launchBrowser,
  logIn,
  openTab,
  overlapsOf,
  screenshot,
  withoutBrowser,
} from "./browser.ts";

/** A name that would be markup. */
const EVIL = `<img src=x onerror="document.title='owned'">`;

const VIEWS = [
  ["overview", "", "404 no-queue"],
  ["queues", "queues/%2F", "archive"],
  ["queue", "queues/%2F/invoices/routing", "*.paid"],
  ["owned-queue", "queues/%2F/archive", "rabbit@"],
  ["exchanges", "exchanges/%2F", "amq.topic"],
  ["exchange", "exchanges/%2F/orders?key=eu.paid", "invoices"],
  ["connections", "connections/%2F", "AMQP 0-9-1"],
  ["channels", "channels/%2F", "Consumer prefetch"],
  ["storage", "storage", "KV_amqp"],
  ["check", "check", "has all permissions that a gateway needs"],
] as const;

describe.skipIf(withoutBrowser !== undefined)("the page", () => {
  let url: string;
  let connection: ChannelModel;
  let browser: Browser;

  beforeAll(async () => {
    const args = ["--management-port", "0", "--names", "escaped", "--vhosts", "acme"];
    const gateway = await bootGateway({ args });
    url = managementUrl(gateway);
    browser = await launchBrowser();
    connection = await connect(gateway.url, { clientProperties: { connection_name: "archiver" } });
    const channel = await connection.createConfirmChannel();
    await channel.assertExchange("orders", "topic");
    for (const name of ["invoices", "archive", EVIL]) await channel.assertQueue(name);
    await channel.bindQueue("invoices", "orders", "*.paid");
    await channel.bindQueue("archive", "orders", "#");
    await channel.bindQueue(EVIL, "orders", EVIL);
    for (let n = 0; n < 30; n++)
      channel.publish("orders", "eu.paid", Buffer.from(`{"order":${n}}`), { contentType: "application/json" });
    channel.publish("orders", EVIL, Buffer.from(EVIL), { headers: { [EVIL]: EVIL } });
    await channel.waitForConfirms();
    await channel.prefetch(5);
    await channel.consume("archive", () => undefined, { consumerTag: "slow" });
    const refused = await connection.createChannel();
    refused.on("error", () => undefined);
    await refused.checkQueue("missing").catch(() => undefined);
  });
  afterAll(async () => {
    await browser?.close();
    await connection?.close();
    await releaseAll();
  });

  /** Logged in. */
  async function open(options: BrowserContextOptions = {}): Promise<Page> {
    const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, ...options });
    const page = await context.newPage();
    await page.goto(url);
    await logIn(page, "guest", "guest");
    return page;
  }

  it.each(["light", "dark"] as const)("shows each view in %s colours, and axe-core finds no fault", async (scheme) => {
    const page = await open({ colorScheme: scheme });
    for (const [name, place, text] of VIEWS) {
      await page.goto(`${url}/#/${place}`);
      await page.getByText(text).filter({ visible: true }).first().waitFor();
      await screenshot(page, `${name}-${scheme}`);
      expect(await faultsOf(page), name).toEqual([]);
    }
    await page.context().close();
  });

  it("asks for the login again after its timeout, which a reload does not restart", async () => {
    const conf = "management.login_session_timeout = 60";
    const gateway = await bootGateway(inImage(conf));
    const page = await browser.newPage();
    await page.clock.install();
    await page.goto(managementUrl(gateway));
    await logIn(page, "guest", "guest");
    await page.clock.fastForward("40:00");
    await page.reload();
    await page.getByRole("button", { name: "Log out" }).waitFor();
    await page.clock.fastForward("21:00");
    await page.getByLabel("Password").waitFor();
    expect(await page.evaluate("JSON.stringify(sessionStorage)")).not.toContain(btoa("guest:guest"));
    await page.close();
    await gateway.stop();
  });

  it("breaks no address on a phone, and keeps the labels of its chart apart", async () => {
    const page = await open({ viewport: { width: 390, height: 844 } });
    // The last minute began 15 seconds after the first label.
    await page.clock.setFixedTime(new Date("2026-12-24T02:32:35"));
    await page.reload();
    await page.getByText("404 no-queue").waitFor();
    expect(await overlapsOf(page)).toEqual([]);
    for (const place of ["", "queues/%2F/archive/consumers", "connections/%2F", "channels/%2F"]) {
      await page.goto(`${url}/#/${place}`);
      await page
        .getByText(/127\.0\.0\.1:\d+/)
        .first()
        .waitFor();
      expect(await brokenAddressesOf(page), place).toEqual([]);
    }
    await page.context().close();
  });

  it("folds its sidebar into a menu on a phone", async () => {
    const page = await open({ viewport: { width: 390, height: 844 } });
    const [menu, views] = [page.getByRole("button", { name: "Menu" }), page.getByRole("navigation", { name: "Views" })];
    expect(await views.isVisible()).toBe(false);
    await menu.press("Enter");
    await page.keyboard.press("Tab");
    expect(await page.locator(":focus").textContent()).toBe("Overview");
    await page.keyboard.press("Escape");
    expect(await views.isVisible()).toBe(false);
    await menu.click();
    await views.getByRole("link", { name: "Queues" }).click();
    await page.getByRole("link", { name: "archive" }).waitFor();
    expect(await views.isVisible()).toBe(false);
    await page.context().close();
  });

  it("gives a tab an address that survives a reload, and names a consumer's client", async () => {
    const page = await open();
    await page.goto(`${url}/#/queues/%2F/archive`);
    await openTab(page, "Consumers");
    await page.reload();
    expect(await page.getByRole("region", { name: "Consumers" }).textContent()).toMatch(/archiver.*slow/);
    await page.context().close();
  });

  it("marks the single active consumer, and shows a connection's heartbeat timeout", async () => {
    const gateway = await bootGateway({ args: ["--management-port", "0", "--profile", "rabbitmq"] });
    const client = await connect(`amqp://127.0.0.1:${gateway.port}?heartbeat=25`);
    const channel = await client.createChannel();
    await channel.assertQueue("single", { arguments: { "x-single-active-consumer": true } });
    for (const consumerTag of ["first", "second"]) await channel.consume("single", () => undefined, { consumerTag });
    const page = await browser.newPage();
    await page.goto(`${managementUrl(gateway)}/#/queues/%2F/single`);
    await logIn(page, "guest", "guest");
    await openTab(page, "Consumers");
    const consumers = page.getByRole("region", { name: "Consumers" });
    await expect.poll(() => consumers.textContent()).toMatch(/firstsingle active.*secondwaiting/);
    await consumers.getByRole("link").first().click();
    await expect.poll(() => page.textContent("main")).toContain("Heartbeat timeout25 s");
    await page.close();
    await client.close();
    await gateway.stop();
  });

  it("says before the login that any user may enter", async () => {
    const page = await browser.newPage();
    await page.goto(url);
    await page.getByText("Any user and password are accepted.").waitFor();
    await page.close();
  });

  it("sorts connections and channels by the name that it shows", async () => {
    const gateway = await bootGateway({ args: ["--management-port", "0"] });
    const clients: ChannelModel[] = [];
    for (const letter of "cebfad")
      clients.push(await connect(gateway.url, { clientProperties: { connection_name: `client-${letter}` } }));
    for (const client of clients) await client.createChannel();
    for (const list of ["connections", "channels"]) {
      const page = await browser.newPage();
      await page.goto(`${managementUrl(gateway)}/#/${list}/%2F`);
      await logIn(page, "guest", "guest");
      await page.getByText("client-a").waitFor();
      const names = await page.getByText(/^client-.$/).allTextContents();
      expect(names, list).toEqual([..."abcdef"].map((letter) => `client-${letter}`));
      await page.close();
    }
    for (const client of clients) await client.close();
  });

  it("names the virtual host that has nothing to show", async () => {
    const page = await open();
    await page.goto(`${url}/#/connections/acme`);
    await page.getByText("No client is connected to virtual host acme.").waitFor();
    await page.context().close();
  });

  it("starts in the user's own virtual host, and neither overwrites nor rounds", async () => {
    const args = ["--management-port", "0", "--profile", "rabbitmq", "--servicebus"];
    const own = managementUrl(await bootGateway({ args, env: { AMQP_USER: "admin:secret-1" } }));
    const http = new Http(own, "admin:secret-1");
    await http.ask("PUT", "vhosts/shop.prod", {});
    await http.ask("PUT", "users/shop", { password: "shop", tags: "management" });
    await http.ask("PUT", "permissions/shop.prod/shop", { configure: ".*", write: ".*", read: ".*" });
    await http.ask("PUT", "queues/shop.prod/carts", {});
    await http.ask("PUT", "policies/%2F/ttl", { pattern: "^a", definition: { "message-ttl": 1 } });
    for (const [method, path, body] of [
      ["PUT", "queues/shop.prod/bad", { arguments: { "x-max-length": "many" } }],
      ["POST", "queues/shop.prod/carts/move", { to_exchange: "nope" }],
    ] as const)
      expect((await http.ask(method, path, body)).body.reason).toContain("in vhost 'shop.prod'");

    const page = await browser.newPage();
    const dialog = page.getByRole("dialog");
    const submit = async (fields: Fields): Promise<void> => {
      await fill(dialog, fields);
      await dialog.locator("[type=submit]").click();
    };
    await page.goto(own);
    await logIn(page, "shop", "shop");
    await page.getByRole("link", { name: "Queues" }).first().click();
    await page.getByText("Virtual host shop.prod").waitFor();
    await page.getByRole("link", { name: "carts" }).click();
    await page.getByRole("button", { name: "Publish" }).click();
    expect(await page.getByRole("link", { name: "Service Bus" }).count()).toBe(0);
    await submit({ "Add header": { id: 1 }, "Value of id": "9007199254740993" });
    await dialog.getByText("9007199254740993 in id would be rounded").waitFor();
    await submit({ "Type of id": "text", "Other property": { headers: 2 } });
    await dialog.getByText("Enter headers in their own fields").waitFor();
    await cancel(page);

    await page.getByRole("button", { name: "Log out" }).click();
    await logIn(page, "admin", "secret-1");
    await page.goto(`${own}/#/policies/%2F`);
    await page.getByRole("button", { name: "New policy" }).click();
    await submit({ Name: "ttl", Pattern: "^b", "+Message TTL": "2" });
    await dialog.getByText("The policy ttl already exists").waitFor();
    await cancel(page);
    await page.getByRole("link", { name: "Users" }).click();
    await page.getByRole("button", { name: "New user" }).click();
    await submit({ Name: "shop", Password: "other" });
    await dialog.getByText("The user shop already exists").waitFor();
    await page.close();
  });

  it("is used by keyboard", async () => {
    const page = await open();
    await page.getByRole("link", { name: "Queues" }).press("Enter");
    await expect.poll(() => page.locator(":focus").textContent()).toBe("Queues");
    await page.getByRole("button", { name: "Ready" }).press("Enter");
    const first = page.getByRole("row").nth(1);
    await expect.poll(() => first.textContent()).toContain("invoices");
    await page.getByRole("button", { name: "Ready" }).press("Enter");
    await expect.poll(() => first.textContent()).toContain("<img");
    await page.getByLabel("Name contains").fill("arch");
    await expect.poll(() => page.getByRole("status").textContent()).toBe("1 of 3 queues");
    await page.getByRole("link", { name: "archive" }).press("Enter");
    await page.getByRole("link", { name: "Messages" }).press("Enter");
    const messages = page.getByRole("list", { name: "Messages" }).getByRole("listitem");
    await expect.poll(() => messages.count()).toBe(20);
    expect(await messages.first().textContent()).toContain('{"order":5}');
    await page.getByRole("button", { name: "Next" }).press("Enter");
    await expect.poll(() => messages.first().textContent()).toContain('{"order":25}');
    await page.goBack();
    await page.goBack();
    await expect.poll(() => page.getByLabel("Name contains").inputValue()).toBe("arch");
    await page.context().close();
  });

  it("gets one page of a long list, however many there are", async () => {
    const channel = await connection.createChannel();
    await Promise.all(Array.from({ length: 150 }, (_, n) => channel.assertQueue(`long-${n}`)));
    const page = await open();
    await page.getByRole("link", { name: "Queues" }).click();
    await page.getByLabel("Name contains").fill("long-");
    await page.getByText("Page 1 of 2").waitFor();
    expect(await page.getByRole("row").count()).toBe(101);
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByText("Page 2 of 2").waitFor();
    expect(await page.getByRole("row").count()).toBe(51);
    await Promise.all(Array.from({ length: 150 }, (_, n) => channel.deleteQueue(`long-${n}`)));
    await page.context().close();
  });

  it("takes names, keys and messages for text", async () => {
    const page = await open();
    await page.getByRole("link", { name: "Queues" }).click();
    await page.getByRole("link", { name: EVIL }).click();
    await openTab(page, "Messages");
    await page.locator("summary").click();
    await expect.poll(() => page.getByText(EVIL).count()).toBeGreaterThan(4);
    expect(await page.locator("img").count()).toBe(1);
    expect(await page.title()).toBe(`Queue ${EVIL} – amqp`);
    await page.context().close();
  });

  it("weighs less than 100 KB until it is first seen, all of it from the gateway", async () => {
    const context = await browser.newContext();
    const page = await context.newPage();
    const sizes: Promise<number>[] = [];
    const origins = new Set<string>();
    page.on("requestfinished", (request) => {
      origins.add(new URL(request.url()).origin);
      sizes.push(request.sizes().then((size) => size.responseBodySize + size.responseHeadersSize));
    });
    await page.goto(url);
    await page.getByLabel("User").waitFor();
    const octets = (await Promise.all(sizes)).reduce((all, size) => all + size, 0);
    expect(octets).toBeGreaterThan(10_000);
    expect(octets).toBeLessThan(100_000);
    expect([...origins]).toEqual([url]);
    await context.close();
  });

  it("lets no page of another site use the login that the browser knows", async () => {
    const context = await browser.newContext({ httpCredentials: { username: "guest", password: "guest" } });
    const page = await context.newPage();
    await page.goto(`${url}/api/whoami`);
    expect(await page.textContent("body")).toContain("guest");
    const site = createServer((_, response) => response.end("a page of somebody else's")).listen(0, "127.0.0.1");
    await once(site, "listening");
    await page.goto(`http://localhost:${(site.address() as AddressInfo).port}`);
    const path = `${url}/api/exchanges/%2F/amq.default/publish`;
    const body = JSON.stringify({ routing_key: "invoices", payload: "forged" });
    await page.evaluate(
      ([to = "", text = ""]) => fetch(to, { method: "POST", mode: "no-cors", credentials: "include", body: text }),
      [path, body],
    );
    expect((await new Http(url).get("queues/%2F/invoices")).messages).toBe(30);
    site.close();
    await context.close();
  });
});
