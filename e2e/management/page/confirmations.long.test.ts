// In a real browser, each dialog that deletes, moves or replaces names its object, and counts what is at stake.
import { connect } from "amqplib";
import type { Page } from "playwright-core";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../harness/patience.ts";
import { declareWork, poison } from "../incident.ts";
import { act, type Fields, faultsOf, fill, screenshot, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

const ALL = { configure: ".*", write: ".*", read: ".*" };

describe.skipIf(withoutBrowser !== undefined)("a confirmation", () => {
  const site = usePageSite();

  async function put(path: string, body: object = {}): Promise<void> {
    const { status, body: answer } = await site.http.ask("PUT", path, body);
    expect(status, JSON.stringify(answer)).toBeLessThan(300);
  }

  const textOf = (page: Page) => () => page.getByRole("dialog").textContent();
  const click = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true }).first().click();

  describe("says what is at stake", () => {
    beforeAll(async () => {
      const { channel, http, gateway } = site;
      await channel.assertExchange("dlx", "fanout", { autoDelete: true });
      await channel.assertExchange("front", "direct", { alternateExchange: "dlx" });
      await channel.assertQueue("work", { deadLetterExchange: "dlx" });
      await site.fill("graves", numbered(10));
      await channel.bindQueue("graves", "dlx", "");
      await declareWork(channel, "jobs", "failed");
      channel.publish("orders", "jobs.eu", Buffer.from("x"));
      channel.reject(await until(() => channel.get("jobs")), false);
      await put("outlets/%2F/tap", { exchange: "front" });
      await put("policies/%2F/strong", { pattern: "^graves$", priority: 2, definition: { "max-length": 50 } });
      await put("policies/%2F/weak", { pattern: "^graves$", priority: 1, definition: { "max-length": 4 } });
      await put("vhosts/spare");
      await put("queues/spare/q");
      await put("vhost-limits/spare/max-queues", { value: 5 });

      await site.addUser("app", "", ALL);
      await put("topic-permissions/%2F/app", { exchange: "amq.topic", write: ".*", read: ".*" });
      const connection = await connect(gateway.url.replace("guest:guest", `app:${PASSWORD}`), {
        clientProperties: { connection_name: "till" },
      });
      connection.on("error", () => undefined);
      await (await connection.createChannel()).assertQueue("private", { exclusive: true });
      for (const body of numbered(9)) channel.sendToQueue("private", Buffer.from(body));

      // The destination is full, so the messages wait in the shovel's own queue.
      await channel.assertQueue("blocked", { maxLength: 0, arguments: { "x-overflow": "reject-publish" } });
      const source = { "src-uri": `amqp://app:${PASSWORD}@/`, "src-exchange": "amq.topic", "src-exchange-key": "s" };
      await put("parameters/shovel/%2F/relay", {
        value: { ...source, "dest-uri": "amqp://", "dest-queue": "blocked" },
      });
      await until(async () => (await http.get("exchanges/%2F/amq.topic/bindings/source")).length > 0);
      for (const body of numbered(3)) channel.publish("amq.topic", "s", Buffer.from(body));
      await channel.waitForConfirms();

      await put("servicebus/feeder", { properties: { ForwardTo: "bulk" } });
      for (const entity of ["bulk", "bulk", "events"])
        await http.ask("POST", `servicebus/${entity}/send`, { payload: "x" });
    });

    const AUDIT = "servicebus/events%2FSubscriptions%2Faudit";
    it.for<[place: string, button: string | RegExp, Fields, title: string, ...stake: (string | RegExp)[]]>([
      ["queues/%2F/graves", "Purge", {}, "the queue graves", "delete 10 messages"],
      ["queues/%2F/graves", "Delete queue", {}, "the queue graves", "delete 10 messages", /dead letters.*: work\./],
      ["queues/%2F/blocked", "Delete queue", {}, "the queue blocked", "shovels use it: relay"],
      ["queues/%2F/graves/messages", "Move all", {}, "in the queue graves", "move 10 messages"],
      ["queues/%2F/failed/messages", /^Send back all “/, {}, "from jobs in the queue failed", "send back 1 message"],
      [
        "queues/%2F/graves/routing",
        /^Unbind/,
        {},
        "graves from dlx",
        "0 other bindings",
        "with their last binding: dlx.",
      ],
      ["exchanges/%2F/dlx", "Delete exchange", {}, "the exchange dlx", "1 binding.", "letters: work.", "of: front."],
      ["exchanges/%2F/front", "Delete exchange", {}, "the exchange front", "no more messages: tap."],
      ["exchanges/%2F/front/nats", "Delete the outlet tap", {}, "the outlet tap", "delete 0 messages"],
      ["policies/%2F", "Delete the policy strong", {}, "strong", "1 queue with 10 messages", /weak.*up to 6 messages/],
      ["policies/%2F", "Edit the policy strong", { "Max length": "3" }, "strong", "up to 7 messages of: graves"],
      ["policies/%2F", "Edit the policy strong", { Pattern: "^none$" }, "strong", /weak.*up to 6 messages/],
      ["policies/%2F", "Edit the policy strong", { Priority: "0" }, "strong", /weak.*up to 6 messages/],
      [
        "policies/%2F",
        "New operator policy",
        { Pattern: "^graves$", "+Message TTL": "9000" },
        "policy",
        "from now on will expire after 9 s in: graves",
      ],
      ["admin", "Delete the user app", {}, "app", "close 1 connection", /9 messages.*: private/, "would stop: relay"],
      ["admin", "Delete the access of app to /", {}, "app to /", "close 1 connection", "would stop: relay"],
      ["admin", "Edit the user app", {}, "the user app", "has 1 connection", "its login: relay"],
      ["admin", "Edit the access of app to /", {}, "app to /", "has 1 connection to /"],
      ["admin", /^Delete the topic permission/, {}, "of app for amq.topic", "has 1 connection to /"],
      ["admin", "Limit a user", { User: "app" }, "user", "app has 1 connection"],
      ["vhosts", "Delete the virtual host spare", {}, "spare", "delete 0 messages", "1 queue and 0 connections"],
      ["vhosts", "Delete max-queues of spare", {}, "max-queues of spare", "spare has 1 queue"],
      [
        "shovels/%2F",
        "Delete the shovel relay",
        {},
        "relay",
        /has \d+ messages? pending/,
        /3 messages would stay behind in its queue amq/,
      ],
      [
        "shovels/%2F",
        "Edit the shovel relay",
        { "+Source queue": "graves" },
        "relay",
        "3 messages would stay behind",
        "graves has 10",
      ],
      ["shovels/%2F", "Restart the shovel relay", {}, "the shovel relay", "keeps 3 messages"],
      ["shovels/%2F", "New shovel", { "Source queue": "graves" }, "shovel", "graves has 10 messages"],
      ["servicebus/bulk", "Delete queue", {}, "the queue bulk", "delete 2 messages", /forward into it.*: feeder/],
      ["servicebus/bulk", "Edit", { "+Forward to": "parked" }, "the queue bulk", "forward up to 2 messages to parked"],
      [
        "servicebus/bulk/messages",
        "Delete all",
        {},
        "in the queue bulk",
        "delete 2 messages",
        "scheduled, deferred and locked",
      ],
      ["servicebus/events", "Delete topic", {}, "the topic events", "delete 1 message", /subscriptions: .*audit/],
      [`${AUDIT}/routing`, "Delete the rule $Default", {}, "the rule $Default", "would receive no more messages"],
    ])("at %s, for %s", async ([place, button, fields, title, ...stake], { task }) => {
      const page = await site.open(place);
      if (place === "admin") await page.getByRole("button", { name: "Edit the user app" }).waitFor();
      await click(page, button);
      await fill(page.getByRole("dialog"), fields);
      for (const text of stake) await expect.poll(textOf(page)).toMatch(text);
      expect(await page.getByRole("dialog").getByRole("heading").textContent()).toContain(title);
      expect(await faultsOf(page)).toEqual([]);
      await screenshot(page, `confirm-${task.name.replace(/\W+/g, "-")}`, { fullPage: false });
    });

    it("for a connection, with its exclusive queues", async () => {
      const page = await site.open("connections/%2F");
      await page.getByRole("row").filter({ hasText: "till" }).getByRole("link").click();
      await click(page, "Close connection");
      await expect.poll(textOf(page)).toMatch(/connection of till.*9 messages with these exclusive queues: private/);
    });

    it("for an import", async () => {
      const page = await site.open("definitions");
      await click(page, "Import");
      const policies = [{ vhost: "/", name: "strong", pattern: "^graves$", definition: { "max-length": 1 } }];
      const users = ["app", "other"].map((name) => ({ name, password: "changed", tags: [] }));
      const buffer = Buffer.from(JSON.stringify({ policies, users }));
      await page.getByLabel("File").setInputFiles({ name: "d.json", mimeType: "application/json", buffer });
      // The imported policy has the priority 0, so the stored one with a limit of 4 takes over.
      await expect.poll(textOf(page)).toMatch(/replace 2 items.*strong.*user app\..*up to 6 messages of: graves/);
      await site.http.ask("POST", "definitions", { policies });
      await expect.poll(async () => (await site.channel.checkQueue("graves")).messageCount).toBe(4);
    });
  });

  it("counts the dead letters that have arrived since their row was read, and deletes no later ones", async () => {
    const { channel } = site;
    await declareWork(channel, "busy", "piling");
    await poison(channel, ["busy", "piling"], "shown");
    const page = await site.open("queues/%2F/piling/messages");
    const arrive = async (): Promise<void> => {
      await poison(channel, ["busy", "piling"], "counted");
      await expect.poll(textOf(page)).toContain("would delete 2 messages");
      await page.route("**/discard", async (route) => {
        await poison(channel, ["busy", "piling"], "late");
        await route.continue();
      });
    };
    expect(await act(page, /^Delete all “rejected”/, {}, arrive)).toBe("Deleted 2 messages.");
    expect(await site.http.get("queues/%2F/piling/peek")).toMatchObject([{ payload: "late" }]);
  });

  it.for([
    ["queues/%2F/own", "Delete queue", "would delete 2 messages"],
    ["exchanges/%2F/own", "Delete exchange", "It has 0 bindings"],
  ] as const)("at %s, counts for a user who may only configure the object", async ([place, button, stake]) => {
    await site.addUser("owner", "management", { configure: "^own$", write: "^$", read: "^$" });
    await site.fill("own", numbered(2));
    await site.channel.assertExchange("own", "direct");
    const page = await site.open(place, "owner");
    expect(await act(page, button, {}, () => expect.poll(textOf(page)).toContain(stake))).toMatch(/^Deleted /);
  });

  it("cannot be submitted before it has counted", async () => {
    await site.fill("uncounted", numbered(1));
    const page = await site.open("queues/%2F/uncounted/messages");
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await page.route("**/count?*", (route) => released.then(() => route.continue()));
    await click(page, "Move all");
    expect(await page.locator("dialog [type=submit]").isDisabled()).toBe(true);
    release();
    await page.locator("dialog [type=submit]:enabled").waitFor();
  });

  it("closes with the Back button, and keeps what was typed for the way forward", async () => {
    for (const queue of ["page-a", "page-b"]) await site.fill(queue, numbered(1));
    const page = await site.open("queues/%2F/page-a");
    await page.goto(`${site.http.url}/#/queues/%2F/page-b`);
    await page.getByRole("heading", { name: "page-b" }).waitFor();
    await click(page, "Purge");
    await page.goBack();
    await page.getByRole("heading", { name: "Queue page-a" }).waitFor();
    await expect.poll(() => page.getByRole("dialog").count()).toBe(0);

    await page.goForward();
    await page.getByRole("heading", { name: "page-b" }).waitFor();
    await click(page, "Publish");
    await page.getByLabel("Payload").fill("typed");
    await page.goBack();
    await page.getByRole("heading", { name: "Queue page-a" }).waitFor();
    expect(await page.getByRole("dialog").count()).toBe(0);
    await screenshot(page, "confirm-parked", { fullPage: false });
    await page.getByRole("link", { name: "Return to your entries" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Publish" }).click();
    await page.getByText("Published the message.").waitFor();
    expect(await site.http.get("queues/%2F/page-b/peek")).toMatchObject([{ payload: "m0" }, { payload: "typed" }]);
  });

  it("keeps what was typed before the Back button, although another dialog is used meanwhile", async () => {
    await site.fill("draft", []);
    const page = await site.open("queues/%2F");
    await page.getByRole("link", { name: "draft", exact: true }).click();
    await click(page, "Publish");
    await page.getByLabel("Payload").fill("typed");
    await page.goBack();
    await click(page, "New queue");
    await fill(page.getByRole("dialog", { name: "Declare a queue" }), { Name: "meanwhile" });
    await page.keyboard.press("Enter");
    await page.getByText("Declared the queue meanwhile.").waitFor();
    const link = page.getByRole("link", { name: "Return to your entries" });
    expect(await link.count()).toBe(1);
    await link.click();
    await page.getByRole("dialog", { name: "Publish to draft" }).getByRole("button", { name: "Publish" }).click();
    await page.getByText("Published the message.").waitFor();
    expect(await site.http.get("queues/%2F/draft/peek")).toMatchObject([{ payload: "typed" }]);
  });

  it("keeps what was typed when the page returns before the browser reports the dialog as closed", async () => {
    await site.fill("hasty", []);
    const page = await site.open("queues/%2F/hasty");
    await click(page, "Publish");
    await page.getByLabel("Payload").fill("typed");
    // The browser fires `close` with its next frame, which a busy page can delay beyond Back and Forward.
    await page.evaluate(`(async () => {
      const { hash } = location;
      const closed = new Promise((resolve) => document.querySelector("dialog").addEventListener("close", resolve));
      for (const address of ["#/queues/%2F", hash]) {
        history.replaceState(null, "", address);
        dispatchEvent(new HashChangeEvent("hashchange"));
        for (let turn = 0; turn < 10; turn++) await null;
      }
      await closed;
    })()`);
    expect(await page.getByRole("dialog").count()).toBe(1);
    expect(await page.getByLabel("Payload").inputValue()).toBe("typed");
  });

  it("asks before the Back button leaves the whole page with what was typed", async () => {
    await site.fill("linked", []);
    const page = await site.open("queues/%2F/linked");
    await click(page, "Publish");
    await page.getByLabel("Payload").fill("typed");
    const asked: string[] = [];
    page.on("dialog", (question) => void question.dismiss().then(() => asked.push(question.type())));
    await page.evaluate("history.back()");
    await expect.poll(() => (page.url() === "about:blank" ? ["left"] : [...asked])).not.toEqual([]);
    expect(asked).toEqual(["beforeunload"]);
    expect(await page.getByLabel("Payload").inputValue()).toBe("typed");
  });

  const policy = (ttl: number) => ({ pattern: "^none$", definition: { "message-ttl": ttl } });
  const shovel = (queue: string) => ({
    value: { "src-uri": "amqp://", "src-queue": queue, "dest-uri": "amqp://", "dest-queue": "swap-out" },
  });
  it.for<[place: string, button: string, path: string, shown: object, other: object]>([
    ["policies/%2F", "Delete the policy swap", "policies/%2F/swap", policy(1), policy(2)],
    ["shovels/%2F", "Delete the shovel swap", "parameters/shovel/%2F/swap", shovel("swap-a"), shovel("swap-b")],
    ["admin", "Delete the user swap", "users/swap", { password: "a", tags: "" }, { password: "a", tags: "monitoring" }],
    ["admin", "Delete the user swap", "users/swap", { password: "a", tags: "" }, { password: "b", tags: "" }],
    ["admin", "Delete the access of swapper to /", "permissions/%2F/swapper", ALL, { ...ALL, read: "^a" }],
    ["admin", "Delete max-channels of swapper", "user-limits/swapper/max-channels", { value: 1 }, { value: 2 }],
    [
      "admin",
      "Delete the topic permission of swapper for t in /",
      "topic-permissions/%2F/swapper",
      { exchange: "t", write: "a", read: "a" },
      { exchange: "t", write: "b", read: "b" },
    ],
    ["queues/%2F/swap", "Delete queue", "queues/%2F/swap", {}, {}],
    ["queues/%2F/swap", "Purge", "queues/%2F/swap", {}, {}],
    ["exchanges/%2F/swap", "Delete exchange", "exchanges/%2F/swap", { type: "direct" }, { type: "direct" }],
    ["vhosts", "Delete the virtual host swap", "vhosts/swap", {}, {}],
    [
      "exchanges/%2F/front/nats",
      "Delete the outlet swap",
      "outlets/%2F/swap",
      { exchange: "front" },
      { exchange: "front" },
    ],
    ["servicebus/swap", "Delete queue", "servicebus/swap", {}, {}],
    [
      "servicebus/events%2FSubscriptions%2Fbilling/routing",
      "Delete the rule swap",
      "servicebus/events%2FSubscriptions%2Fbilling/rules/swap",
      { filter: "a = 1" },
      { filter: "a = 2" },
    ],
  ])("at %s, %s spares an object that was replaced meanwhile", async ([place, button, path, shown, other]) => {
    await site.addUser("swapper", "");
    await put(path, shown);
    onTestFinished(async () => void (await site.http.ask("DELETE", path)));
    const replace = async (): Promise<void> => {
      await site.http.ask("DELETE", path);
      await put(path, other);
    };
    const page = await site.open(place);
    expect(await act(page, button, {}, replace)).toContain("replaced");
    await page.reload();
    expect(await act(page, button)).toMatch(/^(Deleted|Purged) /);
  });

  it("does not edit a user that was replaced by one with the same tags", async () => {
    await site.addUser("twin", "");
    const replace = async (): Promise<void> => {
      await site.http.ask("DELETE", "users/twin");
      await put("users/twin", { password: "other", tags: "" });
    };
    const page = await site.open("admin");
    expect(await act(page, "Edit the user twin", { Password: "typed" }, replace)).toContain("Nothing was saved");
  });

  it("spares the equal rule of a subscription that was replaced meanwhile", async () => {
    const path = "servicebus/events%2FSubscriptions%2Ftwin";
    const replace = async (): Promise<void> => {
      await site.http.ask("DELETE", path);
      await put(path, { kind: "subscription" });
    };
    await replace();
    const page = await site.open(`${path}/routing`);
    expect(await act(page, "Delete the rule $Default", {}, replace)).toContain("replaced");
    expect(await site.http.get(path)).toMatchObject({ rules: [{ name: "$Default" }] });
  });

  it("does not call a virtual host empty whose quorum queue delays a message", async () => {
    await put("vhosts/later");
    await put("queues/later/q", { arguments: { "x-queue-type": "quorum" } });
    const properties = { headers: { "x-opt-delivery-time": Date.now() + 3_600_000 } };
    await site.http.ask("POST", "exchanges/later/amq.default/publish", { routing_key: "q", payload: "x", properties });
    const page = await site.open("vhosts");
    const counted = () => expect.poll(textOf(page)).toMatch(/at least 0 messages.*delivery time.*: q\./);
    expect(await act(page, "Delete the virtual host later", {}, counted)).toContain("This deleted 1 message.");
  });

  it("reports what a policy has dead-lettered, and what it will delete", async () => {
    await site.fill("sink", []);
    await site.channel.assertQueue("long", { deadLetterExchange: "", deadLetterRoutingKey: "sink" });
    for (const body of numbered(10)) site.channel.sendToQueue("long", Buffer.from(body));
    await site.fill("idle", numbered(10));
    const page = await site.open("policies/%2F");
    expect(await act(page, "New policy", { Name: "cap", Pattern: "^long$", "+Max length": "4" })).toBe(
      "Saved the policy cap. This dead-lettered 6 messages.",
    );
    const counted = () => expect.poll(textOf(page)).toContain("10 messages will be deleted");
    expect(await act(page, "New policy", { Name: "idle", Pattern: "^idle$", "+Queue expiry": "1000" }, counted)).toBe(
      "Saved the policy idle. After 1 s without use, 10 messages will be deleted with these queues: idle.",
    );
  });
});
