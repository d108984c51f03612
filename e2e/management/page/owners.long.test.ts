// In a real browser, a dialog adds nothing to an object that was replaced meanwhile, and names what belongs to one.
import { describe, expect, it } from "vitest";
import { act, type Fields, fill, stakeOf, withoutBrowser } from "./browser.ts";
import { usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a dialog", () => {
  const site = usePageSite();
  const USER = { password: "secret-1", tags: "" };

  it.for<[button: string, place: string, path: string, body: object, fields: Fields]>([
    ["Grant access", "admin", "users/ann", USER, { User: "ann", Read: ".*" }],
    ["Limit a virtual host", "vhosts", "vhosts/shop", {}, { "Virtual host": "shop", Value: "0" }],
    ["Publish", "queues/%2F/jobs", "queues/%2F/jobs", { durable: true }, { Payload: "text" }],
  ])("%s refuses a replaced object", async ([button, place, path, body, fields]) => {
    await site.http.ask("PUT", path, body);
    const page = await site.open(place);
    await page.getByText(path.replace(/.*\//, "")).filter({ visible: true }).first().waitFor();
    await page.getByRole("button", { name: button, exact: true }).click();
    const dialog = page.getByRole("dialog");
    await fill(dialog, fields);
    await dialog.locator("[type=submit]:enabled").waitFor();
    await site.http.ask("DELETE", path);
    await site.http.ask("PUT", path, body);
    await dialog.locator("[type=submit]").click();
    expect(await page.locator(".notice span, dialog [role=alert]").textContent()).toContain("has replaced");
  });

  it("does not take an entity whose messages have changed for a replaced one", async () => {
    await site.http.ask("PUT", "servicebus/busy", { kind: "queue" });
    const page = await site.open("servicebus/busy");
    const watched = page.waitForResponse(/busy\?columns/);
    const arrive = async (): Promise<void> => {
      await watched;
      await site.http.ask("POST", "servicebus/busy/send", { payload: "other", payload_encoding: "string" });
    };
    expect(await act(page, "Send", { Payload: "own" }, arrive)).toBe("Sent the message.");
  });

  it("offers to grant access only when it can list the users", async () => {
    const page = await site.open("queues");
    const { promise: isReleased, resolve: release } = Promise.withResolvers<void>();
    await page.route(/api\/users\?/, (route) => isReleased.then(() => route.continue()));
    const permissions = page.waitForResponse(/api\/permissions$/);
    await page.getByRole("link", { name: "Users" }).click();
    await permissions;
    expect(await page.getByRole("button", { name: "Grant access" }).count()).toBe(0);
    release();
    await page.getByRole("button", { name: "Grant access" }).waitFor();
  });

  it("is offered for a virtual host that was created after the login", async () => {
    const page = await site.open("queues");
    await page.getByRole("button", { name: "New queue" }).waitFor();
    await site.http.ask("PUT", "vhosts/late");
    await page.getByRole("link", { name: "Virtual hosts" }).click();
    expect(await act(page, "Delete the virtual host late")).toBe("Deleted the virtual host late.");
  });

  async function read(place: string, button: string | RegExp, fields: Fields = {}): Promise<string> {
    const page = await site.open(place);
    await page.getByRole("button", { name: button, exact: true }).first().click();
    await fill(page.getByRole("dialog"), fields);
    return await stakeOf(page);
  }

  it("names the access and the policies that end with a user or a virtual host", async () => {
    await site.http.ask("PUT", "vhosts/branch");
    await site.http.ask("PUT", "users/bob", USER);
    await site.http.ask("PUT", "permissions/branch/bob", { configure: "", write: "", read: ".*" });
    await site.http.ask("PUT", "policies/branch/short", { pattern: ".", definition: { "max-length": 1 } });
    expect.soft(await read("admin", "Delete the user bob")).toContain("access to these virtual hosts: branch.");
    expect(await read("vhosts", "Delete the virtual host branch")).toMatch(/policies: short\..*users: .*bob/);
  });

  it("names the queues whose dead letters pass a binding", async () => {
    await site.channel.assertExchange("deaths", "fanout");
    await site.channel.assertQueue("mortal", { deadLetterExchange: "deaths" });
    await site.fill("grave", []);
    await site.channel.bindQueue("grave", "deaths", "");
    expect(await read("queues/%2F/grave/routing", /^Unbind/)).toContain("dead letters that match no binding: mortal.");
  });

  it("names the exchanges that a new policy would match", async () => {
    await site.channel.assertExchange("sales", "direct");
    const fields = { Name: "p", Pattern: "^sal", "Applies to": "exchanges", "+Alternate exchange": "amq.fanout" };
    const stake = await read("policies/%2F", "New policy", fields);
    expect(stake).toContain("It would apply to these exchanges: sales.");
    expect(stake).toContain("The alternate exchange would become amq.fanout for: sales.");
  });
});
