// RabbitMQ's default user over several starts: its edits, its deletion, and the record that an earlier release has
// left.
import { readFileSync } from "node:fs";
import { connect, credentials } from "amqplib";
import { expect, it } from "vitest";
import { Authority } from "../../harness/authority.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { definitionsFile, httpOf, inImage, troublesOf } from "./image.ts";

const ADA = { name: "ada", password: "pw", tags: ["administrator"] };
const admin = (password: string): string => `default_user = admin\ndefault_pass = ${password}\n`;
const loading = (users: readonly object[]): string => `load_definitions = ${definitionsFile({ users })}\n`;

/** Returns a function that stops the previous gateway, and starts another on the same data. */
function restarter(): (conf: string, env?: Record<string, string>) => Promise<BootedGateway> {
  const dataDir = temporaryFolder("data");
  let gateway: BootedGateway | undefined;
  return async (conf, env = {}) => {
    await gateway?.stop();
    gateway = await bootGateway(inImage(conf, { dataDir, env }));
    return gateway;
  };
}

async function admitted(gateway: BootedGateway, ...logins: readonly string[]): Promise<readonly string[]> {
  const replies = await Promise.all(logins.map((login) => httpOf(gateway, login).ask("GET", "whoami")));
  return logins.filter((_, at) => replies[at]?.status === 200);
}

it("an edit of its rights or password outlasts a start, and the rest still follows the settings", async () => {
  const start = restarter();
  const first = httpOf(await start(admin("one")), "admin:one");
  await first.ask("PUT", "vhosts/shop", {});
  await first.ask("PUT", "permissions/shop/admin", { configure: "^$", write: ".*", read: ".*" });
  const second = httpOf(await start(admin("two")), "admin:two");
  expect(await second.get("permissions")).toMatchObject([
    { vhost: "/", configure: ".*" },
    { vhost: "shop", configure: "^$" },
  ]);
  await second.ask("PUT", "users/admin", { password: "own" });
  const third = await start(admin("three"));
  expect(await admitted(third, "admin:two", "admin:three", "admin:own")).toEqual(["admin:own"]);
  expect(JSON.stringify(third.lines)).toContain("the default password does not apply to admin");
});

it("it stays deleted when a second gateway starts, also beside the users of AMQP_USERS", async () => {
  const env = { NATS_URL: (await startNats()).url, AMQP_USERS: JSON.stringify([ADA]) };
  const first = await bootGateway(inImage(admin("one"), { env }));
  expect((await httpOf(first, "admin:one").ask("DELETE", "users/ada")).status).toBe(400);
  expect((await httpOf(first, "ada:pw").ask("DELETE", "users/admin")).status).toBe(204);
  const second = await bootGateway(inImage(admin("one"), { env }));
  expect(await admitted(second, "admin:one", "ada:pw")).toEqual(["ada:pw"]);
  await Promise.all([first.stop(), second.stop()]);
});

it("the image's guest does not reset a password when the settings lose it", async () => {
  const start = restarter();
  await start("default_pass = secret");
  expect(await admitted(await start(""), "guest:guest", "guest:secret")).toEqual(["guest:secret"]);
});

it("AMQP_AUTH=users alone keeps it, and a guest password does not take the place of AMQP_USER", async () => {
  const start = restarter();
  await start(admin("one"));
  expect(await admitted(await start("", { AMQP_AUTH: "users" }), "admin:one")).toEqual(["admin:one"]);
  await start("", { AMQP_USER: "ada:pw" });
  for (const _ of [1, 2])
    expect(await admitted(await start(admin("guest")), "admin:guest", "admin:one", "ada:pw")).toEqual([]);
  expect(await admitted(await start(admin("two")), "admin:two")).toEqual(["admin:two"]);
});

it.each([
  ["before it had a guest", []],
  ["over its own guest", [""]],
])("a guest that the image imported %s stays local without the definitions", async (_, earlier) => {
  const start = restarter();
  for (const conf of [...earlier, loading([{ ...ADA, name: "guest" }])]) await start(conf);
  const guest = httpOf(await start("", { AMQP_TRUSTED_PROXIES: "127.0.0.1" }), "guest:pw");
  const from = async (address: string) =>
    (await guest.ask("GET", "whoami", undefined, { "x-forwarded-for": address })).status;
  expect([await from("127.0.0.1"), await from("192.0.2.7")]).toEqual([200, 401]);
});

// Earlier releases stored a named default user with the record of AMQP_USER.
it.each([
  ["admin", { AMQP_USER: "admin:admin" }, admin("admin")],
  ["guest", {}, "loopback_users = none\n"],
])("a stored %s stays beside definitions, with a health warning until it is deleted", async (name, env, conf) => {
  const start = restarter();
  await start("", env);
  const gateway = await start(conf + loading([ADA]));
  expect(await admitted(gateway, `${name}:${name}`)).toHaveLength(1);
  const ada = httpOf(gateway, "ada:pw");
  await expect.poll(() => troublesOf(ada, "default-user-left")).toEqual([expect.stringContaining(name)]);
  expect((await ada.ask("DELETE", `users/${name}`)).status).toBe(204);
  await expect.poll(() => troublesOf(ada, "default-user-left")).toEqual([]);
});

it("beside definitions without users, the log says why nobody can log in, and how to add a user", async () => {
  const gateway = await restarter()(admin("one") + loading([]));
  expect(await admitted(gateway, "admin:one", "guest:guest")).toEqual([]);
  expect(JSON.stringify(gateway.lines)).toMatch(
    /admin is not created because load_definitions.*no user exists.*add_user/,
  );
});

it.each([
  ["keep", [], "admin:one"],
  ["prevent", [ADA], "ada:pw"],
])("the definitions of AMQP_DEFINITIONS %s it with the users %j", async (_, users, login) => {
  const gateway = await restarter()(admin("one"), { AMQP_DEFINITIONS: definitionsFile({ users }) });
  expect(await admitted(gateway, "admin:one", "ada:pw")).toEqual([login]);
});

it("a revoked default user cannot log in with its certificate, and returns with its restrictions", async () => {
  const authority = new Authority();
  const { cert, key } = authority.issue("admin");
  const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_CA: authority.ca, AMQP_TLS_VERIFY: "require" };
  const env = { ...tls, AMQP_TLS_PORT: "0", AMQP_CERTIFICATE_LOGIN: "common-name" };
  const files = { cert: readFileSync(cert), key: readFileSync(key), ca: [readFileSync(authority.ca)] };
  const logIn = async ({ tlsPort }: BootedGateway): Promise<void> =>
    (await connect(`amqps://localhost:${tlsPort}`, { ...files, credentials: credentials.external() })).close();
  const start = restarter();
  const first = await start(admin("one"), env);
  await httpOf(first, "admin:one").ask("PUT", "user-limits/admin/max-connections", { value: 9 });
  await logIn(first);
  await expect(logIn(await start("", { ...env, AMQP_USER: "ops:pw" }))).rejects.toThrow("ACCESS-REFUSED");
  const third = await start(admin("two"), env);
  await logIn(third);
  expect(await httpOf(third, "admin:two").get("users")).toMatchObject([{ limits: { "max-connections": 9 } }]);
});

it("an import of the broker's own export leaves a revoked default user's rights alone", async () => {
  const restricted = `${admin("one")}default_permissions.configure = ^x\n`;
  const start = restarter();
  await start(restricted);
  const http = httpOf(await start("", { AMQP_USER: "ops:pw" }), "ops:pw");
  expect((await http.ask("POST", "definitions", await http.get("definitions"))).status).toBeLessThan(300);
  expect(await admitted(await start(restricted), "ops:pw", "admin:one")).toEqual(["admin:one"]);
});

it("the removal of a revoked default user's permission is answered as done, and lasts", async () => {
  const restricted = `${admin("one")}default_permissions.configure = ^x\n`;
  const start = restarter();
  await start(restricted);
  const http = httpOf(await start("", { AMQP_USER: "ops:pw" }), "ops:pw");
  expect((await http.ask("DELETE", "permissions/%2F/admin")).status).toBe(204);
  expect(await httpOf(await start(restricted), "admin:one").get("permissions")).toEqual([]);
});

it("two gateways that start at once rename it once", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const first = await bootGateway(inImage(admin("one"), { env }));
  await httpOf(first, "admin:one").ask("PUT", "user-limits/admin/max-connections", { value: 9 });
  await first.stop();
  const boot = () => bootGateway(inImage("default_user = app\ndefault_pass = two\n", { env }));
  const gateways = await Promise.all([boot(), boot()]);
  for (const gateway of gateways)
    expect(await httpOf(gateway, "app:two").get("users")).toMatchObject([
      { name: "app", limits: { "max-connections": 9 } },
    ]);
  await Promise.all(gateways.map((gateway) => gateway.stop()));
});

it("the log says when its settings give it no rights, or leave only a local guest", async () => {
  const start = restarter();
  await httpOf(await start(""), "guest:guest").ask("PUT", "users/guest", { password: "own", tags: "management" });
  expect(JSON.stringify((await start(admin("one"))).lines)).toContain("guest can log in only from this machine");
  const { lines } = await start("default_permissions.write = ^$\n");
  expect(JSON.stringify(lines)).toContain("the default tags and permissions do not apply to guest");
});
