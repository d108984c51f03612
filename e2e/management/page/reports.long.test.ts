// What the page says in a real browser is true: its testers, counts, empty lists, offers and errors.
import { gzipSync } from "node:zlib";
import { connect as connectAmqp } from "amqplib";
import type { Page } from "playwright-core";
import { describe, expect, it } from "vitest";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { declareWork, poison } from "../incident.ts";
import { act, cancel, fill, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a report on the page", () => {
  const site = usePageSite();
  const show = (page: Page, place: string) => page.goto(`${site.http.url}/#/${place}`);
  const reached = (page: Page) => () => page.locator(".found li").allTextContents();
  const hiddenWidth = (page: Page, name: string): Promise<number> =>
    page
      .getByRole("region", { name, exact: true })
      .evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth);

  it("the routing tester takes headers and the empty key, and follows new bindings", async () => {
    const { channel } = site;
    await channel.assertExchange("front", "fanout");
    await channel.assertExchange("by-header", "headers");
    await channel.bindExchange("by-header", "front", "");
    for (const queue of ["eu", "all"]) await site.fill(queue, []);
    await channel.bindQueue("eu", "by-header", "", { region: "eu" });
    const page = await site.open("exchanges/%2F/front");
    await page.getByText("with the empty key, would reach no queue").waitFor();
    await fill(page.getByRole("main"), { "Add header": { region: "eu" } });
    await expect.poll(reached(page)).toEqual(["eu"]);
    await channel.bindQueue("all", "front", "");
    await expect.poll(async () => (await reached(page)()).sort()).toEqual(["all", "eu"]);
  });

  it("the routing tester agrees with a publish to a hash exchange", async () => {
    const { channel } = site;
    await channel.assertExchange("hashed", "x-consistent-hash", { arguments: { "hash-header": "tenant" } });
    for (const queue of numbered(4)) {
      await site.fill(queue, []);
      await channel.bindQueue(queue, "hashed", "1");
    }
    const page = await site.open("exchanges/%2F/hashed");
    await fill(page.getByRole("main"), { "Add header": { tenant: "" } });
    for (const tenant of "abcdef") {
      channel.publish("hashed", "", Buffer.from("x"), { headers: { tenant } });
      await channel.waitForConfirms();
      const got: string[] = [];
      for (const queue of numbered(4)) if (await channel.get(queue, { noAck: true })) got.push(queue);
      await page.getByLabel("Value of tenant").fill(tenant);
      await expect.poll(reached(page)).toEqual(got);
    }
  });

  it("the rule tester shows the type error of a rule", async () => {
    const page = await site.open("servicebus/events/routing");
    await fill(page.getByRole("main"), { "Add property": { amount: "900" } });
    await page.getByRole("button", { name: "Test the rules" }).click();
    const row = page.getByRole("region", { name: "Reached subscriptions" }).getByRole("row", { name: /billing/ });
    const shown = await row.getByRole("cell").last().textContent();
    await site.http.ask("POST", "servicebus/events/send", { payload: "x", properties: { headers: { amount: "900" } } });
    const [letter] = await site.http.get("servicebus/events%2FSubscriptions%2Fbilling%2F$DeadLetterQueue/peek");
    expect(shown).toBe(letter.properties.headers.DeadLetterErrorDescription);
  });

  it("a Service Bus connection counts its locks, fits the list, and says when the messages return", async () => {
    const client = connect(connectionString(site.gateway.port));
    await client.createSender("bulk").sendMessages(numbered(3).map((body) => ({ body })));
    const receiver = client.createReceiver("bulk");
    for (let held = 0; held < 3;) held += (await receiver.receiveMessages(3 - held)).length;
    const page = await site.open("connections/%2F?all=1");
    const row = page.getByRole("row").filter({ hasText: "AMQP 1.0" });
    expect.soft(await row.locator("[data-title=Unacked]").textContent()).toBe("3");
    expect.soft(await hiddenWidth(page, "connections")).toBe(0);
    await row.getByRole("link").click();
    await page.getByRole("button", { name: "Close connection" }).click();
    await page.getByRole("dialog").getByText("when their locks expire").waitFor();
    await client.close();
  });

  it("a send says that nothing was stored, and why", async () => {
    await site.http.ask("PUT", "servicebus/unheard", { kind: "topic" });
    const page = await site.open("servicebus/unheard");
    expect(await act(page, "Send")).toMatch(/^Not stored: no subscription/);
    await show(page, "servicebus/payments");
    await page.getByRole("button", { name: "Delete queue" }).waitFor();
    expect(await act(page, "Send", { "+Message id": "a" })).toBe("Sent the message.");
    expect(await act(page, "Send", { "+Message id": "a" })).toMatch(/^Not stored: duplicate detection/);
  });

  it("a search finds what the list shows", async () => {
    await site.fill("shown", [gzipSync("a needle"), '{"order":5,"tags":["a"]}', '{"note":"x,y"}']);
    const page = await site.open("queues/%2F/shown/messages");
    for (const [text, found] of [
      ["needle", ["a needle"]],
      ['"order": 5,   "tags": [     "a"   ]', ['{"order":5,"tags":["a"]}']],
      ["x, y", []],
    ] as const) {
      await page.getByLabel("Search for").fill(text);
      await page.keyboard.press("Enter");
      await page.getByText(`Only text “${text}”`).waitFor();
      await page.locator(".messages[aria-busy=false]").waitFor();
      expect(await page.locator("summary code").allTextContents()).toEqual(found);
    }
  });

  it("an empty list of messages fills itself, or says why it is empty", async () => {
    await site.fill("arriving", []);
    const page = await site.open("queues/%2F/arriving/messages");
    await page.getByText("No messages.").waitFor();
    await site.fill("arriving", numbered(21));
    await page.getByText("m0", { exact: true }).waitFor();
    await show(page, "queues/%2F/arriving/messages?offset=20");
    await page.getByRole("listitem").filter({ hasText: "m20" }).getByRole("checkbox").check();
    await act(page, "Delete selected");
    await page.getByText("The list ends before this page.").waitFor();
    await site.http.ask("POST", "servicebus/parked/send", { payload: "x" });
    await show(page, "servicebus/parked/messages?part=dead");
    await page.getByText("The other lists of this queue have 1 message.").waitFor();
  });

  it("a monitoring user without permissions learns why it sees no queues", async () => {
    await site.addUser("watcher", "monitoring");
    const page = await site.open("queues/%2F?all=1", "watcher");
    await page.getByText("You have no permissions in any virtual host, so you see no queues.").waitFor();
  });

  it("the view of a deleted object says so, and offers no action", async () => {
    const { http, gateway } = site;
    await site.fill("gone", []);
    await http.ask("PUT", "vhosts/gone", {});
    const client = await connectAmqp(gateway.url.replace("guest:guest", `admin:${PASSWORD}`), {
      clientProperties: { connection_name: "leaver" },
    });
    const connections: { name: string; user_provided_name?: string }[] = await http.get("connections");
    const name = connections.find((each) => each.user_provided_name === "leaver")?.name ?? "";
    const page = await site.open("");
    for (const [place, button, remove, text] of [
      ["queues/%2F/gone", "Purge", () => http.ask("DELETE", "queues/%2F/gone"), "The queue gone is gone"],
      [`connections/%2F/${encodeURIComponent(name)}`, "Close connection", () => client.close(), `${name} is gone`],
      ["queues/gone", "New queue", () => http.ask("DELETE", "vhosts/gone"), 'there is no virtual host "gone"'],
    ] as const) {
      await show(page, place);
      await page.getByRole("button", { name: button }).waitFor();
      await remove();
      await page.getByText(text).waitFor();
      expect(await page.getByRole("button", { name: button }).count()).toBe(0);
    }
  });

  it("the login says that a tag is missing, and why it has ended", async () => {
    await site.addUser("changer", "administrator");
    await site.addUser("untagged", "");
    const page = await site.open("admin", "changer");
    await page.getByRole("button", { name: "Edit the user changer" }).click();
    await fill(page.getByRole("dialog"), { Password: "secret-2" });
    await page.locator("dialog [type=submit]").click();
    await page.getByText("its password or tags have changed").waitFor();
    await fill(page.getByRole("main"), { User: "untagged", Password: PASSWORD });
    await page.keyboard.press("Enter");
    await page.getByText("it has no management tag").waitFor();
  });

  it("a user who may only read is offered only what that allows", async () => {
    await site.fill("readable", ["x"]);
    await site.addUser("reader", "management", { configure: "^other$", write: "", read: ".*" });
    const page = await site.open("queues/%2F/readable/messages", "reader");
    await page.locator("summary").click();
    await expect
      .poll(() => page.getByRole("main").getByRole("button").allTextContents())
      .toEqual(["Purge", "Search", "Refresh", "Download"]);
  });

  it("wrong numbers are refused in words, and in the field's unit", async () => {
    const page = await site.open("queues/%2F");
    expect.soft(await act(page, "New queue", { Name: "bad", "+Message TTL": "-5" })).toContain("-5 is negative");
    await cancel(page);
    await show(page, "exchanges/%2F/amq.topic");
    expect.soft(await act(page, "Publish", { "+Timestamp": "1.5" })).toContain("timestamp must be a whole number");
    await cancel(page);
    for (const [fields, words] of [
      [{ "+Priority": "300" }, /^300 is not a whole number from 0 to 255/],
      [{ "+Expiration": "soon" }, /'soon': it is not a whole number/],
    ] as const) {
      expect.soft(await act(page, "Publish", fields)).toMatch(words);
      await cancel(page);
    }
    for (const [place, button, label, value, bound] of [
      ["vhosts", "Limit a virtual host", "Value", "-5", "-1"],
      ["exchanges/%2F/amq.topic/nats", "Create an outlet", "Expires after (hours)", "8761", "8760"],
      ["exchanges/%2F/amq.topic/settings", "Mute a warning", "Still warn after (minutes)", "44641", "44640"],
    ] as const) {
      await show(page, place);
      await page.getByRole("button", { name: button }).click();
      const field = page.getByLabel(label, { exact: true });
      await field.fill(value);
      expect.soft(await field.evaluate((input) => Reflect.get(input, "validationMessage"))).toContain(bound);
      await cancel(page);
    }
  });

  it("a long origin leaves the dead letters' buttons in view", async () => {
    const origin = "Shop_Billing_Contracts_".repeat(5);
    await declareWork(site.channel, origin, "letters");
    await poison(site.channel, [origin, "letters"], "x");
    const page = await site.open("queues/%2F/letters/messages");
    await page.getByRole("link", { name: origin }).waitFor();
    expect(await hiddenWidth(page, "Dead letters")).toBe(0);
  });

  it("the search of discards ignores spaces around an id", async () => {
    site.channel.publish("amq.direct", "nowhere", Buffer.from("x"), { messageId: "id-77" });
    await site.channel.waitForConfirms();
    const page = await site.open(`discarded/%2F?${new URLSearchParams({ search: " id-77 " })}`);
    await page.getByRole("cell", { name: /^id-77/ }).waitFor();
  });

  it("an action whose answer a proxy has lost is not reported as failed", async () => {
    await site.fill("proxied", numbered(2));
    const page = await site.open("queues/%2F/proxied");
    let released = Promise.resolve();
    await page.route("**/contents", async (route) => {
      await Promise.all([route.fetch(), released]);
      await route.fulfill({ status: 504, body: "<h1>Gateway Time-out</h1>" });
    });
    expect.soft(await act(page, "Purge")).toContain("It may have made the change");
    const hidden = Promise.withResolvers<void>();
    released = hidden.promise;
    await page.locator("dialog [type=submit]").click();
    await page.getByRole("button", { name: "Hide" }).click();
    await page.getByText("Waiting for its result").waitFor();
    hidden.resolve();
    await expect.poll(() => page.locator(".notice").textContent()).toMatch(/^Purge: .*It may have made the change/);
  });

  it("a move that is stopped on a slow connection does not take its last progress for the result", async () => {
    await site.fill("unstopped", numbered(600));
    await site.fill("arrived", []);
    const page = await site.open("queues/%2F/unstopped/messages");
    const moved = Promise.withResolvers<unknown>();
    // The gateway gets the request, and its answer stays on the way.
    await page.route("**/move", (route) => moved.resolve(route.fetch()));
    await page.getByRole("button", { name: "Move all" }).click();
    await page.getByLabel("Target").fill("arrived");
    await page.locator("dialog [type=submit]").click();
    await moved.promise;
    await page.getByRole("button", { name: "Stop" }).click();
    expect(await site.channel.checkQueue("arrived")).toMatchObject({ messageCount: 600 });
    expect(await page.locator(".notice").textContent()).toContain("may have done more since");
  });

  it("a binding that exists is not reported as added, and a mute says what it replaces", async () => {
    await site.fill("twice", []);
    await site.channel.bindQueue("twice", "amq.topic", "a");
    const page = await site.open("queues/%2F/twice/routing");
    const bind = (key: string) => act(page, "Add binding", { Exchange: "amq.topic", "Binding key": key });
    expect(await bind("b")).toBe("Added the binding.");
    expect.soft(await bind("a")).toContain("already exists");
    await cancel(page);
    await show(page, "queues/%2F/twice/settings");
    const mute = (minutes: string) => act(page, "Mute a warning", { "Still warn after (minutes)": minutes });
    expect.soft(await mute("30")).toBe("Muted consumers-missing for the queue twice. It still warns after 30 min.");
    expect(await mute("")).toBe("Muted consumers-missing for the queue twice. This replaced its earlier mute.");
  });

  it("a view that loads once recovers when the network returns", async () => {
    const page = await site.open("");
    await page.getByRole("link", { name: "Users" }).waitFor();
    await page.context().setOffline(true);
    await page.getByRole("link", { name: "Users" }).click();
    await page.getByRole("region", { name: "Users" }).getByText("could not be loaded").waitFor();
    await page.context().setOffline(false);
    await page.getByRole("button", { name: "Edit the user admin" }).waitFor();
    await expect.poll(() => page.getByText("not responding").count()).toBe(0);
  });
});
