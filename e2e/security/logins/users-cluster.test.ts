// Stored users on external NATS servers: two gateways over three servers under the profile, and one server without it.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
import type { ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, closing, login, publish } from "../../harness/amqplib/logins.ts";
import { startProxy, type TcpProxy } from "../../harness/faults/proxy.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { start } from "../../harness/gateways/command.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../../harness/rhea/links.ts";
import { openManagement } from "../../harness/rhea/management-links.ts";
import { connectionString } from "../../harness/servicebus/entity-file.ts";

afterAll(releaseAll);

const ALL = { configure: ".*", write: ".*", read: ".*" };
const admin = { user: "admin", password: "change-me" };
const anybody = { user: "any", password: "any" };
const MANAGED = ["--management-port", "0", "--login-delay", "0"];
const adminOf = (gateway: Pick<Gateway, "lines">): Http => new Http(managementUrl(gateway), "admin:change-me");

/** The text that closes the channel. */
async function refusalOf(channel: ConfirmChannel, use: () => Promise<unknown>): Promise<string> {
  const closed = new Promise<Error>((resolve) => channel.once("error", resolve));
  await expect(use()).rejects.toThrow();
  return (await closed).message;
}

describe("under the profile, on three servers", () => {
  const vhost = "shop";
  const app = { user: "app", password: "secret", vhost };
  const asAdmin = async (): Promise<ConfirmChannel> => await channelOf(await login(first.port, { ...admin, vhost }));
  const refused = (what: string, user = "app"): string => `${what} in vhost 'shop' refused for user '${user}'`;
  const KEY = "a-key-of-our-own";
  let cluster: NatsCluster;
  let proxy: TcpProxy;
  let first: BootedGateway;
  let second: Gateway;

  async function addUser(user: string, rights: object, tags = ""): Promise<typeof app> {
    await adminOf(first).ask("PUT", `users/${user}`, { password: "secret", tags });
    await grant(user, rights);
    return { ...app, user };
  }

  async function grant(user: string, rights: object): Promise<void> {
    const body = { configure: "", write: "", read: "", ...rights };
    expect((await adminOf(first).ask("PUT", `permissions/${vhost}/${user}`, body)).status).toBeLessThan(300);
  }

  beforeAll(async () => {
    const folder = temporaryFolder("amqp-users");
    const [dataDir, archive, keys] = [join(folder, "data"), join(folder, "archive"), join(folder, "keys.json")];
    const embedded = await bootGateway({
      dataDir,
      args: ["--user", "admin:change-me", "--profile", "rabbitmq", ...MANAGED],
    });
    await adminOf(embedded).ask("PUT", "vhosts/old");
    await adminOf(embedded).ask("PUT", "users/moved", { password: "secret" });
    await adminOf(embedded).ask("PUT", "permissions/old/moved", { ...ALL, configure: "^moved\\." });
    await embedded.stop();
    const run = (...args: string[]) => start(args, { NATS_SERVER_BIN: process.env.NATS_SERVER_BIN }).end;
    expect(await run("backup", archive, "--data-dir", dataDir)).toMatchObject({ code: 0 });

    cluster = await NatsCluster.start();
    expect(await run("restore", archive, "--nats-url", cluster.urls, "--stream-replicas", "3")).toMatchObject({
      code: 0,
      err: expect.stringContaining("password hashes"),
    });
    writeFileSync(keys, JSON.stringify({ own: { key: KEY, rights: ["Manage", "Send", "Listen"] } }));
    const args = [
      ...MANAGED,
      "--profile",
      "rabbitmq",
      "--stream-replicas",
      "3",
      "--servicebus",
      "--servicebus-keys",
      keys,
    ];
    first = await bootGateway({ env: { NATS_URL: cluster.urls }, args: [...args, "--user", "admin:change-me"] });
    proxy = await startProxy("127.0.0.1", Number(new URL(cluster.servers[0]?.url ?? "").port));
    // No setting asks this one for logins.
    second = await startGateway({ env: { NATS_URL: `nats://127.0.0.1:${proxy.port}` }, args });

    const definitions = {
      vhosts: [{ name: vhost }],
      users: [{ name: "app", password: "secret", tags: ["management"] }],
      permissions: [
        { user: "app", vhost, configure: "^app\\..*", write: "^(app\\.|events$)", read: "^(app\\.|events$)" },
      ],
      topic_permissions: [{ user: "app", vhost, exchange: "events", write: "^{username}\\.", read: "^eu\\." }],
      exchanges: ["events", "private"].map((name) => ({ name, vhost, type: "topic", durable: true })),
      queues: ["app.jobs", "private"].map((name) => ({ name, vhost, durable: true })),
      bindings: [{ vhost, source: "events", destination: "app.jobs", routing_key: "#" }],
    };
    expect((await adminOf(first).ask("POST", "definitions", definitions)).status).toBe(204);
    return async () => {
      await Promise.all([first.stop(), second.stop()]);
      await proxy.close();
      await cluster.stop();
    };
  });

  describe.each([0, 1])("gateway %i", (number) => {
    const gateway = (): BootedGateway => (number === 0 ? first : second);

    it("has the restored users, Service Bus beside them, and nothing for others", async () => {
      const { port } = gateway();
      const channel = await channelOf(await login(port, { user: "moved", password: "secret", vhost: "old" }));
      await channel.assertQueue("moved.jobs");
      await expect(channel.assertQueue("other")).rejects.toThrow("403");
      await expect(login(port, anybody)).rejects.toThrow("403");
      await expect(connectTo(port)).rejects.toThrow();
      await expect(login(port, { ...app, vhost: "/" })).rejects.toThrow("ConnectionClose");
      expect((await new Http(managementUrl(gateway())).ask("GET", "queues")).status).toBe(401);
      await new ServiceBusAdministrationClient(connectionString(port, KEY, "own")).createQueue(`bus${number}`);
      const client = new ServiceBusClient(connectionString(port, KEY, "own"));
      onTestFinished(() => client.close());
      await client.createSender(`bus${number}`).sendMessages({ body: "keyed" });
      expect(await client.createReceiver(`bus${number}`).receiveMessages(1)).toMatchObject([{ body: "keyed" }]);
    });

    it("enforces the imported rights over AMQP 0-9-1", async () => {
      const connection = await login(gateway().port, app);
      const channel = await channelOf(connection);
      await channel.assertQueue("app.own");
      await channel.bindQueue("app.own", "events", "eu.#");
      await publish(channel, "events", "app.started", "0-9-1");
      expect(await drain(channel, "app.jobs")).toEqual(["0-9-1"]);
      for (const [what, use] of [
        ["configure access to queue 'other'", (each) => each.assertQueue("other")],
        ["read access to queue 'private'", (each) => each.consume("private", () => undefined)],
        ["write access to exchange 'amq.default'", (each) => publish(each, "", "app.jobs", "")],
        ["write access to topic 'eu.paid' in exchange 'events'", (each) => publish(each, "events", "eu.paid", "")],
        ["read access to topic '#' in exchange 'events'", (each) => each.bindQueue("app.own", "events", "#")],
        [
          "write access to exchange 'private'",
          (each) => Promise.all([each.publish("private", "", Buffer.alloc(0)), each.prefetch(1)]),
        ],
      ] satisfies [string, (each: ConfirmChannel) => Promise<unknown>][]) {
        const own = await channelOf(connection);
        expect(await refusalOf(own, () => use(own))).toContain(refused(what));
      }
    });

    it("enforces them over AMQP 1.0", async () => {
      const connection = await connectTo(gateway().port, {
        username: "app",
        password: "secret",
        hostname: "vhost:shop",
      });
      expect(await send(await openSender(connection, "/exchanges/events/app.started"), { body: "1.0" })).toBe(
        "accepted",
      );
      expect(await send(await openSender(connection, "/exchanges/events/eu.paid"), { body: "no" })).toBe("rejected");
      const anonymous = await openSender(connection, { target: {} });
      for (const to of ["/exchanges/private/k", "/queues/private", "private"])
        expect(await send(anonymous, { to, body: "no" })).toBe("rejected");
      for (const [what, open, address] of [
        ["write access to exchange 'private'", openSender, "/exchanges/private"],
        ["write access to exchange 'amq.default'", openSender, "/queues/app.jobs"],
        ["read access to queue 'private'", openReceiver, "/queues/private"],
      ] as const) {
        const answer = await open(connection, address).then(
          () => "attached",
          (error) => `${error.condition} ${error.description}`,
        );
        expect(answer).toBe(`amqp:unauthorized-access ${refused(what)}`);
      }
      expect((await (await openManagement(connection))("DELETE", "/queues/private")).status).toBe(403);
      expect(await drain(await asAdmin(), "app.jobs")).toEqual([expect.stringContaining("1.0")]);
    });

    it("enforces them over HTTP", async () => {
      const http = new Http(managementUrl(gateway()), "app:secret");
      const message = (key: string, properties = {}): object => ({
        routing_key: key,
        payload: "HTTP",
        payload_encoding: "string",
        properties,
      });
      expect((await http.ask("POST", "exchanges/shop/events/publish", message("app.a"))).body).toEqual({
        routed: true,
      });
      for (const [what, method, path, body] of [
        ["write access to topic 'eu.a' in exchange 'events'", "POST", "exchanges/shop/events/publish", message("eu.a")],
        ["write access to exchange 'private'", "POST", "exchanges/shop/private/publish", message("unbound")],
        ["configure access to queue 'private'", "DELETE", "queues/shop/private", undefined],
        ["read access to queue 'private'", "GET", "queues/shop/private/peek", undefined],
        [
          "read access to topic '#' in exchange 'events'",
          "POST",
          "bindings/shop/e/events/q/app.jobs",
          { routing_key: "#" },
        ],
      ] as const)
        expect(await http.ask(method, path, body)).toMatchObject({ status: 403, body: { reason: refused(what) } });
      const forged = await http.ask("POST", "exchanges/shop/events/publish", message("app.a", { user_id: "admin" }));
      expect(forged.body.reason).toContain("user_id");
      expect(await drain(await asAdmin(), "app.jobs")).toEqual(["HTTP"]);
    });
  });

  it("write on an exchange is all that a publish needs, whatever others bind to it", async () => {
    const other = await asAdmin();
    await other.assertExchange("orders", "topic", { alternateExchange: "unbound" });
    for (const exchange of ["unbound", "chained"]) await other.assertExchange(exchange, "fanout");
    await other.bindExchange("chained", "orders", "*.paid");
    const queues = [
      ["plain", "orders", "*.paid", {}],
      ["inner", "orders", "#.paid", {}],
      ["priority", "orders", "*.paid", { "x-max-priority": 5 }],
      ["quorum", "orders", "*.paid", { "x-queue-type": "quorum" }],
      ["behind", "chained", "", {}],
      ["rest", "unbound", "", {}],
    ] as const;
    for (const [queue, exchange, key, args] of queues) {
      await other.assertQueue(queue, { arguments: args });
      await other.bindQueue(queue, exchange, key);
    }
    const channel = await channelOf(
      await login(second.port, await addUser("pub", { write: "^orders$" }, "impersonator")),
    );
    channel.publish("orders", "eu.paid", Buffer.from("paid"), { priority: 5, userId: "somebody" });
    await publish(channel, "orders", "eu.open", "open");
    for (const [queue] of queues)
      expect(await drain(other, queue), queue).toEqual([queue === "rest" ? "open" : "paid"]);
  });

  it("restricted users add no NATS connection", async () => {
    const count = async (): Promise<number> =>
      (await Promise.all(cluster.servers.map((server) => server.clients()))).flat().length;
    const before = await count();
    for (const user of ["a", "b", "c"]) await channelOf(await login(second.port, await addUser(user, { read: "^a" })));
    expect(await count()).toBe(before);
  });

  it("widening closes nothing, and a withdrawal holds on the other gateway when it is answered", async () => {
    const other = await asAdmin();
    await other.assertQueue("work");
    await other.assertExchange("work", "fanout");
    await other.bindQueue("work", "work", "");
    const connection = await login(second.port, await addUser("worker", { read: "^work$" }));
    const received: string[] = [];
    await (await channelOf(connection)).consume(
      "work",
      (message) => received.push(`${message?.content ?? "cancelled"}`),
      {
        noAck: true,
      },
    );
    const expected = ["0", "1", "2", "3", "4"];
    for (const text of expected) {
      await grant("worker", { read: "^(work|more)$", write: "^work$" });
      const channel = await channelOf(connection);
      await publish(channel, "work", "", text);
      await grant("worker", { read: "^work$" });
      expect(await refusalOf(channel, () => publish(channel, "work", "", "no"))).toContain("write access");
    }
    await expect.poll(() => received).toEqual(expected);
    await grant("worker", {});
    await publish(other, "work", "", "late");
    await expect.poll(() => received).toEqual([...expected, "cancelled"]);
    expect(await drain(other, "work")).toEqual(["late"]);
  });

  it("a withdrawal waits out the lease of an unreachable gateway, which then permits nothing", async () => {
    const other = await asAdmin();
    const channel = await channelOf(await login(second.port, await addUser("cut", { write: "^events$" })));
    await publish(channel, "events", "k", "before");
    process.kill(second.pid, "SIGSTOP");
    onTestFinished(() => void process.kill(second.pid, "SIGCONT"));
    proxy.stall(["to-client"]);
    await grant("cut", {});
    const refusal = refusalOf(channel, () => publish(channel, "events", "k", "after"));
    process.kill(second.pid, "SIGCONT");
    await expect.poll(() => second.lines.some(({ msg }) => msg.includes("lease lapsed"))).toBe(true);
    proxy.stall([]);
    proxy.cut();
    expect(await refusal).toContain(refused("write access to exchange 'events'", "cut"));
    expect(await drain(other, "app.jobs")).toEqual(["before"]);
  });
});

describe("without the profile, on an external server", () => {
  it("users have every right or are refused, and stored users close a gateway that served everybody", async () => {
    const open = await bootGateway({ args: MANAGED });
    const env = { NATS_URL: open.natsUrl };
    const closed = closing(await login(open.port, anybody));
    const own = await bootGateway({ env, args: [...MANAGED, "--user", "admin:change-me", "--vhosts", "shop"] });
    expect((await closed).code).toBe(320);
    await expect
      .poll(() =>
        login(open.port, admin).then(
          () => true,
          () => false,
        ),
      )
      .toBe(true);
    await expect(login(open.port, anybody)).rejects.toThrow("403");

    const api = adminOf(own);
    const file = (rights: object): object => ({
      users: [{ name: "app", password: "secret" }],
      permissions: [{ user: "app", vhost: "shop", ...rights }],
    });
    const { reason } = (await api.ask("POST", "definitions", file({ ...ALL, write: "^orders$" }))).body;
    expect(reason).toMatch(/AMQP_PROFILE=rabbitmq.*AMQP_AUTH=nats/);
    expect((await api.ask("POST", "definitions", file(ALL))).status).toBe(204);
    await (await channelOf(await login(own.port, { user: "app", password: "secret", vhost: "shop" }))).assertQueue("q");
    await expect(login(own.port, { user: "app", password: "secret" })).rejects.toThrow("ConnectionClose");
    const granted = await start(["user", "grant", "app", "--read", ".*"], env).end;
    expect(granted).toMatchObject({ code: 1, err: expect.stringContaining("AMQP_AUTH=nats") });

    const joining = await bootGateway({ env, args: ["--auth", "users"] });
    await login(joining.port, admin);
    const everybody = await bootGateway({ env, args: ["--auth", "none"] });
    await login(everybody.port, anybody);
    for (const gateway of [everybody, joining, own, open]) await gateway.stop();
  });

  it("a restricted user that was stored earlier is refused at login, with the remedy", async () => {
    const dataDir = temporaryFolder("amqp-users");
    const users = JSON.stringify([{ name: "reader", password: "secret", permissions: { "/": { read: ".*" } } }]);
    await (await bootGateway({ dataDir, args: ["--users", users] })).stop();
    const server = await bootGateway({ dataDir, args: ["--auth", "none"] });
    const gateway = await bootGateway({ env: { NATS_URL: server.natsUrl } });
    await expect(login(gateway.port, { user: "reader", password: "secret" })).rejects.toThrow("ConnectionClose");
    const connecting = connectTo(gateway.port, { username: "reader", password: "secret" });
    const refusal = await connecting.then((connection) => until(() => connection.error)).catch((error) => error);
    expect(refusal.description).toMatch(/AMQP_PROFILE=rabbitmq.*AMQP_AUTH=nats/);
    await gateway.stop();
    await server.stop();
  });
});
