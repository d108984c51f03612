import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { connectTo } from "../harness/rhea/links.ts";
import { openManagement } from "../harness/rhea/management-links.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";

const POWERLESS = { name: "powerless", password: "secret", tags: ["management"], permissions: { "/": {} } };
const [KEY, KEY_NAME] = ["b3duIGtleQ==", "operator"];

let gateway: BootedGateway;
let admin: Http;

function file(content: object): string {
  const path = join(temporaryFolder("audit"), "file.json");
  writeFileSync(path, JSON.stringify(content), { mode: 0o644 });
  return path;
}

const command = (...args: string[]) => runCommand([...args, "--data-dir", gateway.dataDir]);

async function commandsInTurn(commands: readonly string[][]): Promise<void> {
  for (const args of commands) await command(...args);
}

beforeAll(async () => {
  const env = {
    ...{
      AMQP_USER: "admin:secret",
      AMQP_USERS: JSON.stringify([POWERLESS]),
      AMQP_PROFILE: "rabbitmq",
      LOG_LEVEL: "info",
    },
    ...{ AMQP_MAX_NAMESPACE_QUEUES: "3", AMQP_MAX_NAMESPACE_BINDINGS: "2", AMQP_VHOSTS: "small,imported" },
    AMQP_SERVICEBUS_CONFIG: entityFile([], [{ Name: "events", Subscriptions: [{ Name: "all" }] }]),
    AMQP_SERVICEBUS_KEYS: file({ [KEY_NAME]: { key: KEY, rights: ["Manage"] } }),
    AMQP_SERVICEBUS_ADMIN_PORT: "none",
  };
  gateway = await bootGateway({ env, args: ["--management-port", "0"] });
  admin = new Http(managementUrl(gateway), "admin:secret");
});
afterAll(releaseAll);

describe("a body", () => {
  /** The answer to a request that announces a body and never sends it. */
  const announce = (user: string, route: string, bytes: number): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const [method, path] = route.split(" ");
      const options = { method, auth: `${user}:secret`, headers: { "content-length": bytes }, agent: false };
      const sent = request(`${admin.url}/api/${path}`, options, ({ statusCode }) => {
        resolve(statusCode);
        sent.destroy();
      });
      sent.on("error", reject).flushHeaders();
    });

  it.each([
    ["powerless", "PUT queues/%2F/q", 100, 403],
    ["powerless", "PUT exchanges/%2F/x", 100, 403],
    ["powerless", "POST exchanges/%2F/amq.default/publish", 30e6, 403],
    ["powerless", "POST exchanges/small/amq.topic/publish", 30e6, 404],
    ["powerless", "POST servicebus/events/send", 30e6, 403],
    ["powerless", "POST definitions", 30e6, 403],
    ["admin", "PUT queues/%2F/q", 2e5, 413],
    ["admin", "PUT users/x", 2e5, 413],
    ["admin", "POST exchanges/%2F/amq.default/publish", 34e6, 413],
  ])("of %s for %s with %d bytes is not awaited", async (user, route, bytes, status) => {
    expect(await announce(user, route, bytes)).toBe(status);
  });

  it("is large only in a payload, or in the number of definitions", async () => {
    const many = Array.from({ length: 50_000 }, () => ({}));
    const publish = (properties: object, payload: string): ReturnType<Http["ask"]> =>
      admin.ask("POST", "exchanges/%2F/amq.topic/publish", { routing_key: "", properties, payload });
    expect(await publish({}, JSON.stringify(['\\"', many, many, many]))).toMatchObject({ status: 200 });
    expect(await publish({ headers: { "\\": '"', many } }, "")).toMatchObject({ status: 413 });
    const queues = [{ name: "q", vhost: "/", arguments: { many } }];
    expect(await admin.ask("POST", "definitions", { queues })).toMatchObject({ status: 413 });
    expect(await admin.ask("POST", "definitions", `{"queues":[${"0,".repeat(3e6)}0]}`)).toMatchObject({ status: 413 });
  });
});

describe("the limits of a namespace", () => {
  const statuses = async (method: string, paths: readonly string[]): Promise<readonly number[]> => {
    const answers: number[] = [];
    for (const path of paths) answers.push((await admin.ask(method, path, {})).status);
    return answers;
  };

  it("refuse new queues and bindings, and accept those that exist", async () => {
    expect(
      await statuses(
        "PUT",
        [..."abcda"].map((name) => `queues/small/${name}`),
      ),
    ).toEqual([201, 201, 201, 400, 204]);
    const bindings = ["q/a", "e/amq.direct", "q/b", "e/amq.topic", "q/a", "e/amq.direct"];
    expect(
      await statuses(
        "POST",
        bindings.map((to) => `bindings/small/e/amq.fanout/${to}`),
      ),
    ).toEqual([201, 201, 400, 400, 201, 201]);
    expect((await admin.ask("PUT", "queues/small/d", {})).body.reason).toContain("AMQP_MAX_NAMESPACE_QUEUES");
  });

  it("refuse a whole import: over HTTP, by the command, and at the start", async () => {
    const queues = [..."abcd"].map((name) => ({ name, vhost: "imported", durable: true }));
    const reason = "4 more would exceed its limit of 3";
    expect((await admin.ask("POST", "definitions", { queues })).body.reason).toContain(reason);
    expect((await command("definitions", "import", file({ queues }), "--max-namespace-queues", "3")).err).toContain(
      reason,
    );
    expect(await admin.get("queues/imported")).toEqual([]);
    const env = { AMQP_DEFINITIONS: file({ queues }), AMQP_MAX_NAMESPACE_QUEUES: "3", AMQP_VHOSTS: "imported" };
    expect(await refusalToBoot({ env })).toContain(reason);
  });
});

describe("the audit log", () => {
  async function audited(work: () => Promise<unknown>, expected: readonly object[]): Promise<void> {
    const from = gateway.lines.length;
    await work();
    await expect.poll(() => gateway.lines.slice(from).filter(({ audit }) => audit)).toMatchObject(expected);
  }
  const peer = expect.stringMatching(/^127\.0\.0\.1:\d+$/);

  it.each<[string, object | undefined, object]>([
    [
      "PUT users/ada",
      { password: "hunter2", tags: "administrator" },
      { request: { tags: "administrator" }, setsPassword: true },
    ],
    ["PUT permissions/%2F/ada", { configure: "", write: "", read: ".*" }, { request: { read: ".*" } }],
    ["DELETE users/ada", undefined, { status: 204 }],
    ["PUT vhosts/a%0Ab", {}, {}],
    ["PUT policies/%2F/short", { pattern: "^x$", definition: { "max-length": 1 } }, { status: 201 }],
    ["PUT queues/%2F/work", {}, { status: 201 }],
    ["POST queues/%2F/work/move", { to_queue: "work", count: 1 }, { request: { to_queue: "work" } }],
    ["POST queues/%2F/work/discard", {}, { result: { moved: 0 } }],
    ["DELETE queues/%2F/work/contents", undefined, { status: 204 }],
    ["DELETE queues/%2F/work", undefined, { status: 204 }],
    ["DELETE queues/%2F/work", undefined, { status: 404 }],
    ["PUT servicebus/jobs", {}, { status: 201 }],
  ])("has %s", async (route, body, fields) => {
    const [audit = "", object = ""] = route.split(" ");
    await audited(
      () => admin.ask(audit, object, body),
      [{ level: "info", user: "admin", peer, audit, object, ...fields }],
    );
  });

  it("has refused changes, each item of an import, and no password", async () => {
    const refused = (): Promise<unknown> => new Http(admin.url, "powerless:secret").ask("DELETE", "users/admin");
    await audited(refused, [{ user: "powerless", object: "users/admin", status: 403 }]);
    const users = [{ name: "eve", password: "hunter2", tags: ["administrator"] }];
    await audited(
      () => admin.ask("POST", "definitions", { users }),
      [
        { user: "admin", audit: "import", object: "user eve", permissions: [] },
        { audit: "POST", object: "definitions", status: 204 },
      ],
    );
    const nested = `{"tags":${"[".repeat(60_000)}${"]".repeat(60_000)}}`;
    await audited(() => admin.ask("DELETE", "users/eve", nested), [{ object: "users/eve", status: 204 }]);
    expect(JSON.stringify(gateway.lines)).not.toContain("hunter2");
  });

  it("has the changes of commands", async () => {
    const commands = [
      ["user", "set", "bob", "--password", "hunter2", "--tags", "monitoring"],
      ["user", "list"],
      ["queue", "purge", "missing"],
    ];
    const user = `${userInfo().username}@${hostname()}`;
    await audited(
      () => commandsInTurn(commands),
      [
        { user, audit: "command", object: "user set bob", request: { tags: "monitoring" }, status: "done" },
        { user, audit: "command", object: "queue purge missing", request: { vhost: "/" }, status: "failed" },
      ],
    );
    expect(JSON.stringify(gateway.lines)).not.toContain("hunter2");
  });

  const value = {
    "src-uri": "amqp://admin:secret@/%2F",
    "src-queue": "from",
    "dest-uri": "amqp://",
    "dest-queue": "to",
  };

  it("has the ends of a shovel, however it is stored", async () => {
    const ends = { src_uri: expect.not.stringContaining("secret"), src_queue: "from", dest_queue: "to" };
    const parameters = [{ component: "shovel", vhost: "/", name: "s", value }];
    await audited(() => admin.ask("POST", "definitions", { parameters }), [ends, { status: 204 }]);
    await audited(() => admin.ask("PUT", "parameters/shovel/%2F/s", { value }), [ends]);
    await audited(async () => command("shovel", "set", "s", JSON.stringify(value)), [{ request: ends }]);
  });

  it("has exports, of which only one with secrets restores a shovel's password", async () => {
    await admin.ask("PUT", "parameters/shovel/%2F/s", { value });
    const files: object[] = [];
    await audited(
      async () => files.push(await admin.get("definitions/%2F"), await admin.get("definitions/%2F?secrets=true")),
      [false, true].map((secrets) => ({ user: "admin", audit: "export", request: { secrets } })),
    );
    await admin.ask("DELETE", "parameters/shovel/%2F/s");
    const masked = await admin.ask("POST", "definitions/%2F", files[0]);
    expect(masked.headers.get("import-notes")).toContain("left out: shovel s in vhost /");
    expect(await admin.get("shovels")).toEqual([]);
    await admin.ask("POST", "definitions/%2F", files[1]);
    await expect.poll(() => admin.get("shovels")).toMatchObject([{ state: "running" }]);
  });

  it("has the commands that copy data out of the broker", async () => {
    const [exported, backup] = [file({}), join(temporaryFolder("audit"), "backup")];
    const commands = [
      ["definitions", "export", exported, "--secrets"],
      ["consume", "missing"],
      ["backup", backup],
    ];
    await audited(
      () => commandsInTurn(commands),
      ["definitions export", "consume missing", "backup"].map((text) => ({ object: expect.stringContaining(text) })),
    );
    expect(readFileSync(exported, "utf8")).toContain(value["src-uri"]);
  });

  it("stands beside a warning for each refused login", async () => {
    await new Http(admin.url, "nobody:hunter2").ask("GET", "overview");
    await expect
      .poll(() => gateway.lines.find(({ msg }) => msg === "login refused"))
      .toMatchObject({ level: "warn", peer, mechanism: "HTTP", reason: expect.any(String) });
  });

  const deletions = ["queues/%2F/q/contents", "queues/%2F/q", "exchanges/%2F/x"];
  const deleted = deletions.map((object) => ({ user: "admin", peer, audit: "DELETE", object }));

  it("has purges and deletions over AMQP 0-9-1 and 1.0", async () => {
    const channel = await channelOf(await login(gateway.port, { user: "admin", password: "secret" }));
    const declare = (): Promise<unknown> => channel.assertQueue("q").then(() => channel.assertExchange("x", "topic"));
    await declare();
    await audited(
      async () => [await channel.purgeQueue("q"), await channel.deleteQueue("q"), await channel.deleteExchange("x")],
      deleted,
    );
    await declare();
    const ask = await openManagement(await connectTo(gateway.port, { username: "admin", password: "secret" }));
    await audited(async () => {
      for (const path of ["/queues/q/messages", "/queues/q", "/exchanges/x"]) await ask("DELETE", path);
    }, deleted);
  });

  it("has Service Bus administration with the name of the key", async () => {
    const rules = connect(connectionString(gateway.port, KEY, KEY_NAME)).createRuleManager("events", "all");
    const object = "servicebus/events/subscriptions/all/rules/big";
    await audited(
      () => rules.createRule("big", { sqlExpression: "n > 1" }).then(() => rules.deleteRule("big")),
      [
        { user: KEY_NAME, peer, audit: "PUT", object, status: 200 },
        { user: KEY_NAME, peer, audit: "DELETE", object, status: 200 },
      ],
    );
    const headers = { authorization: tokenFor(gateway.port, KEY, KEY_NAME).token };
    for (const path of ["jobs", "$messages", "$entities"])
      await audited(
        () => fetch(`http://127.0.0.1:${gateway.port}/${path}`, { method: "DELETE", headers }),
        [{ user: KEY_NAME, peer, audit: "DELETE", object: `servicebus/${path}`, status: 200 }],
      );
  });
});

it("only the owner can read exported password hashes, the stored ones, and the gateway's key", async () => {
  const existing = file({});
  for (const path of [existing, `${existing}.new`]) {
    expect((await command("definitions", "export", path)).code).toBe(0);
    expect(readFileSync(path, "utf8")).toContain("password_hash");
    expect(statSync(path).mode & 0o777).toBe(0o600);
  }
  expect(readdirSync(gateway.dataDir)).toContain("jetstream");
  for (const name of ["jetstream", "gateway.nk"]) expect(statSync(join(gateway.dataDir, name)).mode & 0o077).toBe(0);
});
