// Users that may log in only from this machine. A proxy of the test's own names the client's address.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import rhea from "rhea";
import { afterAll, describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import { startProxy } from "../../harness/faults/proxy.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { amqp10 } from "../door-probes.ts";

afterAll(releaseAll);

const OTHER = "192.0.2.7";
const ANONYMOUS = { mechanism: "ANONYMOUS", response: () => Buffer.alloc(0) };

/** A gateway whose users come from an export of RabbitMQ. */
function start(env: Record<string, string>): Promise<BootedGateway> {
  const file = join(temporaryFolder("loopback"), "definitions.json");
  const names = ["guest", "ada"];
  const users = names.map((name) => ({ name, password: name, tags: ["administrator"] }));
  const permissions = names.map((user) => ({ user, vhost: "/", configure: ".*", write: ".*", read: ".*" }));
  writeFileSync(file, JSON.stringify({ users, permissions, queues: [{ name: "jobs", vhost: "/", durable: true }] }));
  const args = ["--profile=rabbitmq", "--auth=users", "--management-port=0", "--trusted-proxies=127.0.0.1"];
  return bootGateway({ args: [...args, "--definitions", file], env: { AMQP_LOGIN_DELAY: "0", ...env } });
}

async function opens091(port: number, user?: string): Promise<boolean> {
  const credentials = user === undefined ? { credentials: ANONYMOUS } : {};
  const connection = await connect(`amqp://${user}:${user}@127.0.0.1:${port}`, credentials).catch(() => undefined);
  await connection?.close();
  return connection !== undefined;
}

/** Whether the client may send to a queue: a gateway with Service Bus opens a connection for everybody. */
async function opens10(port: number, user?: string): Promise<boolean> {
  const login = user === undefined ? { username: "anonymous" } : { username: user, password: user };
  const connection = rhea.create_container().connect({ host: "127.0.0.1", port, reconnect: false, ...login });
  connection.on("disconnected", () => undefined);
  const sender = connection.open_sender("/queues/jobs");
  const events = [once(sender, "sendable"), once(sender, "sender_error"), once(connection, "connection_error")];
  const isOpen = await Promise.race(events.map((event, at) => event.then(() => at === 0)));
  connection.close();
  return isOpen;
}

/** The ways by which a client at that address gets in. */
async function doors(gateway: BootedGateway, address: string, user: string): Promise<readonly string[]> {
  const proxy = await startProxy("127.0.0.1", gateway.port, `PROXY TCP4 ${address} 127.0.0.1 50194 5672\r\n`);
  const http = new Http(managementUrl(gateway), `${user}:${user}`);
  const asks = async (headers: Record<string, string>): Promise<boolean> =>
    (await http.ask("GET", "whoami", undefined, headers)).status === 200;
  const open = {
    "0-9-1": await opens091(proxy.port, user),
    "1.0": await opens10(proxy.port, user),
    HTTP: (await asks({ "x-forwarded-for": `127.0.0.1, ${address}` })) || (await asks({ forwarded: `for=${address}` })),
    "0-9-1 ANONYMOUS": user === "guest" && (await opens091(proxy.port)),
    "1.0 ANONYMOUS": user === "guest" && (await opens10(proxy.port)),
  };
  await proxy.close();
  return Object.entries(open).flatMap(([door, isOpen]) => (isOpen ? door : []));
}

const WITH_PASSWORD = ["0-9-1", "1.0", "HTTP"];
const ALL = [...WITH_PASSWORD, "0-9-1 ANONYMOUS", "1.0 ANONYMOUS"];

describe("loopback users", () => {
  it.each([{}, { AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_ADMIN_PORT: "none" }])(
    "an imported guest logs in only from this machine, with %j",
    async (env) => {
      const gateway = await start(env);
      // First, so that a session of the HTTP API exists.
      expect(await doors(gateway, "127.0.0.1", "guest")).toEqual(ALL);
      expect(await doors(gateway, OTHER, "guest")).toEqual([]);
      const guest = new Http(managementUrl(gateway), "guest:guest");
      const statusFor = async (address: string) =>
        (await guest.ask("GET", "whoami", undefined, { forwarded: `for="${address}:80"` })).status;
      expect([await statusFor("127.0.0.1"), await statusFor("[::1]"), await statusFor(OTHER)]).toEqual([200, 200, 401]);
      expect(await doors(gateway, OTHER, "ada")).toEqual(WITH_PASSWORD);
      expect(JSON.stringify(gateway.lines)).toContain("the user guest may log in only from loopback");
      expect(await new Http(managementUrl(gateway)).get("status")).not.toMatchObject({
        troubles: expect.arrayContaining([expect.objectContaining({ kind: "default-password" })]),
      });
      await gateway.stop();
    },
  );

  it("the setting replaces the list, and an exposed default password is a trouble", async () => {
    const gateway = await start({ AMQP_LOOPBACK_USERS: "ada", AMQP_USER: "guest:guest" });
    expect(await doors(gateway, OTHER, "guest")).toEqual(ALL);
    expect(await doors(gateway, OTHER, "ada")).toEqual([]);
    await expect
      .poll(async () => (await new Http(managementUrl(gateway)).get("status")).troubles)
      .toContainEqual(expect.objectContaining({ kind: "default-password", labels: { user: "guest" } }));
    await gateway.stop();
  });
});

describe("a client that a reverse proxy on this machine names", () => {
  const NAMED: readonly (readonly [headers: Record<string, string>, isLocal: boolean])[] = [
    [{}, true],
    [{ "x-forwarded-for": OTHER }, false],
    [{ "x-forwarded-for": "::1, 127.0.0.1:80" }, true],
    [{ "x-forwarded-for": `${OTHER}, 127.0.0.1` }, false],
    [{ "x-forwarded-for": "127.example" }, false],
    [{ "x-real-ip": OTHER }, false],
    [{ forwarded: 'proto=https;For="[2001:db8::7]:80"' }, false],
    [{ forwarded: "for=unknown" }, false],
  ];
  const check = async (isAdmitted: (headers: Record<string, string>) => Promise<boolean>): Promise<void> => {
    for (const [headers, isLocal] of NAMED) expect([headers, await isAdmitted(headers)]).toEqual([headers, isLocal]);
  };
  const overWebSocket = (port: number, login: object) => (headers: Record<string, string>) => {
    const dial = rhea.create_container().websocket_connect(WebSocket);
    const connection_details = dial(`ws://127.0.0.1:${port}/`, ["amqp"], { headers });
    return amqp10({ host: "127.0.0.1", port }, login, { connection_details });
  };

  it("is no loopback user over a WebSocket", async () => {
    const { port, stop } = await bootGateway({
      args: ["--profile=rabbitmq", "--user=guest:guest", "--websocket", "--login-delay=0"],
    });
    await check(overWebSocket(port, { user: "guest", password: "guest" }));
    await check(overWebSocket(port, { user: "anonymous" }));
    await stop();
  });

  it("cannot reset Service Bus, even on a connection that a local client has used", async () => {
    const { port, stop } = await bootGateway({ env: { AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_ADMIN_PORT: "none" } });
    await check(async (headers) => {
      const response = await fetch(`http://127.0.0.1:${port}/$reset`, { method: "POST", headers });
      await response.text();
      return response.ok;
    });
    await stop();
  });

  it("gets only Service Bus from an emulator", async () => {
    const env = { AMQP_SERVICEBUS_EMULATOR: "1", AMQP_SERVICEBUS_ADMIN_PORT: "none", AMQP_LOGIN_DELAY: "0" };
    const gateway = await bootGateway({ env, args: ["--management-port=0"] });
    const http = new Http(managementUrl(gateway));
    await check(async (headers) => (await http.ask("GET", "whoami", undefined, headers)).status === 200);
    await check(overWebSocket(gateway.port, { user: "any", password: "any" }));
    await gateway.stop();
  });
});
