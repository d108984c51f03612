// In a real browser, what a dialog says beforehand and afterwards is what the gateway does.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import type { Page } from "playwright-core";
import { describe, expect, it, onTestFinished } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { connectionString } from "../../harness/servicebus/entity-file.ts";
import { act, fill, stakeOf, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a dialog", () => {
  const site = usePageSite();
  const click = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true }).click();

  async function put(path: string, body: object = {}): Promise<void> {
    const { status, body: answer } = await site.http.ask("PUT", path, body);
    expect(status, JSON.stringify(answer)).toBeLessThan(300);
    onTestFinished(async () => void (await site.http.ask("DELETE", path)));
  }

  it.for([
    ["queues/%2F/single", "Delete queue"],
    ["exchanges/%2F/single", "Delete exchange"],
    ["admin", "Delete the user single"],
    ["vhosts", "Delete max-queues of /"],
    ["policies/%2F", "Delete the policy single"],
  ] as const)("at %s, %s does not ask for the counts of all queues", async ([place, button]) => {
    await put("queues/%2F/single");
    await put("exchanges/%2F/single", { type: "direct" });
    await put("users/single", { password: "p", tags: "" });
    await put("vhost-limits/%2F/max-queues", { value: 100 });
    await put("policies/%2F/single", { pattern: "^single$", definition: { "max-length": 1 } });
    const page = await site.open(place);
    const counting: string[] = [];
    page.on("request", (request) => {
      if (/api\/queues(\/%2F)?\?.*(messages|consumers)/.test(request.url())) counting.push(request.url());
    });
    await click(page, button);
    expect(await stakeOf(page)).not.toContain("unknown");
    expect(counting).toEqual([]);
  });

  it.for(["Delete the user admin", "Edit the user admin"])(
    "%s says that this is the user's own login",
    async (button) => {
      const page = await site.open("admin");
      await click(page, button);
      expect(await stakeOf(page)).toContain("You are logged in as this user.");
    },
  );

  it("says that a purge takes later arrivals, and reports them", async () => {
    await site.fill("growing", numbered(2));
    const page = await site.open("queues/%2F/growing");
    await page.route("**/contents", (route) => site.fill("growing", ["late"]).then(() => route.continue()));
    const said = async () => expect(await stakeOf(page)).toMatch(/delete 2 messages.*arrive after this count/);
    expect(await act(page, "Purge", {}, said)).toBe("Purged 3 messages from the queue growing.");
  });

  it.for(["classic", "quorum"])("reports the expired messages that a purge of a %s queue removes", async (type) => {
    const { channel } = site;
    await channel.assertQueue(type, { arguments: { "x-queue-type": type } });
    channel.sendToQueue(type, Buffer.from("lasting"));
    for (const body of numbered(2)) channel.sendToQueue(type, Buffer.from(body), { expiration: 1 });
    await channel.waitForConfirms();
    // The queue reads the messages, and so learns that they have expired behind its head.
    channel.nack((await channel.get(type)) || expect.unreachable());
    const page = await site.open(`queues/%2F/${type}`);
    const said = () => expect.poll(() => stakeOf(page)).toContain("would delete 3 messages");
    expect(await act(page, "Purge", {}, said)).toMatch(/^Purged 3 messages/);
  });

  it("says that a purge leaves the messages that wait for their delivery time", async () => {
    await put("queues/%2F/waiting", { arguments: { "x-queue-type": "quorum" } });
    site.channel.sendToQueue("waiting", Buffer.from("x"), {
      headers: { "x-opt-delivery-time": Date.now() + 3_600_000 },
    });
    await site.channel.waitForConfirms();
    const page = await site.open("queues/%2F/waiting");
    await act(page, "Purge", {}, async () => expect(await stakeOf(page)).toContain("It would leave 1 message"));
    expect(await site.http.get("queues/%2F/waiting/delayed")).toMatchObject({ messages: 1 });
  });

  it("does not say that a time to live expires the stored messages", async () => {
    await site.fill("aging", numbered(3));
    const page = await site.open("policies/%2F");
    let stake = "";
    const policy = { Name: "aging", Pattern: "^aging$", "+Message TTL": "1" };
    const result = await act(page, "New policy", policy, async () => {
      await page.locator(".stake").getByText("expire").waitFor();
      stake = await stakeOf(page);
    });
    expect(await site.http.get("queues/%2F/aging/peek")).toHaveLength(3);
    expect(`${stake} ${result}`).not.toContain("3 messages will expire");
  });

  it("cannot be submitted with the count of its earlier entries", async () => {
    await site.fill("hurried", numbered(3));
    const page = await site.open("policies/%2F");
    await click(page, "New policy");
    await fill(page.getByRole("dialog"), { Name: "hurried", Pattern: "^none$", "+Max length": "1" });
    await stakeOf(page);
    await page.route("**/api/**", () => undefined);
    await fill(page.getByRole("dialog"), { Pattern: "^hurried$" });
    expect(await page.locator("dialog [type=submit]").isDisabled()).toBe(true);
  });

  it("names the queues that stop dead-lettering with a policy", async () => {
    await site.fill("lettering", []);
    await put("policies/%2F/letters", { pattern: "^lettering$", definition: { "dead-letter-exchange": "amq.fanout" } });
    const page = await site.open("policies/%2F");
    await click(page, "Delete the policy letters");
    expect(await stakeOf(page)).toMatch(/drop their dead letters: lettering\./);
  });

  it("counts for a definitions file with comments, which the gateway accepts", async () => {
    await site.fill("commented", numbered(3));
    const page = await site.open("definitions");
    const policies = [{ name: "commented", pattern: "^commented$", definition: { "max-length": 1 } }];
    const buffer = Buffer.from(`// ours\n${JSON.stringify({ policies })}`);
    const result = await act(page, "Import", {}, async () => {
      await page.getByLabel("File").setInputFiles({ name: "d.json", mimeType: "application/json", buffer });
      await expect.poll(() => stakeOf(page)).not.toContain("Choose a file");
      expect(await stakeOf(page)).toContain("up to 2 messages of: commented");
    });
    expect(result).toContain("This deleted 2 messages.");
  });

  it("names a shovel whose password an export leaves out, in any script", async () => {
    const uri = `amqp://admin:${PASSWORD}@/`;
    const value = { "src-uri": uri, "src-queue": "a", "dest-uri": uri, "dest-queue": "b" };
    await put("parameters/shovel/%2F/gr%C3%BCn", { value });
    const page = await site.open("definitions");
    await click(page, "Export");
    await page.getByText("Exported the definitions.").waitFor();
    expect(await page.getByText("Exported the definitions.").textContent()).toContain("shovel grün");
  });

  it("says what a lower limit does to the connections that exist", async () => {
    await put("user-limits/admin/max-connections", { value: 9 });
    const page = await site.open("admin");
    const said = async () => expect(await stakeOf(page)).toMatch(/has 1 connection.*closes or deletes nothing/);
    expect(await act(page, "Edit max-connections of admin", { Value: "0" }, said)).toMatch(/^Saved/);
    await site.fill("still-open", ["x"]);
  });

  it("says that the source of a shovel is on another broker, and edits it without its password", async () => {
    const uri = `amqp://admin:${PASSWORD}@127.0.0.1:${site.gateway.port}`;
    await site.fill("far", numbered(2));
    const page = await site.open("shovels/%2F");
    onTestFinished(async () => void (await site.http.ask("DELETE", "parameters/shovel/%2F/far")));
    const fields = { Name: "far", "Source URI": uri, "Source queue": "far", "Destination queue": "near" };
    await act(page, "New shovel", fields, async () => expect.soft(await stakeOf(page)).toContain("another broker"));
    await expect.poll(async () => (await site.http.ask("GET", "queues/%2F/near")).body.messages).toBe(2);
    await site.fill("fanned", []);
    await site.channel.bindQueue("fanned", "amq.fanout", "");
    const edit = { "Destination queue": "", "+Destination exchange": "amq.fanout" };
    expect(await act(page, "Edit the shovel far", edit)).toBe("Saved the shovel far.");
    await expect
      .poll(async () => {
        await site.fill("far", ["x"]);
        return (await site.channel.checkQueue("fanned")).messageCount;
      })
      .toBeGreaterThan(0);
  });

  it("says that a partitioned entity gets 16 times its size, as it does", async () => {
    const administration = new ServiceBusAdministrationClient(connectionString(site.gateway.port));
    await administration.createQueue("split", { enablePartitioning: true });
    const page = await site.open("servicebus/split");
    const said = async () => expect(await page.getByRole("dialog").textContent()).toContain("gets 16 times a size");
    expect(await act(page, "Edit", { "Max size in MB": "2048" }, said)).toBe("Saved split.");
    expect((await administration.getQueue("split")).maxSizeInMegabytes).toBe(16 * 2048);
  });

  it("edits an entity again after a change of the tier, whose size limit the entity follows", async () => {
    const dataDir = temporaryFolder("tier");
    const accepted: boolean[] = [];
    for (const [at, tier] of ["", "standard", ""].entries()) {
      const login = `admin:${PASSWORD}`;
      const args = ["--servicebus", "--management-port", "0", "--user", login];
      const gateway = await bootGateway({ dataDir, args, env: tier ? { AMQP_SERVICEBUS_TIER: tier } : {} });
      const http = new Http(managementUrl(gateway), login);
      if (at === 0) await http.ask("PUT", "servicebus/tiered", {});
      const page = await site.open("servicebus/tiered", "admin", http.url);
      expect(await act(page, "Edit", { "Max delivery count": `${at + 1}` }), tier).toBe("Saved tiered.");
      const { status } = await http.ask("POST", "servicebus/tiered/send", { payload: "x".repeat(300 * 1024) });
      accepted.push(status === 200);
      await page.close();
      await gateway.stop();
    }
    expect(accepted).toEqual([true, false, true]);
  });

  it.for<[place: string, sign: string, tags: string, hidden: string[]]>([
    ["queues/%2F", "theirs", "management", ["New queue"]],
    ["queues/%2F/theirs", "Settings", "management", ["Publish", "Pause", "Purge", "Delete queue"]],
    ["queues/%2F/theirs/routing", "amq.topic", "management", ["Add binding", "Unbind"]],
    ["queues/%2F/theirs/settings", "Muted warnings", "monitoring", ["Mute a warning"]],
    ["exchanges/%2F", "theirs", "management", ["New exchange"]],
    ["exchanges/%2F/theirs/nats", "Outlets", "management", ["Publish", "Delete exchange", "Create an outlet"]],
    ["policies/%2F", "^theirs$", "management", ["New policy", "Edit", "Delete"]],
    ["policies/%2F", "^theirs$", "policymaker", ["New operator policy"]],
    ["shovels/%2F", "No shovels", "monitoring", ["New shovel"]],
    ["shovels/%2F", "No shovels", "policymaker", ["New events from NATS", "New call to NATS"]],
    ["servicebus", "bulk", "monitoring", ["New queue or topic"]],
    ["servicebus/bulk", "Settings", "monitoring", ["Send", "Edit", "Delete queue"]],
    ["vhosts", "Virtual host limits", "monitoring", ["New virtual host", "Limit a virtual host"]],
    ["definitions", "Back up", "monitoring", ["Export", "Import"]],
  ])("at %s beside %s, is not offered to a user with the tag %s and no right", async ([place, sign, tags, hidden]) => {
    await site.addUser(tags, tags, { configure: "^$", write: "^$", read: "^$" });
    await put("queues/%2F/theirs");
    await put("exchanges/%2F/theirs", { type: "direct" });
    await put("policies/%2F/theirs", { pattern: "^theirs$", definition: { "max-length": 1 } });
    await site.channel.bindQueue("theirs", "amq.topic", "k");
    const offeredTo = async (user: string): Promise<() => Promise<string[]>> => {
      const page = await site.open(place, user);
      await page.locator(".user").getByText(user).waitFor();
      await page.getByRole("main").getByText(sign).first().waitFor();
      return () => page.getByRole("main").getByRole("button").allTextContents();
    };
    await expect.poll(await offeredTo("admin")).toEqual(expect.arrayContaining(hidden));
    expect((await (await offeredTo(tags))()).filter((label) => hidden.includes(label))).toEqual([]);
  });
});
