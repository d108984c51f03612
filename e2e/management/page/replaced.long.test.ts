// In a real browser, an action spares an object that has replaced the one that was shown.
import { describe, expect, it } from "vitest";
import { act, stakeOf, withoutBrowser } from "./browser.ts";
import { usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("the page", () => {
  const site = usePageSite();

  it.for(["queue", "exchange"])("keeps the binding of a replaced %s", async (kind) => {
    const name = `bound-${kind}`;
    const declare = async (): Promise<void> => {
      await site.fill(name, []);
      await site.channel.assertExchange(name, "direct");
      await site.channel.bindQueue(name, name, "key");
    };
    await declare();
    const page = await site.open(`queues/%2F/${name}/routing`);
    const result = await act(page, /^Unbind/, {}, async () => {
      await stakeOf(page);
      await site.http.ask("DELETE", `${kind}s/%2F/${name}`);
      await declare();
    });
    expect(result).toContain(`Somebody has replaced the ${kind} ${name}`);
    expect(await site.http.get(`exchanges/%2F/${name}/bindings/source`)).toHaveLength(1);
  });

  it("does not pause a replaced queue", async () => {
    await site.fill("jobs", []);
    const result = await act(await site.open("queues/%2F/jobs"), "Pause", {}, async () => {
      await site.channel.deleteQueue("jobs");
      await site.fill("jobs", ["job"]);
    });
    expect(result).toContain("Somebody has replaced the queue jobs");
    expect(await site.channel.get("jobs")).not.toBe(false);
  });

  it("does not pause a replaced shovel", async () => {
    const put = async (source: string): Promise<void> => {
      const value = { "src-uri": "amqp://", "src-queue": source, "dest-uri": "amqp://", "dest-queue": "target" };
      await site.http.ask("PUT", "parameters/shovel/%2F/out", { value });
    };
    await put("first");
    const result = await act(await site.open("shovels/%2F"), "Pause the shovel out", {}, () => put("second"));
    expect(result).toContain("Somebody has replaced the shovel out");
  });

  it.for(["Mute a warning", /^Unmute/])("keeps the mutes of a replaced queue in %s", async (button) => {
    const declare = async (): Promise<void> => {
      await site.channel.deleteQueue("quiet");
      await site.fill("quiet", []);
      await site.http.ask("PUT", "mutes/%2F/queue/quiet/consumers-missing", { after: 60 });
    };
    await declare();
    const page = await site.open("queues/%2F/quiet/settings");
    const result = await act(page, button, {}, async () => {
      await page.locator("dialog[open] [type=submit]:enabled").waitFor();
      await declare();
    });
    expect(result).toContain("Somebody has replaced the queue quiet");
    expect(await site.http.get("mutes")).toMatchObject([{ name: "quiet", after: 60 }]);
  });

  it("keeps a mute whose period has changed", async () => {
    const put = (after: number) => site.http.ask("PUT", "mutes/%2F/exchange/amq.topic/messages-unroutable", { after });
    await put(60);
    const page = await site.open("exchanges/%2F/amq.topic/settings");
    const result = await act(page, /^Unmute/, {}, async () => void (await put(120)));
    expect(result).toContain("Somebody has replaced the mute");
  });

  it("adds no rule to a replaced subscription", async () => {
    const path = "servicebus/news%2FSubscriptions%2Fall";
    const declare = async (): Promise<void> => {
      await site.http.ask("DELETE", "servicebus/news");
      await site.http.ask("PUT", "servicebus/news", { kind: "topic" });
      await site.http.ask("PUT", path, { kind: "subscription" });
    };
    await declare();
    const result = await act(
      await site.open(`${path}/routing`),
      "New rule",
      { Name: "more", "SQL filter": "a = 1" },
      declare,
    );
    expect(result).toContain("Somebody has replaced the subscription news/Subscriptions/all");
    expect((await site.http.get(path)).rules).toMatchObject([{ name: "$Default" }]);
  });

  it.for([
    ["vhosts", "vhost-limits/%2F", "Edit max-connections of /", { Value: "200" }],
    ["admin", "user-limits/admin", "Delete max-connections of admin", {}],
  ] as const)("keeps a limit that changes just before its request, at %s", async ([place, list, button, fields]) => {
    const put = (value: number) => site.http.ask("PUT", `${list}/max-connections`, { value });
    await put(100);
    const page = await site.open(place);
    await page.route("**/max-connections", async (route) => {
      if (route.request().method() !== "GET") await put(300);
      await route.continue();
    });
    expect(await act(page, button, fields)).toContain("Somebody has changed this object meanwhile");
    expect(await site.http.get(list)).toMatchObject([{ value: { "max-connections": 300 } }]);
  });
});
