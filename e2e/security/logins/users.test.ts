// Users on the embedded server as an operator sets them up: the tutorial's commands, the settings, restarts and
// workers.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, nkeyAuthenticator } from "@nats-io/transport-node";
import { afterAll, expect, it } from "vitest";
import { blocks, root } from "../../docs/readme/documents.ts";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, closing, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway, refusalToBoot } from "../../harness/gateways/booted.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { connectTo, openSender, send } from "../../harness/rhea/links.ts";
import { openManagement } from "../../harness/rhea/management-links.ts";

afterAll(releaseAll);

const admin = { user: "admin", password: "change-me" };
const reader = { user: "reader", password: "change-me-too" };
const WITH_EXAMPLE = ["--user", "admin:change-me", "--definitions", join(root, "examples/definitions.json")];

/** The arguments of each command in the documents' block that starts so. */
function documented(program: string, first: string): string[][] {
  const block = blocks.find(({ code }) => code.startsWith(`${program} ${first}`));
  if (block === undefined) throw new Error(`no document shows ${program} ${first}`);
  const toArgument = (word: string): string =>
    word.startsWith("examples/") ? join(root, word) : word.replaceAll("'", "");
  return block.code
    .trim()
    .split("\n")
    .map((line) =>
      line
        .slice(program.length + 1)
        .split(" ")
        .map(toArgument),
    );
}

it("the tutorial's two commands give a reader that cannot publish or delete over 0-9-1, AMQP 1.0 and HTTP", async () => {
  const [serve = [], load = [], ...more] = documented("npm start --", "--user");
  expect(more).toEqual([]);
  const gateway = await startGateway({ args: serve.map((word) => (word === "15672" ? "0" : word)) });
  const { port, dataDir } = gateway;
  expect(await runCommand(load, { AMQP_DATA_DIR: dataDir })).toMatchObject({ code: 0, err: "" });
  for (const user of ["admin", "guest"]) await expect(login(port, { user, password: "guest" })).rejects.toThrow("403");
  await publish(await channelOf(await login(port, admin)), "orders", "eu.paid", "kept");

  const connection = await login(port, reader);
  const channel = await channelOf(connection);
  await expect(publish(channel, "orders", "eu.paid", "0-9-1")).rejects.toThrow();
  await expect.poll(() => channel.codes).toEqual([403]);
  await expect((await channelOf(connection)).deleteQueue("invoices")).rejects.toThrow("403");

  const modern = await connectTo(port, { username: reader.user, password: reader.password });
  const refused = await openSender(modern, "/exchanges/orders/eu.paid").catch((error) => error.condition);
  expect(refused).toBe("amqp:unauthorized-access");
  expect(await send(await openSender(modern, { target: {} }), { to: "/exchanges/orders/eu.paid", body: "1.0" })).toBe(
    "rejected",
  );
  expect((await (await openManagement(modern))("DELETE", "/queues/invoices")).status).toBe(403);

  const http = new Http(managementUrl(gateway), "reader:change-me-too");
  const message = { routing_key: "eu.paid", payload: "HTTP", payload_encoding: "string", properties: {} };
  expect((await http.ask("POST", "exchanges/%2F/orders/publish", message)).status).toBe(403);
  expect((await http.ask("DELETE", "queues/%2F/invoices")).status).toBe(403);
  expect(await http.get("queues/%2F/invoices")).toMatchObject({ messages: 1 });

  expect(await drain(await channelOf(connection), "invoices")).toEqual(["kept"]);
  await gateway.stop();
});

it("the documented commands manage a user on every worker", async () => {
  const gateway = await startGateway({ args: [...WITH_EXAMPLE, "--profile", "rabbitmq", "--workers", "2"] });
  const run = async (args: string[] = []): Promise<string> => {
    const ran = await runCommand(args, { AMQP_DATA_DIR: gateway.dataDir });
    expect(ran).toMatchObject({ code: 0, err: "" });
    return ran.out;
  };
  const [set, grant, list, revoke, remove] = documented("amqp-gateway", "user set");
  const auditor = { user: "auditor", password: "change-me" };
  await run(set);
  await run(grant);
  expect(JSON.parse(await run(list))).toMatchObject([
    { name: "admin" },
    { name: "auditor", permissions: [{ read: "^reports", write: "" }] },
    { name: "reader" },
  ]);
  const closed = (await Promise.all([1, 2, 3, 4].map(() => login(gateway.port, auditor)))).map(closing);
  await run(revoke);
  for (const { code } of await Promise.all(closed)) expect(code).toBe(320);
  await run(remove);
  await expect(login(gateway.port, auditor)).rejects.toThrow("403");
  await gateway.stop();
});

it("messages and users stay when a password is set, turned off and set again", async () => {
  const dataDir = temporaryFolder("amqp-users");
  const starts = [[], WITH_EXAMPLE, ["--auth", "none"], ["--auth", "users"]];
  for (const [at, args] of starts.entries()) {
    const gateway = await bootGateway({ dataDir, args });
    if (at < 3) {
      const channel = await channelOf(await login(gateway.port, at === 1 ? admin : { user: "any", password: "any" }));
      expect((await channel.assertQueue("invoices")).messageCount).toBe(at);
      await publish(channel, "", "invoices", `start ${at}`);
      if (at === 2) expect((await runCommand(["user", "list", "--data-dir", dataDir])).err).toContain("has no users");
    } else {
      await expect(login(gateway.port, admin)).rejects.toThrow("403");
      expect(await drain(await channelOf(await login(gateway.port, reader)), "invoices")).toEqual([
        "start 0",
        "start 1",
        "start 2",
      ]);
    }
    await gateway.stop();
    const files = readdirSync(dataDir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    expect(files.filter(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes("change-me"))).toEqual(
      [],
    );
    expect(JSON.stringify(gateway.lines)).not.toMatch(/change-me|amqp-ticket/);
  }
});

it("stored users keep logins on, and the NATS port closed, until they are gone", async () => {
  const dataDir = temporaryFolder("amqp-users");
  await (await bootGateway({ dataDir, args: WITH_EXAMPLE })).stop();
  const anybody = { user: "any", password: "any" };
  expect(await refusalToBoot({ dataDir })).toContain("the user admin came from AMQP_USER");
  await (await bootGateway({ dataDir, args: ["--auth", "users"] })).stop();
  for (const args of [["--management-port", "0"], []]) {
    const gateway = await bootGateway({ dataDir, args });
    await expect(login(gateway.port, anybody)).rejects.toThrow("403");
    await expect(connect({ servers: gateway.natsUrl })).rejects.toThrow("Authorization Violation");
    await expect(login(gateway.port, admin)).rejects.toThrow("403");
    await expect((await channelOf(await login(gateway.port, reader))).deleteQueue("invoices")).rejects.toThrow("403");
    if (args.length > 0) expect(await new Http(managementUrl(gateway)).get("auth")).toEqual({ mode: "users" });
    expect(gateway.lines.map(({ msg }) => msg)).toContainEqual(expect.stringContaining("AMQP_AUTH=none"));
    await gateway.stop();
  }
  const last = await bootGateway({ dataDir, args: ["--auth", "users"] });
  expect(await runCommand(["user", "delete", "reader", "--data-dir", dataDir])).toMatchObject({ code: 0 });
  await last.stop();
  const { port, natsUrl, stop } = await bootGateway({ dataDir });
  await login(port, anybody);
  await (await connect({ servers: natsUrl })).close();
  await stop();
});

it("the documented settings file confines its user to one virtual host", async () => {
  const file = join(temporaryFolder("amqp-users"), "gateway.toml");
  writeFileSync(file, blocks.find(({ code }) => code.includes("[[users]]"))?.code ?? "");
  const { port, lines, stop } = await bootGateway({ args: ["--config", file] });
  const checkout = { user: "checkout", password: "change-me" };
  await expect(
    (await channelOf(await login(port, { ...checkout, vhost: "shop" }))).assertQueue("invoices"),
  ).rejects.toThrow("403");
  await expect(login(port, checkout)).rejects.toThrow("ConnectionClose");
  await stop();
  expect(lines.filter(({ err }) => String(JSON.stringify(err)).includes("not logged in"))).toEqual([]);
});

it("the NATS port admits only the gateway's key, and users are served after nats-server restarts", async () => {
  const { port, natsUrl: servers, dataDir, lines, stop } = await bootGateway({ args: WITH_EXAMPLE });
  const channel = await channelOf(await login(port, reader));
  const received: string[] = [];
  await channel.consume("invoices", (message) => received.push(String(message?.content)), { noAck: true });
  process.kill(Number(lines.find(({ msg }) => msg.startsWith("embedded nats-server runs"))?.pid), "SIGTERM");
  await expect.poll(() => lines.some(({ msg }) => msg === "JetStream is available again")).toBe(true);
  for (const credentials of [{}, { user: admin.user, pass: admin.password }])
    await expect(connect({ servers, ...credentials })).rejects.toThrow("Authorization Violation");
  const native = await connect({
    servers,
    authenticator: nkeyAuthenticator(readFileSync(join(dataDir, "gateway.nk"))),
  });
  native.publish("amqp.orders.eu.paid", "native");
  await native.drain();
  await expect.poll(() => received).toEqual(["native"]);
  await expect(channel.deleteQueue("invoices")).rejects.toThrow("403");
  await stop();
});

it("a start that fails at its port leaves the users alone, and one that replaces them logs it", async () => {
  const { url: NATS_URL } = await startNats();
  const first = await bootGateway({ env: { NATS_URL, AMQP_USER: "admin:secret" } });
  const env = { NATS_URL, AMQP_USER: "typo:x" };
  expect(await refusalToBoot({ env, args: ["--port", `${first.port}`] })).toContain("is taken");
  await (await login(first.port, { user: "admin", password: "secret" })).close();

  const second = await bootGateway({ env });
  expect(second.lines.filter(({ msg }) => msg === "audit")).toMatchObject([
    { audit: "user set", object: "typo" },
    { audit: "user delete", object: "admin" },
  ]);
  await Promise.all([first.stop(), second.stop()]);
});
