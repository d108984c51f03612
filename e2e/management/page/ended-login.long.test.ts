// In a real browser, typed text outlasts the end of a login, and returns only to the user who typed it.
import type { Page } from "playwright-core";
import { describe, expect, it } from "vitest";
import { act, fill, logIn, withoutBrowser } from "./browser.ts";
import { PASSWORD, usePageSite } from "./site.ts";

const ALL = { configure: ".*", write: ".*", read: ".*" };

describe.skipIf(withoutBrowser !== undefined)("a form whose login ends", () => {
  const site = usePageSite();

  /** Types a message for a new queue that has the name of a new user. */
  async function type(user: string): Promise<Page> {
    await site.addUser(user, "management", ALL);
    await site.fill(user, []);
    const page = await site.open(`queues/%2F/${user}`, user);
    await page.getByRole("button", { name: "Publish" }).click();
    await page.getByLabel("Payload").fill("typed");
    return page;
  }

  const changePassword = (user: string) =>
    site.http.ask("PUT", `users/${user}`, { password: "new", tags: "management" });

  async function expectToPublish(page: Page, queue: string): Promise<void> {
    expect(await page.getByRole("dialog").count()).toBe(1);
    await page.getByRole("dialog").getByRole("button", { name: "Publish" }).click();
    await page.getByText("Published the message.").waitFor();
    expect(await site.http.get(`queues/%2F/${queue}/peek`)).toMatchObject([{ payload: "typed" }]);
  }

  it("returns to its user, and to nobody who logs in between", async () => {
    const page = await type("author");
    await changePassword("author");
    await page.getByRole("button", { name: "Log in" }).waitFor();
    expect(await page.locator("dialog").count()).toBe(0);
    await logIn(page, "admin", PASSWORD);
    expect(await act(page, "Purge")).toMatch(/^Purged 0 messages/);
    expect(await page.locator("dialog, .notice a").count()).toBe(0);
    await page.getByRole("button", { name: "Log out" }).click();
    await logIn(page, "author", "new");
    await expectToPublish(page, "author");
  });

  it("returns if its own request is the one that is refused", async () => {
    const page = await type("sender");
    await page.route("**/publish", (route) => changePassword("sender").then(() => route.continue()), { times: 1 });
    const refused = page.waitForResponse("**/publish");
    await page.locator("dialog [type=submit]").click();
    await refused;
    await page.getByRole("button", { name: "Log in" }).waitFor();
    await logIn(page, "sender", "new");
    await expectToPublish(page, "sender");
  });

  it("does not bring back a confirmation into which nothing was typed", async () => {
    await site.addUser("purger", "management", ALL);
    await site.fill("purger", []);
    const page = await site.open("queues/%2F/purger", "purger");
    await page.getByRole("button", { name: "Purge" }).click();
    await changePassword("purger");
    await page.getByRole("button", { name: "Log in" }).waitFor();
    await logIn(page, "purger", "new");
    expect(await page.getByRole("dialog").count()).toBe(0);
  });

  it.for([
    ["router", "exchanges/%2F/amq.match", "Add header"],
    ["ruler", "servicebus/events/routing", "Add property"],
  ] as const)("keeps what the %s has typed into a tester", async ([user, place, add]) => {
    await site.addUser(user, "monitoring", ALL);
    const page = await site.open(place, user);
    await fill(page.locator("form.card"), { [add]: { region: "typed" } });
    await site.http.ask("PUT", `users/${user}`, { password: "new", tags: "monitoring" });
    await page.getByRole("button", { name: "Log in" }).waitFor();
    const typedAs = async (name: string, password: string): Promise<string[]> => {
      await logIn(page, name, password);
      await page.getByRole("button", { name: add }).waitFor();
      return await Promise.all((await page.getByLabel("Value of region").all()).map((field) => field.inputValue()));
    };
    expect(await typedAs("admin", PASSWORD)).toEqual([]);
    await page.getByRole("button", { name: "Log out" }).click();
    expect(await typedAs(user, "new")).toEqual(["typed"]);
  });

  it("outlasts the Back button during a request that then fails", async () => {
    const page = await type("leaver");
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await page.route("**/publish", (route) => released.then(() => route.abort()), { times: 1 });
    await page.locator("dialog [type=submit]").click();
    await page.getByRole("button", { name: "Hide" }).waitFor();
    await page.goto(`${site.http.url}/#/queues/%2F`);
    await page.getByRole("button", { name: "New queue" }).waitFor();
    release();
    await page.locator(".notice").getByText("not responding").waitFor();
    expect(await page.locator(".notice a").count()).toBe(1);
    await page.locator(".notice a").click();
    await page.getByRole("dialog").waitFor();
    await expectToPublish(page, "leaver");
  });
});
