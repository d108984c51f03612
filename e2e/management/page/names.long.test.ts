// In a real browser, the page acts on objects whose names a URL would resolve or change.
import { describe, expect, it } from "vitest";
import { act, type Fields, withoutBrowser } from "./browser.ts";
import { usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("the page", () => {
  const site = usePageSite();
  const SUBSCRIPTION = "servicebus/events%2FSubscriptions%2Faudit";

  it.for([".", "..", "%2e", "a\\.."])("creates and deletes each kind named %s", async (name) => {
    const part = encodeURIComponent(name);
    await site.fill("bound", []);
    const page = await site.open("");
    const run = async (place: string, button: string | RegExp, fields: Fields, result: RegExp): Promise<void> => {
      await page.goto(`${site.http.url}/#/${place}`);
      await page.reload();
      expect(await act(page, button, fields), `${button} at ${place}`).toMatch(result);
    };
    const names = async (list: string, field = "name"): Promise<unknown[]> =>
      (await site.http.get(list)).map((each: Record<string, unknown>) => each[field]);
    const rows: [list: string, place: string, create: string, Fields, remove: string | RegExp, at?: string][] = [
      ["queues", "queues/%2F", "New queue", { Name: name }, "Delete queue", `queues/%2F/${part}`],
      ["exchanges", "exchanges/%2F", "New exchange", { Name: name }, "Delete exchange", `exchanges/%2F/${part}`],
      ["vhosts", "vhosts", "New virtual host", { Name: name }, `Delete the virtual host ${name}`],
      ["users", "admin", "New user", { Name: name, Password: "p" }, `Delete the user ${name}`],
      ["policies", "policies/%2F", "New policy", { Name: name, Pattern: "x", "+Max length": "1" }, /^Delete the pol/],
      [
        "shovels",
        "shovels/%2F",
        "New shovel",
        { Name: name, "Source queue": "in", "Destination queue": "out" },
        /^Delete/,
      ],
    ];
    for (const [list, place, create, fields, remove, at = place] of rows) {
      await run(place, create, fields, /^(Declared|Created|Saved) /);
      await expect.poll(() => names(list)).toContain(name);
      await run(at, remove, {}, /^Deleted /);
      await expect.poll(() => names(list)).not.toContain(name);
    }

    const routing = "queues/%2F/bound/routing";
    await run(routing, "Add binding", { Exchange: "amq.direct", "Binding key": name }, /^Added/);
    await run(routing, /^Unbind/, {}, /^Removed/);
    expect(await names("queues/%2F/bound/bindings", "routing_key")).toEqual(["bound"]);

    // Service Bus allows no backslash in a name.
    if (name.includes("\\")) return;
    await run(`${SUBSCRIPTION}/routing`, "New rule", { Name: name, "SQL filter": "1=1" }, /^Saved/);
    await run(`${SUBSCRIPTION}/routing`, `Delete the rule ${name}`, {}, /^Deleted/);
    expect(await site.http.get(SUBSCRIPTION)).toMatchObject({ rules: [{ name: "$Default" }] });
  });
});
