// A start refuses NATS servers that may lose or show the broker's data, and closes its own server to strangers.

import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { nkeyAuthenticator } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { blocks } from "../docs/readme/documents.ts";
import { login } from "../harness/amqplib/logins.ts";
import { freePort } from "../harness/free-ports.ts";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { BIN, startGateway } from "../harness/gateways/gateway.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { fillBySending, storedBytes } from "../harness/servicebus/full-storage.ts";
import {
  connectionString,
  connect as connectSdk,
  receiveOne,
  startNamespace,
} from "../harness/servicebus/namespace.ts";

/** Withdraws what the harness accepts for other tests. */
const UNCHOSEN = { AMQP_SYNC: undefined, AMQP_ALLOW_OPEN_NATS: undefined };
const UNLIMITED = { AMQP_ALLOW_UNLIMITED_STORAGE: undefined };
const SYNCED = { ...UNCHOSEN, AMQP_SYNC: "always" };
const ADMIN = { AMQP_USER: "admin:secret" };
const GATEWAY_LOGIN = { NATS_USER: "gateway", NATS_PASSWORD: "p" };
const [SYNC, OPEN, REPLICAS] = ["`AMQP_SYNC=interval`", "`AMQP_ALLOW_OPEN_NATS=1`", "`AMQP_STREAM_REPLICAS=1`"];
const LIMIT = "`AMQP_STREAM_MAX_BYTES`";
const namedIn = (text: string) => [SYNC, OPEN, LIMIT, REPLICAS].filter((line) => text.includes(line));

const PUBLIC_KEY = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ format: "jwk" });

function fileOf(value: object): string {
  const file = join(temporaryFolder("settings"), "file.json");
  writeFileSync(file, JSON.stringify(value));
  return file;
}

const keys = () => ({
  AMQP_SERVICEBUS: "1",
  AMQP_SERVICEBUS_KEYS: fileOf({ app: { key: "a-secret-key-of-the-application", rights: ["Manage"] } }),
});

async function server(conf = "") {
  const nats = await startNats({ conf });
  onTestFinished(() => nats.stop());
  return nats;
}

it("names all four hazards at once, stores nothing, and starts with the lines that it has shown", async () => {
  const cluster = await NatsCluster.start({ size: 2 });
  onTestFinished(() => cluster.stop());
  const env = { ...UNCHOSEN, ...UNLIMITED, ...ADMIN, NATS_URL: cluster.urls };
  const refusal = await refusalToBoot({ env });
  expect(namedIn(refusal)).toEqual([SYNC, OPEN, LIMIT, REPLICAS]);
  // Pasted below another one, a whole block would replace it and its store_dir.
  expect(refusal).not.toContain("jetstream {");
  expect(await cluster.ask("STREAM.NAMES")).toMatchObject({ total: 0 });
  const checked = await runCommand(["check"], env);
  expect([checked.code, namedIn(checked.out)]).toEqual([0, [SYNC, OPEN, LIMIT, REPLICAS]]);

  const chosen = Object.fromEntries(namedIn(refusal).map((line) => line.replaceAll("`", "").split("=")));
  const gateway = await bootGateway({ env: { ...env, ...chosen, AMQP_STREAM_MAX_BYTES: "10MiB" } });
  await login(gateway.port, { user: "admin", password: "secret" });
  await gateway.stop();
});

it("without logins only asks how NATS syncs, and commands need no setting", async () => {
  const { url } = await server();
  expect(namedIn(await refusalToBoot({ env: { ...UNCHOSEN, NATS_URL: url } }))).toEqual([SYNC]);
  await bootGateway({ env: { ...SYNCED, NATS_URL: url } });
  expect(await runCommand(["topology"], { NATS_URL: url })).toMatchObject({ code: 0, err: "" });
  expect((await runCommand(["check"], { ...SYNCED, NATS_URL: url })).out).toMatch(/^ok +durability .*sync_always/m);
});

it("starts on a plain NATS server with the flags of the first steps", async () => {
  const block = blocks.find(({ document, code }) => document.endsWith("first-steps.md") && code.includes("--nats-url"));
  const [, flags = ""] = /^npm start -- (--.*)$/m.exec(block?.code ?? "") ?? [];
  const args = flags.replace("nats://127.0.0.1:4222", (await server()).url).split(" ");
  const gateway = await bootGateway({ args, env: { ...UNCHOSEN, ...UNLIMITED } });
  await login(gateway.port, { user: "admin", password: "change-me" });
  await gateway.stop();
});

const GATEWAY = "{ user: gateway, password: p }";
const withDefaultUser = (permissions: string) =>
  `authorization { users: [${GATEWAY}, { user: anybody, permissions: ${permissions} }] }\nno_auth_user: anybody`;

it("needs a storage limit once, and then gives the stream's limit to Service Bus too", async () => {
  const env = { ...UNLIMITED, NATS_URL: (await server("jetstream { max_file_store: 5MB }")).url };
  expect(namedIn(await refusalToBoot({ env }))).toEqual([LIMIT]);
  await (await bootGateway({ env: { ...env, AMQP_STREAM_MAX_BYTES: "2MiB" } })).stop();
  const gateway = await startNamespace([{ Name: "jobs" }], { env });
  const client = connectSdk(connectionString(gateway.port));
  await fillBySending(client.createSender("jobs"), { body: Buffer.alloc(100_000) });
  expect(await storedBytes(gateway)).toBeLessThan(2 * 1024 * 1024);
  const receiver = client.createReceiver("jobs");
  await receiver.completeMessage(await receiveOne(receiver));
  await client.close();
  await gateway.stop();
});

it("takes the account's quota for a limit, and with AMQP_AUTH=nats needs one for each account", async () => {
  const accounts = `A { jetstream { max_file: 50MB }, users: [${GATEWAY}] }, B { jetstream: enabled, users: [{ user: b, password: p }] }`;
  const env = { ...UNLIMITED, NATS_URL: (await server(`accounts { ${accounts} }`)).url };
  await (await bootGateway({ env: { ...env, ...GATEWAY_LOGIN } })).stop();
  const logins = { A: { user: "gateway", password: "p" }, B: { user: "b", password: "p" } };
  const refusal = await refusalToBoot({ env: { ...env, AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: fileOf(logins) } });
  expect(namedIn(refusal)).toEqual([LIMIT]);
  expect(refusal).toContain("accounts [B] has no");
});

it.for([
  ["no login", "", {}],
  ["only a system account", "accounts { SYS { users: [{ user: s, password: s }] } }\nsystem_account: SYS", {}],
  [
    "a default user in the gateway's account",
    `accounts { A { jetstream: enabled, users: [${GATEWAY}, { user: anybody }] } }\nno_auth_user: anybody`,
    GATEWAY_LOGIN,
  ],
  ["a default user that may only subscribe", withDefaultUser('{ publish: { deny: ">" } }'), GATEWAY_LOGIN],
] as const)("refuses logins and keys on a server with %s", async ([, conf, own]) => {
  const env = { ...SYNCED, ...own, NATS_URL: (await server(conf)).url };
  for (const secrets of [ADMIN, keys(), { AMQP_AUTH: "keys", ...keys() }])
    expect(namedIn(await refusalToBoot({ env: { ...env, ...secrets } }))).toEqual([OPEN]);
});

it.for(["amqp.>", "amqp-sb.>", "$KV.>", "_AMQP.>"])("refuses logins if a default user may read %s", async (subject) => {
  const { url } = await server(withDefaultUser(`{ publish: "app.>", subscribe: "${subject}" }`));
  const env = { ...SYNCED, ...GATEWAY_LOGIN, ...ADMIN, NATS_URL: url };
  expect(namedIn(await refusalToBoot({ env }))).toEqual([OPEN]);
});

it("refuses logins on an open leaf node of a closed hub", async () => {
  const port = await freePort();
  const leafnodes = `leafnodes { listen: "127.0.0.1:${port}", authorization { user: leaf, password: p } }`;
  await server(`jetstream { domain: hub }\nauthorization ${GATEWAY}\n${leafnodes}`);
  const conf = `leafnodes { remotes: [{ url: "nats://leaf:p@127.0.0.1:${port}" }] }`;
  const leaf = await startNats({ conf, hasJetStream: false });
  onTestFinished(() => leaf.stop());
  const stranger = await leaf.connect();
  await until(() => stranger.request("$JS.hub.API.INFO").then(Boolean, () => false));
  const env = { ...SYNCED, ...ADMIN, NATS_URL: leaf.url, NATS_JS_DOMAIN: "hub" };
  expect(namedIn(await refusalToBoot({ env }))).toEqual([OPEN]);
});

it.for([
  ["a password", `authorization ${GATEWAY}`],
  [
    "a default user in another account",
    `accounts { A { jetstream: enabled, users: [${GATEWAY}] }, B { jetstream: enabled, users: [{ user: anybody }] } }\nno_auth_user: anybody`,
  ],
  ["a default user that has only its own subjects", withDefaultUser('{ publish: "app.>", subscribe: "app.>" }')],
])("starts with logins on a server with %s", async ([, conf]) => {
  const env = { ...SYNCED, ...GATEWAY_LOGIN, ...ADMIN, NATS_URL: (await server(conf)).url };
  await login((await bootGateway({ env })).port, { user: "admin", password: "secret" });
});

it("counts stored users as logins, and a refused start replaces no password", async () => {
  const env = { ...SYNCED, NATS_URL: (await server()).url };
  const running = await bootGateway({ env: { ...env, ...ADMIN, AMQP_ALLOW_OPEN_NATS: "1" } });
  expect(namedIn(await refusalToBoot({ env }))).toEqual([OPEN]);
  expect(namedIn(await refusalToBoot({ env: { ...env, AMQP_USER: "admin:other" } }))).toEqual([OPEN]);
  await login(running.port, { user: "admin", password: "secret" });
});

it("no command stores a password hash on an open server", async () => {
  const nats = await server();
  const gateway = await bootGateway({ env: { NATS_URL: nats.url } });
  const env = { ...UNCHOSEN, NATS_URL: nats.url, AMQP_AUTH: "users" };
  const file = fileOf({ users: [{ name: "app", password: "p", tags: [] }] });
  const manager = await jetstreamManager(await nats.connect());
  const users = async () => (await manager.streams.info("KV_amqp", { subjects_filter: "$KV.amqp.u.*" })).state.subjects;
  for (const command of [`definitions import ${file}`, "user set app --password p"]) {
    const { code, err } = await runCommand(command.split(" "), env);
    expect([code, namedIn(err), await users()], command).toEqual([1, [OPEN], undefined]);
  }
  await login(gateway.port, { user: "anybody", password: "any" });
  expect(await runCommand(["definitions", "import", file], { ...env, AMQP_ALLOW_OPEN_NATS: "1" })).toMatchObject({
    code: 0,
  });
  expect(await users()).toBeDefined();
});

it("dev needs no setting", async () => {
  const { url } = await server();
  const env = { ...UNCHOSEN, ...UNLIMITED, ...ADMIN, NATS_URL: url, AMQP_MANAGEMENT_PORT: "0", LOG_LEVEL: "info" };
  const program = [process.execPath, BIN, "dev"] as const;
  const gateway = await startGateway({ program, env: { ...env, AMQP_SERVICEBUS_ADMIN_PORT: "none" } });
  await login(gateway.port, { user: "admin", password: "secret" });
  await gateway.stop();
});

it.for([
  ["users", () => ADMIN],
  ["keys", () => ({ AMQP_AUTH: "keys", ...keys() })],
  ["keys beside clients without a login", keys],
  [
    "tokens",
    () => ({
      AMQP_AUTH: "jwt",
      AMQP_JWT_JWKS: fileOf({ keys: [PUBLIC_KEY] }),
      AMQP_JWT_ISSUER: "issuer",
      AMQP_JWT_AUDIENCE: "amqp",
    }),
  ],
] as const)("%s close the embedded server to all but the gateway's key", async ([mode, settings]) => {
  const { natsUrl: servers, dataDir } = await bootGateway({ env: settings() });
  await expect(connect({ servers })).rejects.toThrow("Authorization Violation");
  const nats = await connect({ servers, authenticator: nkeyAuthenticator(readFileSync(join(dataDir, "gateway.nk"))) });
  onTestFinished(() => nats.close());
  expect((await (await jetstreamManager(nats)).streams.info("AMQP")).config.name).toBe("AMQP");
  // A closed port does not make a command take the broker for one with users.
  const { code } = await runCommand(["user", "list", "--data-dir", dataDir]);
  expect(code).toBe(mode === "users" ? 0 : 1);
});

it("refuses to start while the password of a removed AMQP_USER would still work", async () => {
  const dataDir = temporaryFolder("data");
  const first = await bootGateway({ dataDir, env: ADMIN });
  await runCommand(["user", "set", "other", "--password", "p", "--tags", "administrator", "--data-dir", dataDir]);
  expect((await runCommand(["check", "--data-dir", dataDir])).out).toContain(
    "would not start: the user admin came from",
  );
  await first.stop();
  expect(await refusalToBoot({ dataDir })).toMatch(
    /the user admin came from AMQP_USER.*revoke it with AMQP_AUTH=users/,
  );
  const { port } = await bootGateway({ dataDir, env: { AMQP_AUTH: "users", AMQP_LOGIN_DELAY: "0" } });
  await expect(login(port, { user: "admin", password: "secret" })).rejects.toThrow("403");
});
