// In a real browser, a dialog names the auto-delete queues and exchanges that its action takes with it.
import { connect } from "amqplib";
import { describe, expect, it, onTestFinished } from "vitest";
import { act, stakeOf, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

const ALL = { configure: ".*", write: ".*", read: ".*" };

describe.skipIf(withoutBrowser !== undefined)("a dialog", () => {
  const site = usePageSite();
  const statusOf = async (path: string): Promise<number> => (await site.http.ask("GET", path)).status;

  /** Submits the dialog, and resolves to what it had said was at stake. */
  async function confirm(place: string, button: string | RegExp): Promise<string> {
    const page = await site.open(place);
    let stake = "";
    const result = await act(page, button, {}, async () => {
      stake = await stakeOf(page);
    });
    expect(result).toMatch(/^(Closed|Deleted|Removed|Restarted) /);
    return stake;
  }

  it.for(["queue", "exchange", "binding", "connection"] as const)(
    "names what ends further up with a %s",
    async (kind) => {
      const [top, upper, lower, last] = ["delays", "upper", "lower", "last"].map((name) => `${kind}-${name}`) as [
        string,
        string,
        string,
        string,
      ];
      await site.addUser(last, "", ALL);
      const client = await connect(site.gateway.url.replace("guest:guest", `${last}:${PASSWORD}`));
      client.on("error", () => undefined);
      onTestFinished(() => client.close().catch(() => undefined));
      const channel = await client.createConfirmChannel();
      await channel.assertExchange(top, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
      for (const name of [upper, lower]) await channel.assertExchange(name, "fanout", { autoDelete: true });
      await channel.assertExchange(`${kind}-main`, "direct", { alternateExchange: lower });
      await channel.assertQueue(`${kind}-work`, { deadLetterExchange: upper });
      await channel.bindExchange(upper, top, "");
      await channel.bindExchange(lower, upper, "");
      if (kind === "exchange")
        await channel.bindExchange((await channel.assertExchange(last, "fanout")).exchange, lower, "");
      else
        await channel.bindQueue(
          (await channel.assertQueue(last, { exclusive: kind === "connection" })).queue,
          lower,
          "",
        );
      channel.publish(top, "", Buffer.from("x"), { headers: { "x-delay": 3_600_000 } });
      await channel.waitForConfirms();
      const stake = await {
        queue: () => confirm(`queues/%2F/${last}`, "Delete queue"),
        exchange: () => confirm(`exchanges/%2F/${last}`, "Delete exchange"),
        binding: () => confirm(`queues/%2F/${last}/routing`, /^Unbind/),
        connection: () => confirm("admin", `Delete the user ${last}`),
      }[kind]();
      expect(stake).toMatch(new RegExp(`deleted with their last binding: ${lower}.+${upper}\\.`));
      expect(stake).toContain(`${lower} is the alternate exchange of: ${kind}-main.`);
      expect(stake).toContain(`would lose their dead letters: ${kind}-work.`);
      expect(stake).toContain(`The exchange ${top} holds 1 delayed message.`);
      await expect.poll(() => statusOf(`exchanges/%2F/${upper}`)).toBe(404);
    },
  );

  it.for(["connection", "user"])("names the auto-delete queue that ends with a %s", async (kind) => {
    const [own, shared] = [`${kind}-own`, `${kind}-shared`];
    await site.addUser(kind, "", ALL);
    const client = await connect(site.gateway.url.replace("guest:guest", `${kind}:${PASSWORD}`));
    client.on("error", () => undefined);
    onTestFinished(() => client.close().catch(() => undefined));
    const channel = await client.createChannel();
    await channel.prefetch(1);
    for (const queue of [own, shared]) {
      await site.channel.assertQueue(queue, { autoDelete: true });
      for (const body of numbered(3)) site.channel.sendToQueue(queue, Buffer.from(body));
      await channel.consume(queue, () => undefined);
    }
    await site.channel.waitForConfirms();
    await site.channel.consume(shared, () => undefined);
    const { name } = (await site.http.get("connections")).find(({ user }: { user: string }) => user === kind);
    const stake = await (kind === "user"
      ? confirm("admin", "Delete the user user")
      : confirm(`connections/%2F/${encodeURIComponent(name)}`, "Close connection"));
    await expect.poll(() => statusOf(`queues/%2F/${own}`)).toBe(404);
    expect(await statusOf(`queues/%2F/${shared}`)).toBe(200);
    expect(stake).toContain(`It would delete 3 messages with these auto-delete queues: ${own}.`);
  });

  it.for(["queue", "exchange"])("names the auto-delete exchange that ends with a bound %s", async (kind) => {
    const [name, own, shared] = [`bound-${kind}`, `only-${kind}`, `also-${kind}`];
    await (kind === "queue" ? site.fill(name, []) : site.channel.assertExchange(name, "fanout"));
    for (const source of [own, shared]) {
      await site.channel.assertExchange(source, "direct", { autoDelete: true });
      for (const key of ["a", "b"])
        await site.channel[kind === "queue" ? "bindQueue" : "bindExchange"](name, source, key);
    }
    await site.channel.bindExchange("amq.fanout", shared, "a");
    const stake = await confirm(`${kind}s/%2F/${name}`, `Delete ${kind}`);
    await expect.poll(() => statusOf(`exchanges/%2F/${own}`)).toBe(404);
    expect(await statusOf(`exchanges/%2F/${shared}`)).toBe(200);
    expect(stake).toContain(`These auto-delete exchanges would be deleted with their last binding: ${own}.`);
  });

  it("does not say that messages stay in the auto-delete source of a deleted shovel", async () => {
    await site.channel.assertQueue("source", { autoDelete: true });
    const value = { "src-uri": "amqp://", "src-queue": "source", "dest-uri": "amqp://", "dest-queue": "target" };
    await site.http.ask("PUT", "parameters/shovel/%2F/reader", { value });
    await expect.poll(async () => (await site.channel.checkQueue("source")).consumerCount).toBe(1);
    const stake = await confirm("shovels/%2F", "Delete the shovel reader");
    await expect.poll(() => statusOf("queues/%2F/source")).toBe(404);
    expect(stake).not.toContain("would stay there");
    expect(stake).toContain("It is an auto-delete queue");
  });
});
