// In a real browser, typed input means what the user meant and is never lost, and the page offers only what is allowed.
import type { Page } from "playwright-core";
import { describe, expect, it } from "vitest";
import { act, brokenWordsOf, type Fields, fill, screenshot, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("the page", () => {
  const site = usePageSite();
  const click = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true }).click();
  const typedIn = (page: Page, label: string) =>
    page.getByRole("dialog").getByLabel(label, { exact: true }).inputValue();

  it.for<[place: string, button: string, Fields, error: string]>([
    ["queues/%2F", "New queue", { Name: "q", "+Message TTL": "60.000" }, "60.000 is ambiguous: write 60000"],
    [
      "policies/%2F",
      "New policy",
      { Name: "p", Pattern: "p", Priority: "1.000", "+Max length": "1" },
      "1.000 is ambiguous",
    ],
    ["admin", "New user", { Name: "a:b", Password: "c", "management may log in to this page": true }, "has a colon"],
    [
      "queues/%2F",
      "New queue",
      { Name: "q", "+Dead-letter key": "k" },
      "a dead-letter key needs a dead-letter exchange",
    ],
    ["exchanges/%2F/amq.direct", "Publish", { "Add header": { CC: "b" } }, "the header CC must be a list"],
  ])("at %s, %s refuses %j with the cause", async ([place, button, fields, error]) => {
    expect(await act(await site.open(place), button, fields)).toContain(error);
  });

  it("trims names and searches, but no payload", async () => {
    const { http } = site;
    await http.ask("PUT", "vhosts/shop");
    const page = await site.open("vhosts");
    expect.soft(await act(page, "New virtual host", { Name: "shop " })).toContain("shop already exists");
    await page.goto(`${http.url}/#/queues/%2F`);
    await act(page, "New queue", { Name: " pasted ", "+Dead-letter exchange": "dlx " });
    expect(await http.get("queues/%2F/pasted")).toMatchObject({ arguments: { "x-dead-letter-exchange": "dlx" } });
    await page.getByLabel("Name contains").pressSequentially("pasted ");
    expect(await page.getByLabel("Name contains").inputValue()).toBe("pasted ");
    await expect.poll(() => page.url()).toMatch(/name=pasted$/);
    await page.getByRole("link", { name: "pasted", exact: true }).click();
    await act(page, "Publish", { Payload: " x " });
    expect(await http.get("queues/%2F/pasted/peek")).toMatchObject([{ payload: " x " }]);
    await site.fill("searched", numbered(10));
    await page.goto(`${http.url}/#/queues/%2F/searched/messages`);
    await page.getByLabel("Search for").fill("m7 ");
    await click(page, "Search");
    await expect.poll(() => page.locator("summary code").allTextContents()).toEqual(["m7"]);
  });

  it("keeps typed patterns when another user is chosen", async () => {
    await site.addUser("narrow", "", { configure: "^a$", write: "^b$", read: "^c$" });
    const page = await site.open("admin");
    await page.getByRole("cell", { name: "^c$" }).waitFor();
    await page.getByRole("button", { name: "Edit the user narrow" }).waitFor();
    await click(page, "Grant access");
    await fill(page.getByRole("dialog"), { Read: "^typed$", User: "narrow" });
    await expect.poll(() => typedIn(page, "Write")).toBe("^b$");
    expect.soft(await typedIn(page, "Read")).toBe("^typed$");
    expect(await page.getByRole("dialog").textContent()).toMatch(/includes purging.*tag management can list all/);
  });

  it.for<[place: string, button: string, typed: string, choice: string, other: string, first: string]>([
    [
      "servicebus/events%2FSubscriptions%2Faudit/routing",
      "New rule",
      "SQL filter",
      "Kind of filter",
      "correlation",
      "SQL",
    ],
    ["servicebus", "New queue or topic", "+Note", "Kind", "topic", "queue"],
  ])("at %s, %s keeps the typed %s through another choice", async ([place, button, typed, choice, other, first]) => {
    const page = await site.open(place);
    await click(page, button);
    for (const fields of [{ [typed]: "a = 1" }, { [choice]: other }, { [choice]: first }])
      await fill(page.getByRole("dialog"), fields);
    const fields = await page.getByRole("dialog").getByLabel(typed.replace("+", ""), { exact: true }).all();
    expect(await Promise.all(fields.map((field) => field.inputValue()))).toEqual(["a = 1"]);
  });

  it("asks before Escape discards an edited message", async () => {
    await site.fill("edited", numbered(1));
    const page = await site.open("queues/%2F/edited/messages");
    await page.locator("summary").click();
    await click(page, /^Edit and send/);
    await fill(page.getByRole("dialog"), { Payload: "typed" });
    for (let press = 0; press < 3; press++) await page.keyboard.press("Escape");
    expect(await page.getByRole("dialog").allTextContents()).toEqual([
      expect.stringContaining("Discard your entries?"),
    ]);
    expect(await typedIn(page, "Payload")).toBe("typed");
    await screenshot(page, "confirm-escape", { fullPage: false });
    await page.keyboard.press("Enter");
    await page.locator("dialog").waitFor({ state: "detached" });
  });

  it("offers a restricted user no action that would be refused", async () => {
    const { http } = site;
    await site.addUser("watcher", "monitoring", { configure: "^$", write: "^amq\\.direct$", read: "^mine$" });
    await site.fill("mine", numbered(1));
    const [{ name }] = await http.get("connections");
    const page = await site.open("", "watcher");
    const buttons = async (place: string, sign: string): Promise<string> => {
      await page.goto(`${http.url}/#/${place}`);
      await page.getByRole("main").getByText(sign).first().waitFor();
      return (await page.getByRole("main").getByRole("button").allTextContents()).join();
    };
    expect.soft(await buttons("vhosts", "Virtual host limits")).not.toMatch(/New|Delete|Limit/);
    expect.soft(await buttons("admin", "Topic permissions")).not.toMatch(/New|Grant|Limit|Restrict/);
    expect.soft(await buttons("definitions", "Back up")).not.toContain("Import");
    expect.soft(await buttons(`connections/%2F/${encodeURIComponent(name)}`, "Heartbeat")).not.toContain("Close");
    await buttons("queues/%2F/mine/messages", "m0");
    await click(page, "Move all");
    expect(await page.getByLabel("To", { exact: true }).locator("option").allTextContents()).toEqual(["exchange"]);
  });

  it("shows a topic's scheduled message at its local time, and cancels it", async () => {
    const page = await site.open("servicebus/events");
    await act(page, "Send", { Payload: "later", "+Scheduled time": "2099-01-02T09:00" });
    await page.goto(`${site.http.url}/#/servicebus/events/messages`);
    await page.locator("summary").click();
    await page.getByText("scheduled_enqueue_time").waitFor();
    expect.soft(await page.locator(".message").textContent()).toContain("Jan 2, 2099, 09:00:00");
    expect(await page.getByRole("button", { name: /^(Move|Delete) all/ }).allTextContents()).toEqual(["Delete all"]);
    expect(await act(page, "Delete all")).toBe("Deleted 1 message.");
  });

  it.for([
    ["queues/%2F?page=9", "The list ends before this page."],
    ["discarded/%2F?search=purged-id", "A purge or a deletion is listed without ids"],
  ] as const)("explains the empty list at %s", async ([place, text]) => {
    const page = await site.open(place);
    await expect.poll(() => page.getByRole("main").textContent()).toContain(text);
  });

  it("shows a remedy's command as code", async () => {
    const page = await site.open("queues/%2F");
    const troubles = [{ kind: "k", title: "T", severity: "critical", labels: {}, text: "t", remedy: "Run `a b`." }];
    await page.route("**/api/status", (route) => route.fulfill({ json: { troubles } }));
    await page.reload();
    await page.getByRole("article").waitFor();
    expect(await page.getByRole("article").locator("code").allTextContents()).toEqual(["a b"]);
  });

  it.for([900, 1280])("breaks no word of a table at %i pixels", async (width) => {
    const uri = `amqp://admin:${PASSWORD}@127.0.0.1:${site.gateway.port}/%2F?heartbeat=30`;
    const ends = { "src-queue": "invoicesincoming", "dest-queue": "invoicesarchived" };
    await site.http.ask("PUT", "parameters/shovel/%2F/wide", { value: { "src-uri": uri, "dest-uri": uri, ...ends } });
    await expect
      .poll(() => site.http.get("queues/%2F/invoicesincoming").catch(() => ({})))
      .toMatchObject({ consumers: 1 });
    const page = await site.open("");
    await page.setViewportSize({ width, height: 900 });
    for (const [place, sign] of [
      ["shovels/%2F", "Restart"],
      ["queues/%2F/invoicesincoming/consumers", "manual"],
      ["connections/%2F", "AMQP 0-9-1"],
    ] as const) {
      await page.goto(`${site.http.url}/#/${place}`);
      await page.getByRole("cell").getByText(sign).first().waitFor();
      expect.soft(await brokenWordsOf(page), place).toEqual([]);
      await screenshot(page, `words-${width}-${place.split("/")[0]}`);
    }
  });
});
