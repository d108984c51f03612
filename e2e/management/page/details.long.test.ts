// What an operator reads on the page: one card for many warnings, distinct colours, whole texts, and a URL that works.
// biome-ignore-all lint/performance/useDomNodeTextContent: the tests check the text as it is rendered
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { burst } from "../../harness/sites/site.ts";
import { type Site, startSite } from "../incident.ts";
import { fill, launchBrowser, logIn, withoutBrowser } from "./browser.ts";

const LOGIN = "admin:secret-1";
const POLL = { interval: 250 };

describe.skipIf(withoutBrowser !== undefined)("the page's details", () => {
  let site: Site;
  let browser: Browser;

  beforeAll(async () => {
    const env = { AMQP_USER: LOGIN, AMQP_SERVICEBUS_EMULATOR_KEY: "always", AMQP_QUEUE_TROUBLE_AFTER: "2" };
    site = await startSite({ env, args: ["--profile", "rabbitmq"] }, LOGIN);
    await site.channel.assertQueue("first");
    browser = await launchBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    await releaseAll();
  });

  async function open(place: string, user = "admin"): Promise<Page> {
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
    onTestFinished(() => page.close());
    await page.goto(`${site.http.url}/#/${place}`);
    await logIn(page, user, "secret-1");
    return page;
  }

  it("one card stands for a warning on many queues, and mutes them by a pattern", async () => {
    for (let device = 1; device <= 6; device++) {
      const { queue } = await site.channel.assertQueue(`device.${device}`);
      await burst(site.channel, queue, 2, 1);
      await site.channel.consume(queue, () => undefined);
    }
    const page = await open("");
    await page.getByText(/^5 more: /).waitFor();
    expect(await page.getByRole("article").count()).toBe(1);
    await page.getByRole("article").getByRole("button", { name: "Mute", exact: true }).click();
    await fill(page.getByRole("dialog"), { "For all names that match": "^device[.]" });
    await page.locator("dialog [type=submit]").click();
    await page.getByRole("link", { name: "Healthy" }).waitFor();
  });

  it("each rate of the overview has a colour of its own", async () => {
    const legend = (await open("")).locator(".legend").filter({ hasText: "Returned" });
    await legend.getByText("Redelivered").waitFor();
    const colours = await legend
      .locator("dt")
      .evaluateAll((keys) =>
        keys.map((key) => key.ownerDocument.defaultView?.getComputedStyle(key, "::before").backgroundColor),
      );
    expect(colours).toEqual([...new Set(colours)]);
  });

  it("a hint reads as sentences, and the search field shows its whole placeholder", async () => {
    await site.channel.assertQueue("latest", { messageTtl: 1 });
    const page = await open("queues/%2F/latest/discarded");
    const publishAndRead = async (): Promise<string[]> => {
      await burst(site.channel, "latest", 5, 1);
      return await page.getByRole("note").locator(".faint").allInnerTexts();
    };
    await expect.poll(publishAndRead, POLL).toEqual([expect.stringMatching(/^This may be intended\. If these/)]);
    const field = page.getByLabel("Message id or routing key");
    await field.fill((await field.getAttribute("placeholder")) ?? "");
    expect(await field.evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)).toBe(0);
  });

  it("a virtual host reports the rate of its publishes", async () => {
    const publishAndRead = async (): Promise<unknown> => {
      await burst(site.channel, "first", 5, 1);
      return (await site.http.get("vhosts/%2F")).message_stats?.publish_details?.rate ?? 0;
    };
    await expect.poll(publishAndRead, POLL).toBeGreaterThan(0);
  });

  it("a monitoring user gets the URL of the virtual host that it may use", async () => {
    await site.http.ask("PUT", "vhosts/shop", {});
    await site.http.ask("PUT", "users/watcher", { password: "secret-1", tags: "monitoring" });
    await site.http.ask("PUT", "permissions/shop/watcher", { configure: ".*", write: ".*", read: ".*" });
    const page = await open("", "watcher");
    await page.getByRole("link", { name: "Get started" }).click();
    expect(await page.getByRole("region", { name: "AMQP 0-9-1" }).innerText()).toMatch(/amqp:\/\/watcher:\S+\/shop/);
  });
});
