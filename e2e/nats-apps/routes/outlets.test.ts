// Creating, keeping and deleting outlets, and their separation between virtual hosts.
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { Http } from "../../harness/gateways/http.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { openSite, PROFILES, type Site, take, takeMessages } from "./site.ts";

afterAll(releaseAll);

/** Declares `orders`, whose messages are all stored as copies, because only its alternate exchange has a queue. */
async function openOrders(site: Site, vhost = "/") {
  const channel = await site.open({ vhost });
  await channel.assertExchange("rest", "fanout");
  await channel.assertExchange("orders", "topic", { alternateExchange: "rest" });
  await channel.assertQueue("rest");
  await channel.bindQueue("rest", "rest", "");
  return channel;
}

describe.each(PROFILES)("with the profile %s", (profile) => {
  let site: Site;
  const run = (...args: string[]) => runCommand(args, { NATS_URL: site.gateway.natsUrl });
  const names = async () => (await site.http.get("outlets")).map(({ name }: { name: string }) => name);

  beforeAll(async () => {
    site = await openSite(profile, { AMQP_VHOSTS: "shop,other" });
  });

  it("the command creates an outlet before its exchange, with a pattern, and deletes it with its copies", async () => {
    const set = await run("outlet", "set", "europe", "--exchange", "orders", "--pattern", "eu.#");
    expect(set).toMatchObject({ code: 0, err: "", out: expect.stringContaining("orders does not exist yet") });
    const channel = await openOrders(site);
    for (const key of ["eu", "us.paid", "eu.de.paid"]) await publish(channel, "orders", key, key);
    expect(JSON.parse((await run("outlet", "list")).out)).toMatchObject([
      { consumer: "outlet+europe", messages_ready: 2 },
    ]);
    const taken = await takeMessages(site.nats, "outlet+europe");
    expect(taken.map(({ subject, headers }) => [subject, headers?.get("Amqp-Origin")])).toEqual([
      ["amqp.$out.orders.eu", "amqp.orders.eu"],
      ["amqp.$out.orders.eu.de.paid", "amqp.orders.eu.de.paid"],
    ]);

    await publish(channel, "orders", "eu", "unread");
    expect(await run("outlet", "delete", "europe")).toMatchObject({ code: 0 });
    expect(await run("outlet", "delete", "europe")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no outlet europe"),
    });
    await publish(channel, "orders", "eu", "later");
    expect(await drain(channel, "rest")).toHaveLength(5);
    const copies = async () =>
      (await site.nats.manager.streams.info("AMQP", { subjects_filter: "amqp.$out.>" })).state.subjects;
    await expect.poll(copies, { interval: 200 }).toBeUndefined();
  });

  it.each([
    ["a.b", { exchange: "orders" }, "1 to 64 characters"],
    ["a", { exchange: "" }, "default exchange"],
    ["a", { exchange: "a\r\nb" }, "exchange name"],
    ["a", { exchange: "orders", pattern: "#.paid" }, "only at its end"],
    ["a", { exchange: "orders", pattern: "x".repeat(256) }, "255"],
    ["a", { exchange: "orders", expires: 0 }, "expires must be"],
    ["a", { exchange: "orders", filter: ">" }, "unknown field"],
  ])("refuses the outlet %s with %j", async (name, value, reason) => {
    const { status, body } = await site.http.ask("PUT", `outlets/%2F/${name}`, value);
    expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)]);
    expect(await names()).toEqual([]);
  });

  it("repeating an outlet keeps its backlog, and changing it is refused", async () => {
    await site.setOutlet("audit", { exchange: "orders" });
    await publish(await openOrders(site), "orders", "k", "kept");
    expect((await site.http.ask("PUT", "outlets/%2F/audit", { exchange: "orders", pattern: "#" })).status).toBe(204);
    expect((await site.http.ask("PUT", "outlets/%2F/audit", { exchange: "rest" })).body.reason).toContain(
      "delete it first",
    );
    expect(await take(site.nats, "outlet+audit")).toEqual(["kept"]);
  });

  it("an outlet gets only its own virtual host's messages, whatever its pattern", async () => {
    await site.setOutlet("audit", { exchange: "orders" }, "shop");
    await site.setOutlet("sly", { exchange: "orders", pattern: ">" }, "other");
    for (const vhost of ["/", "shop", "other"])
      await publish(await openOrders(site, vhost), "orders", "k", `from ${vhost}`);
    expect(await take(site.nats, "outlet+audit")).toEqual(["from /"]);
    expect(await take(site.nats, "other@outlet+sly")).toEqual([]);
    const [copy, ...more] = await takeMessages(site.nats, "shop@outlet+audit");
    expect([copy?.subject, copy?.string(), more]).toEqual(["amqp.@shop.$out.orders.k", "from shop", []]);
    const page = await site.http.get("exchanges/other/orders/nats");
    expect(page).toMatchObject({ subject: "amqp.@other.orders", outlets: [{ name: "sly" }], consumers: [] });
  });

  it("NATS deletes an unread outlet's consumer at its expiry, and only a new request creates it again", async () => {
    await site.setOutlet("brief", { exchange: "orders", expires: 1 });
    const missing = expect.objectContaining({ name: "brief", state: "missing", messages_ready: null });
    await expect.poll(() => site.http.get("outlets/%2F"), { interval: 200 }).toContainEqual(missing);
    expect((await site.http.ask("POST", "definitions", await site.http.get("definitions"))).status).toBeLessThan(300);
    expect(await site.http.get("outlets/%2F")).toContainEqual(missing);
    expect((await site.http.ask("DELETE", "outlets/%2F/brief")).status).toBe(204);
  });

  it("definitions carry outlets to another broker", async () => {
    await site.setOutlet("archive", { exchange: "orders", pattern: "eu.*", expires: 600, for_stream: true });
    const other = await openSite(profile, { AMQP_VHOSTS: "shop,other" });
    const definitions = await site.http.get("definitions");
    expect((await other.http.ask("POST", "definitions", definitions)).status).toBeLessThan(300);
    const outlets: object[] = await site.http.get("outlets");
    expect(await other.http.get("outlets")).toEqual(
      outlets.map((each) => ({ ...each, created_at: expect.any(Number) })),
    );
    expect(await names()).toHaveLength(4);
    const wrong = { parameters: [{ component: "nats-outlet", vhost: "/", name: "x", value: { exchang: "orders" } }] };
    expect((await other.http.ask("POST", "definitions", wrong)).body.reason).toContain("outlet x in vhost /: ");
    await other.gateway.stop();
  });

  it("a backup keeps an outlet with its backlog", async () => {
    await publish(await openOrders(site), "orders", "k", "before");
    const folder = temporaryFolder("outlets");
    const dataDir = join(folder, "data");
    expect(await run("backup", join(folder, "backup"))).toMatchObject({ code: 0 });
    expect(
      await runCommand(["restore", join(folder, "backup"), "--data-dir", dataDir], {
        NATS_SERVER_BIN: process.env.NATS_SERVER_BIN,
      }),
    ).toMatchObject({ code: 0 });
    const gateway = await bootGateway({ dataDir, env: { AMQP_PROFILE: profile } });
    const nats = await openNats(gateway.natsUrl);
    await publish(
      await channelOf(await login(gateway.port, { user: "guest", password: "guest" })),
      "orders",
      "k",
      "after",
    );
    expect(await take(nats, "outlet+audit")).toEqual(["before", "after"]);
    await nats.close();
    await gateway.stop();
  });
});

describe("with stored users", () => {
  const admin = { user: "admin", password: "secret" };

  it.each(["shared", "own"])(
    "only administrators manage outlets, which end with their virtual host on a %s stream",
    async (streams) => {
      const env = {
        NATS_URL: (await startNats()).url,

        AMQP_USER: "admin:secret",
        AMQP_STREAM_PER_VHOST: streams === "own" ? "1" : "0",
      };
      const site = await openSite("rabbitmq", env, admin);
      await site.http.ask("PUT", "vhosts/shop", {});
      await site.http.ask("PUT", "users/maker", { password: "p", tags: "policymaker" });
      await site.http.ask("PUT", "permissions/shop/maker", { configure: ".*", write: ".*", read: ".*" });
      const refused = await new Http(site.http.url, "maker:p").ask("PUT", "outlets/shop/audit", { exchange: "orders" });
      expect(refused.body.reason).toContain("the tag administrator");

      await site.setOutlet("audit", { exchange: "orders" }, "shop");
      await publish(await openOrders(site, "shop"), "orders", "k", "routed");
      const [{ stream, consumer }] = await site.http.get("outlets/shop");
      expect(stream === "AMQP").toBe(streams === "shared");
      expect(await take(site.nats, consumer, stream)).toEqual(["routed"]);
      expect((await site.http.ask("DELETE", "vhosts/shop")).status).toBe(204);
      await expect(site.nats.manager.consumers.info(stream, consumer)).rejects.toThrow("not found");
      await site.http.ask("PUT", "vhosts/shop", {});
      expect(await site.http.get("outlets/shop")).toEqual([]);
    },
  );
});

it("a dead letter that waits for a full queue reaches an outlet once", async () => {
  const site = await openSite("rabbitmq");
  const channel = await site.open();
  await channel.assertExchange("dead", "fanout");
  await channel.assertQueue("narrow", { arguments: { "x-max-length": 1, "x-overflow": "reject-publish" } });
  await channel.bindQueue("narrow", "dead", "");
  const strategy = {
    "x-queue-type": "quorum",
    "x-dead-letter-strategy": "at-least-once",
    "x-overflow": "reject-publish",
  };
  await channel.assertQueue("work", { deadLetterExchange: "dead", arguments: strategy });
  await publish(channel, "", "narrow", "blocker");
  await site.setOutlet("dead", { exchange: "dead" });
  await channel.consume("work", (message) => message && channel.reject(message, false));
  await publish(channel, "", "work", "letter");
  await expect.poll(() => site.http.get("outlets")).toMatchObject([{ messages_ready: 1 }]);

  const received: string[] = [];
  await expect.poll(async () => received.push(...(await drain(channel, "narrow")))).toBe(2);
  expect(received).toEqual(["blocker", "letter"]);
  expect(await take(site.nats, "outlet+dead")).toEqual(["letter"]);
});

it("an abandoned outlet that fills the storage is named, has every confirmed message, and can be deleted", async () => {
  const site = await openSite("hip", { AMQP_STREAM_MAX_BYTES: `${16 * 1024 * 1024}` });
  const channel = await site.open();
  await channel.assertExchange("rest", "fanout");
  await channel.assertExchange("orders", "topic", { alternateExchange: "rest" });
  await channel.assertQueue("rest");
  await channel.bindQueue("rest", "rest", "");
  await (await site.open()).consume("rest", () => undefined, { noAck: true });
  await site.setOutlet("forgotten", { exchange: "orders" });
  let confirmed = 0;
  const isConfirmed = async () => {
    const error = await new Promise((resolve) => channel.publish("orders", "k", Buffer.alloc(200_000), {}, resolve));
    confirmed += Number(error === null);
    return error === null;
  };
  const fill = async () => {
    while (await isConfirmed());
    return JSON.stringify(await site.http.get("status"));
  };
  await expect.poll(fill, { interval: 250 }).toContain("NATS consumer outlet+forgotten");
  expect((await site.http.get("outlets"))[0].messages_ready).toBeGreaterThanOrEqual(confirmed);
  expect((await site.http.ask("DELETE", "outlets/%2F/forgotten")).status).toBe(204);
  await expect.poll(isConfirmed, { interval: 250 }).toBe(true);
});

it("an outlet whose consumer NATS refuses is not stored", async () => {
  const site = await openSite("hip");
  await (await site.open()).assertQueue("only");
  const limited = { ...(await site.nats.streamConfig()), max_consumers: 1 };
  await site.nats.manager.streams.update("AMQP", limited);
  const { status, body } = await site.http.ask("PUT", "outlets/%2F/audit", { exchange: "orders" });
  expect([status, body.reason]).toEqual([400, expect.stringContaining("NATS refused the outlet's consumer")]);
  expect(await site.http.get("outlets")).toEqual([]);
});
