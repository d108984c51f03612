// The permissions and tags of the embedded server's users.
import type { ConfirmChannel } from "amqplib";
import { beforeAll, describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, closing, type Login, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { connectTo } from "../harness/rhea/links.ts";
import { Transactor } from "../harness/transactor.ts";

const NONE = { configure: "", write: "", read: "" };
const ALL = { configure: ".*", write: ".*", read: ".*" };
let port = 0;
let api: Http;
let created = 0;

async function boot(profile: string, perVhost = "0"): Promise<() => Promise<void>> {
  const gateway = await bootGateway({
    args: [
      "--user",
      "admin:a:b",
      "--profile",
      profile,
      "--vhosts",
      "shop",
      "--management-port",
      "0",
      "--login-delay",
      "0",
    ],
    env: { AMQP_STREAM_PER_VHOST: perVhost },
  });
  port = gateway.port;
  api = new Http(managementUrl(gateway), "admin:a:b");
  return gateway.stop;
}

async function addUser(vhost: string, rights: object, tags = ""): Promise<Required<Login> & { http: Http }> {
  const user = `user${++created}`;
  expect((await api.ask("PUT", `users/${user}`, { password: "secret", tags })).status).toBe(201);
  expect(
    (await api.ask("PUT", `permissions/${encodeURIComponent(vhost)}/${user}`, { ...NONE, ...rights })).status,
  ).toBe(201);
  return { user, password: "secret", vhost, http: new Http(api.url, `${user}:secret`) };
}

const OPERATIONS: Readonly<Record<string, (channel: ConfirmChannel) => Promise<unknown>>> = {
  declareQueue: (channel) => channel.assertQueue("q"),
  declareExchange: (channel) => channel.assertExchange("x", "fanout"),
  deadLetter: (channel) => channel.assertQueue("d", { deadLetterExchange: "x" }),
  alternate: (channel) => channel.assertExchange("d", "fanout", { alternateExchange: "x" }),
  bind: (channel) => channel.bindQueue("q", "x", ""),
  publish: (channel) => publish(channel, "x", "a.b", "text"),
  send: (channel) => publish(channel, "", "q", "text"),
  get: (channel) => channel.get("q", { noAck: true }),
  purge: (channel) => channel.purgeQueue("q"),
};

describe.each([
  ["hip", "/", "0"],
  ["hip", "shop", "0"],
  ["rabbitmq", "/", "0"],
  ["rabbitmq", "eu.shop", "0"],
  ["rabbitmq", "eu.shop", "1"],
])("profile %s, vhost %s, a stream per vhost: %s", (profile, vhost, perVhost) => {
  const asAdmin = async (): Promise<ConfirmChannel> =>
    channelOf(await login(port, { user: "admin", password: "a:b", vhost }));
  beforeAll(async () => {
    const stop = await boot(profile, perVhost);
    if (vhost === "eu.shop") await api.ask("PUT", `vhosts/${vhost}`);
    const channel = await asAdmin();
    for (const operation of Object.values(OPERATIONS)) await operation(channel);
    return stop;
  });

  if (profile === "rabbitmq")
    it.each(["configure", "write", "read"])("a passive declare needs a right, such as %s", async (right) => {
      const connection = await login(port, await addUser(vhost, { [right]: "^(q|x)$" }));
      await (await channelOf(connection)).checkQueue("q");
      await (await channelOf(connection)).checkExchange("x");
      for (const name of ["d", "missing"]) {
        await expect((await channelOf(connection)).checkQueue(name)).rejects.toThrow("403");
        await expect((await channelOf(connection)).checkExchange(name)).rejects.toThrow("403");
      }
    });

  it.each([
    [{ configure: "^other$", write: "^other$", read: "^other$" }, ""],
    [{ configure: ".*" }, "declareQueue declareExchange"],
    [{ write: ".*" }, "publish send"],
    [{ read: ".*" }, "get purge"],
    [{ configure: "^(q|d)$", write: "^x$", read: "^q$" }, "declareQueue publish get purge"],
    [{ write: "^(q|amq\\.default)$", read: "^x$" }, "bind send"],
    [{ configure: "^d$", write: "^x$", read: "^d$" }, "deadLetter alternate publish"],
  ])("%j permits only: %s", async (rights, expected) => {
    const connection = await login(port, await addUser(vhost, rights));
    const admin = await asAdmin();
    const permitted: string[] = [];
    const refusals: string[] = [];
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      // RabbitMQ checks a dead-letter or alternate exchange only when it creates the source.
      if (name === "deadLetter") await Promise.all([admin.deleteQueue("d"), admin.deleteExchange("d")]);
      const channel = await channelOf(connection);
      channel.on("error", ({ message }: Error) => refusals.push(message));
      await operation(channel).then(
        () => permitted.push(name),
        async () => await expect.poll(() => channel.codes).toEqual([403]),
      );
    }
    expect(permitted.join(" ")).toBe(expected);
    await OPERATIONS.deadLetter?.(admin);
    for (const refusal of refusals) {
      const [, right = "", name = "", where] = /(\w+) access to \w+ '(.*?)' (in vhost .*)"$/.exec(refusal) ?? [];
      expect(where, refusal).toBe(`in vhost '${vhost}' refused for user 'user${created}'`);
      expect(name).not.toMatch(new RegExp((rights as Record<string, string>)[right] ?? "^$"));
    }
  });

  it("a reader's rejected message is dead-lettered", async () => {
    const admin = await asAdmin();
    await admin.assertQueue("dead");
    await admin.assertQueue("work", {
      deadLetterExchange: "",
      deadLetterRoutingKey: "dead",
      ...(profile === "rabbitmq" && { maxPriority: 5 }),
    });
    admin.sendToQueue("work", Buffer.from("letter"), { priority: 3 });
    const channel = await channelOf(await login(port, await addUser(vhost, { read: "^work$" })));
    await channel.consume("work", (message) => message && channel.reject(message, false));
    await expect.poll(() => drain(admin, "dead")).toEqual(["letter"]);
  });

  it("a transaction commits only with the rights for all of its parts", async () => {
    const admin = await asAdmin();
    await admin.assertQueue("input");
    await admin.purgeQueue("q");
    await publish(admin, "", "input", "text");
    const user = await addUser(vhost, { read: "^input$", write: "^x$" });
    const client = await Transactor.connect(port, undefined, { ...user, virtualHost: vhost });
    const permitted = await client.declare();
    client.accept(await client.take(await client.receiver("/queues/input", 1)), permitted);
    await client.send(await client.sender("/exchanges/x"), "permitted", permitted);
    expect((await client.discharge(permitted)).type).toBe("accepted");
    // Under the profile a link to a forbidden target is refused, so the right is withdrawn after the attach.
    const grant = (write: string): Promise<unknown> =>
      api.ask("PUT", `permissions/${encodeURIComponent(vhost)}/${user.user}`, { ...NONE, read: "^input$", write });
    if (profile === "rabbitmq") await grant(".*");
    const toQueue = await client.sender("/queues/q");
    const denied = await client.declare();
    await client.send(await client.sender("/exchanges/x"), "rolled back", denied);
    await client.send(toQueue, "denied", denied);
    if (profile === "rabbitmq") await grant("^x$");
    expect((await client.discharge(denied)).type).toBe("rejected");
    client.destroy();
    expect(await drain(admin, "q")).toEqual(["permitted"]);
  });

  it("a CC key gives a reader no way to publish", async () => {
    const channel = await channelOf(await login(port, await addUser(vhost, { read: ".*" })));
    channel.sendToQueue("q", Buffer.from("copy"), { CC: ["d"], priority: 1 });
    await expect(channel.waitForConfirms()).rejects.toThrow();
    expect(await drain(await asAdmin(), "d")).toEqual([]);
  });

  it("a direct reply needs write on amq.default", async () => {
    const admin = await asAdmin();
    const replies: string[] = [];
    await admin.consume("amq.rabbitmq.reply-to", (message) => replies.push(String(message?.content)), { noAck: true });
    await admin.assertQueue("rpc");
    admin.sendToQueue("rpc", Buffer.from(""), { replyTo: "amq.rabbitmq.reply-to" });
    await admin.waitForConfirms();
    const request = await admin.get("rpc");
    const reply = async (write: string): Promise<void> =>
      publish(
        await channelOf(await login(port, await addUser(vhost, { write }))),
        "",
        request === false ? "" : request.properties.replyTo,
        write,
      );
    await expect(reply("^x$")).rejects.toThrow();
    await reply("^amq\\.default$");
    await expect.poll(() => replies).toEqual(["^amq\\.default$"]);
  });
});

describe("management", () => {
  beforeAll(() => boot("rabbitmq"));

  it("a user reaches no virtual host without a permission there, not even /", async () => {
    const user = await addUser("shop", ALL, "management");
    for (const vhost of ["/", ""]) await expect(login(port, { ...user, vhost })).rejects.toThrow("ConnectionClose");
    // RabbitMQ's AMQP 1.0 clients would take an open frame for a success.
    await expect(connectTo(port, { username: user.user, password: user.password })).rejects.toThrow("disconnected");
    expect((await user.http.ask("PUT", "queues/%2F/q", {})).status).toBe(404);
    expect(await user.http.get("vhosts")).toMatchObject([{ name: "shop" }]);
    expect((await user.http.ask("PUT", "queues/shop/q", {})).status).toBe(201);
  });

  it.each([
    ["", []],
    ["management", ["GET overview"]],
    ["monitoring", ["GET overview", "GET nodes"]],
    ["policymaker", ["GET overview", "PUT policies/shop/p"]],
    ["administrator", undefined],
  ])("the tag '%s' opens only its routes", async (tag, expected) => {
    const { http } = await addUser("shop", NONE, tag);
    await api.ask("PUT", "queues/shop/private", {});
    const routes = [
      "GET overview",
      "GET nodes",
      "GET queues/%2F",
      "GET policies/%2F",
      "GET vhosts/shop",
      "GET topic-permissions",
      "GET vhosts/shop/topic-permissions",
      "PUT policies/shop/p",
      "PUT policies/%2F/p",
      "PUT operator-policies/shop/p",
      "GET users",
      "HEAD users/admin",
      "GET permissions",
      "GET vhosts/shop/permissions",
      "GET definitions",
      "POST definitions",
      "PUT users/new",
      "PUT permissions/shop/new",
      "DELETE users/new",
      "PUT vhosts/new",
      "DELETE vhosts/new",
    ];
    const body = { ...ALL, password: "x", pattern: "^p$", definition: { "max-length": 1 }, queues: [] };
    const served: string[] = [];
    for (const route of [...routes, "GET queues/shop/private/peek", "DELETE queues/shop/private"]) {
      const [method = "", path = ""] = route.split(" ");
      const { status } = await http.ask(
        method,
        path,
        method === "PUT" ? body : method === "POST" ? { queues: [] } : undefined,
      );
      if (status < 300) served.push(route);
      else expect([401, 403, 404], route).toContain(status);
    }
    expect(served).toEqual(expected ?? routes);
  });

  it("changes apply to open connections and HTTP sessions", async () => {
    const user = await addUser("/", ALL, "management");
    const connection = await login(port, user);
    const first = Promise.withResolvers<unknown>();
    expect((await user.http.ask("PUT", "queues/%2F/mine", {})).status).toBe(201);
    await (await channelOf(connection)).consume("mine", first.resolve);
    expect((await api.ask("PUT", `permissions/%2F/${user.user}`, NONE)).status).toBe(204);
    expect(await first.promise, "the consumer is cancelled").toBeNull();
    expect((await user.http.ask("DELETE", "queues/%2F/mine")).status).toBe(403);
    const second = closing(connection);
    await api.ask("PUT", `users/${user.user}`, { password: "other" });
    expect((await user.http.ask("GET", "whoami")).status).toBe(401);
    await api.ask("DELETE", `users/${user.user}`);
    expect((await second).message).toContain("deleted");
    expect((await api.ask("DELETE", "users/admin")).body.reason).toContain("settings define");
  });

  it("an HTTP session gets its rights back with the same permission", async () => {
    const { user, http } = await addUser("shop", ALL, "management");
    expect((await http.ask("PUT", "queues/shop/again", {})).status).toBe(201);
    await api.ask("DELETE", `permissions/shop/${user}`);
    await api.ask("PUT", `permissions/shop/${user}`, ALL);
    expect((await http.ask("DELETE", "queues/shop/again")).status).toBe(204);
  });

  it("only the tag monitoring shows other users' connections, channels and consumers", async () => {
    const users = [await addUser("shop", ALL, "management"), await addUser("shop", ALL, "monitoring")];
    await api.ask("PUT", "queues/shop/watched", {});
    for (const user of users) await (await channelOf(await login(port, user))).consume("watched", () => undefined);
    for (const [at, { http }] of users.entries()) {
      const expected = users.slice(0, at + 1).map(({ user }) => user);
      for (const path of ["connections", "vhosts/shop/connections", "channels", "consumers", "consumers/shop"]) {
        type Item = { user?: string; channel_details?: Item };
        const listed = async (): Promise<unknown> =>
          (await http.get(path))
            .map((item: Item) => (item.channel_details ?? item).user)
            .sort((a: string, b: string) => a.localeCompare(b, "en", { numeric: true }));
        await expect.poll(listed, { message: path }).toEqual(expected);
      }
    }
  });

  it("definitions create a virtual host with its permissions, which are deleted with it", async () => {
    const permission = { user: "moved", vhost: "moved", ...ALL, write: "^app-.*" };
    const topic = { user: "moved", vhost: "moved", exchange: "events", write: "^eu", read: "" };
    const granted = { permissions: [permission], topic_permissions: [topic] };
    const file = { users: [{ name: "moved", password: "secret" }], vhosts: [{ name: "moved" }], ...granted };
    expect((await api.ask("POST", "definitions", file)).status).toBe(204);
    const exported = await api.get("definitions");
    expect(exported.permissions).toContainEqual(permission);
    expect(exported.topic_permissions).toEqual([topic]);
    expect((await api.ask("POST", "definitions", exported)).status).toBe(204);
    await api.ask("DELETE", "vhosts/moved");
    for (const kind of ["permissions", "topic-permissions"]) expect(await api.get(`users/moved/${kind}`)).toEqual([]);
  });

  it("the administrator of the settings can be granted a virtual host, and further tags", async () => {
    await api.ask("PUT", "vhosts/granted");
    expect((await api.ask("PUT", "permissions/granted/admin", ALL)).status).toBe(204);
    expect((await api.ask("PUT", "permissions/granted/admin", NONE)).body.reason).toContain("settings define");
    for (const tags of [["administrator", "impersonator"], ["administrator"]]) {
      expect((await api.ask("PUT", "users/admin", { tags, password: "a:b" })).status).toBe(204);
      expect(await api.get("whoami")).toMatchObject({ tags });
    }
    expect((await api.ask("PUT", "users/admin", { tags: "" })).body.reason).toContain("settings define");
  });
});

describe("definitions without the profile", () => {
  beforeAll(() => boot("hip"));

  it("carry RabbitMQ's hashes, and are refused as a whole if a right would be widened", async () => {
    const users = [{ name: "moved", password_hash: "kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR", tags: "" }];
    const permission = { user: "moved", vhost: "shop", ...ALL };
    const file = { users, permissions: [permission] };
    for (const [change, reason] of [
      [
        { permissions: [{ ...permission, write: "^app-.*" }] },
        "user moved: NATS permissions cannot express the write pattern '^app-.*'",
      ],
      [
        { topic_permissions: [{ ...permission, exchange: "events", write: "^eu" }] },
        "topic permission on exchange 'events'",
      ],
    ] as const)
      expect((await api.ask("POST", "definitions", { ...file, ...change })).body.reason).toContain(reason);
    expect((await api.ask("GET", "users/moved")).status).toBe(404);
    expect((await api.ask("POST", "definitions", file)).status).toBe(204);
    await login(port, { user: "moved", password: "test12", vhost: "shop" });
    const exported = await api.get("definitions");
    expect(exported.permissions).toContainEqual(permission);
    expect((await api.ask("POST", "definitions", exported)).status).toBe(204);
  });
});
