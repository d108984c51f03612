// In a real browser, a dialog tells its object from similar ones, and names what else its action affects.
import { describe, expect, it } from "vitest";
import { act, stakeOf, withoutBrowser } from "./browser.ts";
import { numbered, usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a dialog", () => {
  const site = usePageSite();

  /** Opens the dialog, and resolves to its text once it has counted. */
  async function read(place: string, button: string | RegExp): Promise<string> {
    const page = await site.open(place);
    await page.getByRole("button", { name: button, exact: true }).first().click();
    await stakeOf(page);
    return (await page.getByRole("dialog").textContent()) ?? "";
  }

  it("does not promise to send back messages that are no dead letters", async () => {
    await site.fill("mixed", numbered(3));
    await site.channel.assertQueue("work", { deadLetterExchange: "", deadLetterRoutingKey: "mixed", messageTtl: 0 });
    site.channel.sendToQueue("work", Buffer.from("dead"));
    await expect.poll(async () => (await site.channel.checkQueue("mixed")).messageCount).toBe(4);
    const text = await read("queues/%2F/mixed/messages", "Send back all");
    expect(text).not.toContain("would send back 4");
    expect(text).toContain("would send back 1 message.Messages that are no dead letters stay.");
  });

  it("sends back no more dead letters than it has counted among other messages", async () => {
    await site.fill("assorted", numbered(30));
    const { channel } = site;
    await channel.assertQueue("brief", { deadLetterExchange: "", deadLetterRoutingKey: "assorted" });
    const kill = async (total: number): Promise<void> => {
      channel.sendToQueue("brief", Buffer.from("dead"), { expiration: 0 });
      await expect.poll(async () => (await channel.checkQueue("assorted")).messageCount).toBe(total);
    };
    await kill(31);
    const page = await site.open("queues/%2F/assorted/messages?offset=20");
    await page.route("**/move", (route) => kill(32).then(() => route.continue()));
    expect(await act(page, "Send back all")).toMatch(/^Moved 1 message\. 30 messages remained/);
  });

  it("keeps the entries of a move that has moved nothing", async () => {
    await site.fill("unmoved", numbered(2));
    const page = await site.open("queues/%2F/unmoved/messages");
    const fields = { To: "exchange", Target: "amq.direct", "Routing key": "unbound" };
    expect(await act(page, "Move all", fields)).toContain("2 messages remained");
    expect(await page.getByRole("dialog").getByLabel("Routing key").inputValue()).toBe("unbound");
  });

  it("lists a pattern's mute at a queue", async () => {
    await site.fill("hushed", []);
    const page = await site.open("queues/%2F/hushed/settings");
    const result = await act(page, "Mute a warning", { "For all names that match": "^hush" });
    expect(result).toContain("for each queue that matches ^hush.");
    expect(await act(page, /^Unmute .* that matches/)).toMatch(/^Unmuted/);
  });

  it("names the arguments of a binding whose key another binding shares", async () => {
    await site.fill("matched", []);
    await site.channel.assertExchange("by-header", "headers");
    for (const region of ["eu", "us"]) await site.channel.bindQueue("matched", "by-header", "", { region });
    expect(await read("queues/%2F/matched/routing", /^Unbind/)).toMatch(/the arguments \{"region":"(eu|us)"\}/);
  });

  it("counts the delayed messages that depend on a binding", async () => {
    await site.fill("later", []);
    await site.channel.assertExchange("delays", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
    await site.channel.bindQueue("later", "delays", "key");
    for (const body of numbered(2))
      site.channel.publish("delays", "key", Buffer.from(body), { headers: { "x-delay": 3_600_000 } });
    await site.channel.waitForConfirms();
    expect(await read("queues/%2F/later/routing", /^Unbind/)).toContain(" holds 2 delayed messages.");
  });

  it.for(["Edit", "Delete"])("names the exchanges of a policy before %s", async (verb) => {
    await site.channel.assertExchange("orders", "direct");
    const policy = { pattern: "^orders$", "apply-to": "exchanges", definition: { "alternate-exchange": "amq.fanout" } };
    await site.http.ask("PUT", "policies/%2F/spare", policy);
    const text = await read("policies/%2F", `${verb} the policy spare`);
    expect(text).toContain("to these exchanges: orders.");
    expect(text).not.toContain("0 queues");
  });

  it("names the shovels that are deleted with a virtual host", async () => {
    await site.http.ask("PUT", "vhosts/tenant");
    const value = { "src-uri": "amqp:///%2F", "src-queue": "from", "dest-uri": "amqp:///%2F", "dest-queue": "to" };
    await site.http.ask("PUT", "parameters/shovel/tenant/carrier", { value });
    const text = await read("vhosts", "Delete the virtual host tenant");
    await site.http.ask("DELETE", "vhosts/tenant");
    await expect.poll(() => site.http.get("parameters/shovel")).toEqual([]);
    expect(text).toContain("It would delete these shovels: carrier.");
  });
});
