// An operator fixes an incident in a real browser: finds a poison message, reads why it died, repairs it and sends it
// back.
// biome-ignore-all lint/performance/useDomNodeTextContent: the tests check the text as it is rendered
import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { connect as connectAmqp } from "amqplib";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { fillEntity, fillQueue, HAYSTACK_MESSAGES, NEEDLE } from "../haystack.ts";
import { declareWork, poison, poisonEntity, type Site, startSite } from "../incident.ts";
import {
  act,
  cancel,
  type Fields,
  faultsOf,
  fill,
  launchBrowser,
  logIn,
  openTab,
  screenshot,
  withoutBrowser,
} from "./browser.ts";

const LOGIN = "admin:secret-1";
const POISON = '{"order":12345678901234567890,"lines":[{"sku":"A-1","price":null}]}';

describe.skipIf(withoutBrowser !== undefined)("an incident on the page", () => {
  let site: Site;
  let browser: Browser;

  beforeAll(async () => {
    const args = ["--profile", "rabbitmq", "--stream-max-bytes", "2GiB"];
    site = await startSite({ env: { AMQP_USER: LOGIN, AMQP_SERVICEBUS_EMULATOR_KEY: "always" }, args }, LOGIN);
    browser = await launchBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    await releaseAll();
  });

  async function open(place: string, options: BrowserContextOptions = {}, url = site.http.url): Promise<Page> {
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 }, timezoneId: "UTC", ...options });
    await page.goto(`${url}/#/${place}`);
    await logIn(page, "admin", "secret-1");
    return page;
  }

  it("finds a poison message of AMQP 0-9-1, shows why it died, and sends it back", async () => {
    const { channel } = site;
    await declareWork(channel, "invoices", "dead");
    for (const body of ["first", POISON, "last"]) await poison(channel, ["invoices", "dead"], body);
    const page = await open("queues/%2F");
    await page.getByRole("link", { name: "dead", exact: true }).click();
    await openTab(page, "Messages");
    await expect
      .poll(() => page.getByRole("region", { name: "Dead letters" }).innerText())
      .toMatch(/rejected\s+invoices\s+3/);
    const row = page.getByRole("listitem").filter({ hasText: "A-1" });
    await row.locator("summary").click();
    await row.getByText("A consumer rejected it without requeue.").waitFor();
    expect(await row.getByRole("row").nth(1).innerText()).toMatch(
      /invoices\s+rejected\s+1\s+\w{3} \d+, \d{4}, [\d:]{8}\s+orders\s+invoices\.eu/,
    );
    expect(await row.locator("pre").innerText()).toContain('{\n  "order": 12345678901234567890,\n  "lines": [\n    {');
    await row.getByRole("checkbox").check();
    expect(await act(page, "Send back selected")).toBe("Moved 1 message.");
    expect(await channel.get("invoices", { noAck: true })).toMatchObject({
      content: Buffer.from(POISON),
      fields: { routingKey: "invoices.eu" },
    });
    await expect.poll(() => page.locator("summary code").allInnerTexts()).toEqual(["first", "last"]);
    await page.close();
  });

  it("finds a poison message of Service Bus, shows why it died, and sends it back", async () => {
    const client = connect(connectionString(site.gateway.port));
    await poisonEntity(client, ["payments"], { body: Buffer.from(POISON), subject: "charge" }, "CardDeclined");
    await poisonEntity(client, ["payments"], { body: "other" }, "Timeout");
    const page = await open("");
    await page.getByRole("link", { name: "Service Bus" }).click();
    await page.getByRole("link", { name: "2 dead letters in payments" }).click();
    const row = page.getByRole("listitem").filter({ hasText: "A-1" });
    await row.locator("summary").click();
    await row.getByText("CardDeclined in payments. The card has expired.").waitFor();
    expect(await act(page, "Send back all “CardDeclined” from payments")).toBe("Moved 1 message.");
    const receiver = client.createReceiver("payments", { receiveMode: "receiveAndDelete" });
    expect(await receiver.receiveMessages(1)).toMatchObject([{ subject: "charge" }]);
    await expect.poll(() => page.locator("summary .badge").allInnerTexts()).toEqual(["Timeout"]);
    await page.close();
  });

  it("keeps a search when the tab changes to the dead letters", async () => {
    const client = connect(connectionString(site.gateway.port));
    await poisonEntity(client, ["parked"], { body: "needle" }, "Wanted");
    await poisonEntity(client, ["parked"], { body: "hay" }, "Unwanted");
    const page = await open("servicebus/parked/messages");
    await page.getByLabel("Search for").fill("needle");
    await page.keyboard.press("Enter");
    await page.getByText("Only text “needle”").waitFor();
    await page.getByRole("button", { name: "Dead-lettered", exact: true }).click();
    await expect.poll(() => page.locator("summary .badge").allInnerTexts()).toEqual(["Wanted"]);
    expect(await page.getByLabel("Search for").inputValue()).toBe("needle");
    await page.close();
  });

  describe(`among ${HAYSTACK_MESSAGES} dead letters`, () => {
    const FIXED = NEEDLE.replace("null", "5");
    let large: Site;
    beforeAll(async () => {
      large = await startSite();
    });
    afterAll(() => large.gateway.stop());

    /** Searches, opens the only match, and edits it. */
    async function repair(page: Page, [by, text]: readonly [string, string], headers: string): Promise<void> {
      await page.getByLabel("Search by").selectOption(by);
      await page.getByLabel("Search for").fill(text);
      await page.keyboard.press("Enter");
      await page.locator(".messages[aria-busy=false]", { hasText: "A-1042" }).waitFor();
      await page.locator("summary").click();
      await page.getByRole("button", { name: /^Edit and send/ }).click();
      const dialog = page.getByRole("dialog");
      expect(await dialog.getByLabel("Payload", { exact: true }).inputValue()).toBe(NEEDLE);
      await dialog.getByLabel("Payload", { exact: true }).fill(FIXED);
      await dialog.getByRole("group", { name: headers }).getByLabel("Value of region").fill("eu");
      await dialog.getByRole("button", { name: "Send" }).click();
      expect(await page.locator(".notice span, dialog [role=alert]").innerText()).toBe("Repaired 1 message.");
      await page.close();
    }

    it("finds one of AMQP 0-9-1 and repairs it, and a consumer gets it", async () => {
      await fillQueue(large);
      const page = await open("queues/%2F/failed/messages", {}, large.http.url);
      // The page sees only the first line of this search, which therefore cannot end before it is stopped.
      await page.evaluate(`{
        const real = fetch;
        fetch = async (url, init) => {
          const response = await real(url, init);
          if (!url.includes("text=nothing")) return response;
          const { value } = await response.body.getReader().read();
          return new Response(new ReadableStream({ start: (to) => to.enqueue(value.subarray(0, value.indexOf(10) + 1)) }));
        };
      }`);
      await page.getByLabel("Search for").fill("nothing");
      await page.keyboard.press("Enter");
      await page.getByText(/Searched [1-9][\d,]* message/).waitFor();
      await page.getByRole("button", { name: "Stop" }).click();
      await page.getByText(/Stopped after [1-9][\d,]* message/).waitFor();
      const consumed = new Promise((resolve) => large.channel.consume("work", resolve, { noAck: true }));
      await repair(page, ["Body contains", "A-1042"], "Headers");
      expect(await consumed).toMatchObject({
        content: Buffer.from(FIXED),
        fields: { exchange: "orders", routingKey: "work.eu" },
        properties: { messageId: "m-1042", headers: { at: { "!": "timestamp", value: 1e9 }, region: "eu" } },
      });
      await expect
        .poll(() => large.channel.checkQueue("failed"))
        .toMatchObject({ messageCount: HAYSTACK_MESSAGES - 1 });
    });

    it("finds one of Service Bus and repairs it, and a receiver gets it", async () => {
      const client = connect(connectionString(large.gateway.port));
      await fillEntity(large, client);
      const page = await open("servicebus/bulk?part=dead", {}, large.http.url);
      await repair(page, ["Message id", "m-1042"], "Application properties");
      expect(await client.createReceiver("bulk", { receiveMode: "receiveAndDelete" }).receiveMessages(1)).toMatchObject(
        [{ body: JSON.parse(FIXED), messageId: "m-1042", applicationProperties: { tries: 3, region: "eu" } }],
      );
      expect((await large.http.get("servicebus/bulk")).dead_letters).toBe(HAYSTACK_MESSAGES - 1);
      await client.close();
    });
  });

  it("shows delayed messages, stream queues, all virtual hosts and the user, and says when it waits", async () => {
    const { channel, http } = site;
    await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
    channel.publish("later", "remind", Buffer.from("x"), { headers: { "x-delay": 3_600_000 } });
    await channel.waitForConfirms();
    await channel.assertQueue("retry", { messageTtl: 30_000, maxLength: 1_000, deadLetterExchange: "orders" });
    await http.ask("PUT", "vhosts/shop.prod", {});
    await http.ask("PUT", "queues/shop.prod/audit.log", { arguments: { "x-queue-type": "stream" } });
    const page = await open("exchanges/%2F/later/messages");
    await page.getByRole("region", { name: "Delayed messages" }).getByText("remind").waitFor();
    expect(await faultsOf(page)).toEqual([]);
    await page.getByRole("link", { name: "Storage" }).click();
    await page.getByRole("link", { name: "audit.log" }).click();
    await page.getByRole("heading", { name: "Queue audit.log" }).waitFor();
    await page.getByLabel("Virtual host").selectOption("(all)");
    await page.getByRole("row", { name: /audit\.log shop\.prod/ }).waitFor();
    const badges = page.getByRole("row", { name: /^retry/ }).locator(".badge");
    expect((await badges.allInnerTexts()).sort()).toEqual(["DLX", "TTL 30 s", "max 1,000"]);
    expect(await page.getByRole("banner").innerText()).toMatch(/Logged in as\s+admin/);
    expect((await page.getByRole("banner").boundingBox())?.height).toBeLessThan(60);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await page.route("**/api/overview", (route) => released.then(() => route.continue()));
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByText("Loading…").first().waitFor();
    release();
    await page.getByText(`amqp ${(await http.get("overview")).product_version}`).waitFor();
    await page.close();
  });

  it("declares, binds, publishes, purges and deletes, and asks before it destroys", async () => {
    const { http } = site;
    const page = await open("exchanges/%2F");
    await act(page, "New exchange", { Name: "news", Type: "topic" });
    await page.getByRole("link", { name: "Queues" }).click();
    expect(await act(page, "New queue", { Name: "inbox", "+Message TTL": "soon" })).toBe(
      "x-message-ttl must be a number.",
    );
    expect(await faultsOf(page)).toEqual([]);
    await cancel(page);
    await act(page, "New queue", { Name: "inbox", Type: "quorum" });
    await page.getByRole("link", { name: "inbox" }).click();
    await openTab(page, "Bindings");
    await act(page, "Add binding", { Exchange: "news", "Binding key": "eu.#" });
    await page.getByRole("link", { name: "news" }).click();
    await page.getByRole("link", { name: "queue inbox" }).waitFor();
    await act(page, "Publish", { "Routing key": "eu.1", Payload: "hello", "Add header": { a: 1 } });
    expect(await http.get("queues/%2F/inbox/peek")).toMatchObject([
      { payload: "hello", properties: { headers: { a: 1 } } },
    ]);
    await openTab(page, "Bindings");
    await act(page, "Unbind inbox from news for the key eu.#");
    expect(await http.get("exchanges/%2F/news/bindings/source")).toEqual([]);
    await page.goto(`${http.url}/#/queues/%2F/inbox`);
    await page.getByRole("button", { name: "Purge" }).click();
    // Cancel has the focus, so a stray Enter destroys nothing.
    await page.getByRole("dialog").waitFor();
    await page.keyboard.press("Enter");
    expect(await http.get("queues/%2F/inbox")).toMatchObject({ type: "quorum", messages: 1 });
    await act(page, "Purge");
    expect((await http.get("queues/%2F/inbox")).messages).toBe(0);
    await act(page, "Delete queue");
    expect((await http.ask("GET", "queues/%2F/inbox")).status).toBe(404);
    await page.close();
  });

  it("creates and edits shovels for calls in both directions", async () => {
    const page = await open("shovels/%2F");
    await act(page, "New call from NATS", { Name: "in", "NATS subject": "calc.double", "Workers' queue": "call-in" });
    await act(page, "New call to NATS", { Name: "out", "Requests' queue": "call-out", "NATS subject": "math.>" });
    await page.getByRole("cell", { name: "NATS subject math.>" }).waitFor();
    await act(page, "Edit the shovel in", { "NATS subject": "calc.triple" });
    await expect
      .poll(() => site.http.get("shovels/vhost/%2F/in"))
      .toMatchObject({ state: "running", src_subject: "calc.triple", dest_queue: "call-in" });
    expect(await faultsOf(page)).toEqual([]);
    for (const name of ["in", "out"]) {
      await act(page, `Delete the shovel ${name}`);
      await site.http.ask("DELETE", `queues/%2F/call-${name}`);
    }
    await page.close();
  });

  it("creates and edits shovels for events in both directions", async () => {
    const page = await open("shovels/%2F");
    const into = { "NATS subject": "shop.>", "Destination exchange": "amq.topic" };
    await act(page, "New events from NATS", { Name: "in", ...into });
    await act(page, "New events to NATS", { Name: "out", "Source exchange": "amq.topic", "NATS subject": "billing.>" });
    await act(page, "Edit the shovel in", { "NATS subject": "store.>" });
    await expect
      .poll(() => site.http.get("shovels"))
      .toMatchObject([
        { name: "in", state: "running", nats_mode: "events", src_subject: "store.>" },
        { name: "out", state: "running", nats_mode: "events", src_exchange: "amq.topic" },
      ]);
    expect(await faultsOf(page)).toEqual([]);
    for (const name of ["in", "out"]) await act(page, `Delete the shovel ${name}`);
    await page.close();
  });

  it("creates, edits, restarts and deletes a shovel", async () => {
    const page = await open("shovels/%2F");
    const ends = {
      "Source queue": "shovel-in",
      "Destination URI": "amqp://admin:secret-1@/",
      "Destination queue": "shovel-out",
    };
    await act(page, "New shovel", { Name: "mover", ...ends });
    await page.getByRole("cell", { name: "running", exact: true }).waitFor();
    await act(page, "Edit the shovel mover");
    await act(page, "Restart the shovel mover");
    expect(await page.content()).not.toContain("secret-1");
    expect(await faultsOf(page)).toEqual([]);
    await act(page, "Delete the shovel mover");
    await expect.poll(() => site.http.get("shovels")).toEqual([]);
    for (const queue of ["shovel-in", "shovel-out"]) await site.http.ask("DELETE", `queues/%2F/${queue}`);
    await page.close();
  });

  it("edits policies and users, closes a connection, and exports and imports definitions", async () => {
    const { http, gateway } = site;
    const page = await open("policies/%2F");
    await act(page, "New policy", { Name: "ttl", Pattern: "^none$", "+Message TTL": "1000" });
    await act(page, "Edit the policy ttl", { Priority: "3" });
    expect(await http.get("policies/%2F/ttl")).toMatchObject({ priority: 3, definition: { "message-ttl": 1000 } });
    await page.getByRole("link", { name: "Users" }).click();
    await act(page, "New user", { Name: "app", Password: "secret-2" });
    await page.getByRole("cell", { name: "app", exact: true }).waitFor();
    await act(page, "Grant access", { User: "app" });
    await page.getByRole("link", { name: "Definitions" }).click();
    const downloading = page.waitForEvent("download");
    await page.getByRole("button", { name: "Export" }).click();
    const buffer = readFileSync(await (await downloading).path());
    await http.ask("DELETE", "policies/%2F/ttl");
    await page.getByRole("button", { name: "Import" }).click();
    await page.getByLabel("File").setInputFiles({ name: "definitions.json", mimeType: "application/json", buffer });
    await page.getByRole("dialog").getByRole("button", { name: "Import" }).click();
    await page.getByText("Imported the definitions.").waitFor();
    expect((await http.get("policies/%2F/ttl")).priority).toBe(3);

    const connection = await connectAmqp(gateway.url.replace("guest:guest", "app:secret-2"));
    const closed = new Promise((resolve) => connection.on("error", () => undefined).on("close", resolve));
    await page.getByRole("link", { name: "Connections" }).click();
    await page.getByRole("row").filter({ hasText: "app" }).getByRole("link").click();
    await act(page, "Close connection");
    expect(String(await closed)).toContain("Closed via management plugin");
    await page.close();
  });

  it("creates a subscription with a rule, tests the rules, and sends", async () => {
    const page = await open("servicebus/events/routing");
    await act(page, "New subscription", { Name: "eu", "+Max delivery count": "2" });
    await page.getByRole("link", { name: "events/Subscriptions/eu" }).click();
    await openTab(page, "Rules");
    await act(page, "Delete the rule $Default");
    await act(page, "New rule", { Name: "region", "SQL filter": "region = 'eu'" });
    await act(page, "Edit");
    await page.goBack();
    await page.goBack();
    const properties = { "Add property": { region: "eu", amount: 5 } };
    await fill(page.getByRole("main"), properties);
    await page.getByRole("button", { name: "Test the rules" }).click();
    const reached = await page.getByRole("region", { name: "Reached subscriptions" }).innerText();
    expect(reached).toMatch(/audit\s+yes\s+\$Default\s+\S+billing\s+no\s+\S+eu\s+yes\s+region/);
    await act(page, "Send", { Payload: "x", ...properties });
    expect((await site.http.get("servicebus/events")).subscriptions).toMatchObject([
      { active: 1 },
      { active: 0 },
      { active: 1, properties: { MaxDeliveryCount: "2" } },
    ]);
    await page.close();
  });

  it("sets tags, limits, topic permissions, entity properties and a correlation filter in forms", async () => {
    const { http } = site;
    await http.ask("PUT", "users/clerk", { password: "secret-3", tags: "admin" });
    const page = await open("admin");
    const submit = (button: string, fields: Fields): Promise<string> =>
      act(page, button, fields, async () => {
        await screenshot(page, `form-${button.replaceAll(" ", "-")}`, { fullPage: false });
        expect(await faultsOf(page), button).toEqual([]);
      });
    await submit("Edit the user clerk", { "admin has no effect": false, "management may log in to this page": true });
    await submit("Limit a user", { User: "clerk", Limit: "max-channels", Value: "7" });
    expect(await http.get("users/clerk")).toMatchObject({ tags: ["management"], limits: { "max-channels": 7 } });
    await submit("Restrict routing keys", { User: "clerk", "Topic exchange": "amq.topic", Write: "^eu" });
    expect(await http.get("topic-permissions")).toMatchObject([{ user: "clerk", write: "^eu", read: ".*" }]);
    await page.getByRole("link", { name: "Virtual hosts" }).click();
    await act(page, "Limit a virtual host", { Limit: "max-queues", Value: "900" });
    expect(await http.get("vhost-limits")).toEqual([{ vhost: "/", value: { "max-queues": 900 } }]);

    await page.getByRole("link", { name: "Service Bus" }).click();
    await page.locator(".notice").waitFor({ state: "detached" });
    await submit("New queue or topic", { Name: "news", Kind: "topic", "+Message time to live": "P1D" });
    await page.getByRole("link", { name: "news", exact: true }).click();
    await openTab(page, "Settings");
    await page.getByText("1 day", { exact: true }).waitFor();
    await openTab(page, "Subscriptions");
    await submit("Edit", { "Message time to live": "never", "Max size in MB": "2048" });
    expect((await http.get("servicebus/news")).properties).toMatchObject({
      DefaultMessageTimeToLive: expect.stringMatching(/^P10675199D/),
      MaxSizeInMegabytes: "2048",
    });
    await act(page, "New subscription", { Name: "paid" });
    await page.getByRole("link", { name: "news/Subscriptions/paid" }).click();
    await openTab(page, "Rules");
    const paid = { "+Subject": "paid", "Add property": { amount: 5 } };
    await submit("Edit the rule $Default", { "Kind of filter": "correlation", ...paid });
    await page.goBack();
    await page.goBack();
    await act(page, "Send", { Payload: "yes", ...paid });
    await act(page, "Send", { Payload: "no", "+Subject": "paid" });
    await submit("Send", { Payload: "later", "+Scheduled time": "2099-01-01T09:00", ...paid });
    expect(await http.get("servicebus/news")).toMatchObject({ scheduled: 1, subscriptions: [{ active: 1 }] });
    await page.close();
  });

  it("finds compressed JSON by its correlation id, and repairs it only with valid JSON", async () => {
    const { channel } = site;
    for (const queue of ["zipped", "unzipped"]) await channel.assertQueue(queue);
    const headers = { trace: "line 1\r\nline 2" };
    for (const id of ["1", "2"])
      channel.sendToQueue("zipped", gzipSync(`{"order":${id}}`), {
        correlationId: id,
        contentEncoding: "gzip",
        headers,
      });
    await channel.waitForConfirms();
    const page = await open("queues/%2F/zipped/messages");
    await fill(page.getByRole("main"), { "Search by": "Correlation id", "Search for": "2" });
    await page.keyboard.press("Enter");
    await expect.poll(() => page.locator("summary code").allInnerTexts()).toEqual(['{"order":2}']);
    await page.locator("summary").click();
    const repair = (payload: string): Promise<string> =>
      act(page, /^Edit and send/, { Payload: payload, "Send to": "unzipped" });
    expect(await repair('{"order":')).toContain("not valid JSON");
    await cancel(page);
    expect(await repair('{"order":3}')).toBe("Repaired 1 message.");
    const repaired = await channel.get("unzipped", { noAck: true });
    expect(repaired).toMatchObject({ properties: { contentEncoding: "gzip", headers } });
    expect(repaired && String(gunzipSync(repaired.content))).toBe('{"order":3}');
    await page.close();
  });

  it("keeps a message open during a slow refresh, and drops it if the refresh is stopped", async () => {
    await site.channel.assertQueue("slow");
    site.channel.sendToQueue("slow", Buffer.from("wanted"));
    await site.channel.waitForConfirms();
    const page = await open("queues/%2F/slow?text==wanted");
    await page.locator("summary").click();
    await page.locator("pre.payload").waitFor();
    // Each later search reports progress without a match, and then waits for `proceed`.
    await page.evaluate(`{
      const real = fetch;
      fetch = async (url, init) => {
        const response = await real(url, init);
        if (!url.includes("text=wanted")) return response;
        const rest = await response.bytes();
        const start = (to) => {
          globalThis.proceed = () => (to.enqueue(rest), to.close());
          to.enqueue(new TextEncoder().encode('{"scanned":7,"found":[]}\\n'));
        };
        return new Response(new ReadableStream({ start }));
      };
    }`);
    const refresh = async () => {
      await page.getByRole("button", { name: "Refresh" }).click();
      await page.getByText("Searched 7 messages").waitFor();
    };
    await refresh();
    await page.evaluate("proceed()");
    await page.locator(".messages[aria-busy=false]").waitFor();
    expect(await page.locator("pre.payload").allInnerTexts()).toEqual(["wanted"]);
    await refresh();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("None so far.").waitFor();
    await page.close();
  });

  it("logs a new tab in, and all tabs out", async () => {
    const context = await browser.newContext();
    const [first, second] = [await context.newPage(), await context.newPage()];
    await first.goto(site.http.url);
    await logIn(first, "admin", "secret-1");
    await second.goto(site.http.url);
    await second.getByRole("button", { name: "Log out" }).click();
    await first.getByRole("button", { name: "Log in" }).waitFor();
    expect(await first.evaluate("sessionStorage.length + localStorage.length")).toBe(0);
    await context.close();
  });

  it.each([
    ["light", { colorScheme: "light" }],
    ["dark", { colorScheme: "dark" }],
    ["narrow", { viewport: { width: 390, height: 844 } }],
  ] as const)(
    "has no fault that axe-core finds, and no sideways scrolling, in the %s layout",
    async (layout, options) => {
      await declareWork(site.channel, "invoices", "dead");
      await poison(site.channel, ["invoices", "dead"], POISON, {
        contentType: "application/json",
        headers: { tenant: "acme" },
      });
      await poisonEntity(
        connect(connectionString(site.gateway.port)),
        ["payments"],
        { body: Buffer.from(POISON) },
        "CardDeclined",
      );
      const page = await open("", options);
      for (const [name, place, text] of [
        ["dead", "queues/%2F/dead/messages", "Send back"],
        ["all-queues", "queues/%2F?all=1", "invoices"],
        ["routes", "exchanges/%2F/orders?key=invoices.eu", "invoices.*"],
        ["entities", "servicebus", "carts"],
        ["entity", "servicebus/payments?part=dead", "Send back"],
        ["topic", "servicebus/events/routing", "Test the rules"],
        ["subscription", "servicebus/events%2FSubscriptions%2Fbilling/routing", "amount > 100"],
        ["streams", "storage", "AMQP_SB"],
        ["policies", "policies/%2F", "Operator policies"],
        ["admin", "admin", "Grant access"],
      ] as const) {
        await page.goto(`${site.http.url}/#/${place}`);
        await page.getByText(text).first().waitFor();
        if (text === "Send back") await page.locator("summary").last().click();
        await screenshot(page, `${name}-${layout}`);
        expect(await faultsOf(page), name).toEqual([]);
        expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), name).toBe(0);
        if (name !== "dead") continue;
        await page.getByRole("button", { name: /^Edit and send/ }).click();
        await page.getByRole("dialog").waitFor();
        await screenshot(page, `repair-${layout}`, { fullPage: false });
        expect(await faultsOf(page), "repair").toEqual([]);
        await page.keyboard.press("Escape");
      }
      await page.close();
    },
  );

  it("offers no action while it is read-only", async () => {
    const { http, channel } = await startSite({ args: ["--management-read-only"] });
    await declareWork(channel, "invoices", "dead");
    await poison(channel, ["invoices", "dead"], POISON);
    const page = await open("queues/%2F/dead/messages", {}, http.url);
    await page.getByText("read-only").waitFor();
    await page.getByRole("button", { name: "rejected" }).waitFor();
    await expect
      .poll(() => page.getByRole("button").allInnerTexts())
      .toEqual(["Skip to content", "Log out", "rejected", "Search", "Refresh"]);
    await page.close();
  });
});
