// Each way to start the image, against where a client comes from and what it may do. The gateway runs behind the
// image's entry point, with the Dockerfile's AMQP_HOST. e2e/deployment/image.long.test.ts has the real
// container.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { etcRabbitMq } from "../harness/containers/etc-rabbitmq.ts";
import { failToStart, type Gateway, type GatewayOptions, startGateway } from "../harness/gateways/gateway.ts";
import { endTest, temporaryFolder } from "../harness/owned.ts";
import { entityFile, tokenFor } from "../harness/servicebus/entity-file.ts";
import * as probe from "./door-probes.ts";
import { type RemoteHost, startRemoteHost, whyNoRemoteHost } from "./remote-host.ts";

type Env = Readonly<Record<string, string>>;

interface Start {
  readonly env?: Env;
  readonly args?: readonly string[];
  /** By name: Config.json, or a file of /etc/rabbitmq. */
  readonly mounts?: Env;
  readonly dataDir?: string;
}

const ENTRY_POINT = join(import.meta.dirname, "../../deploy/docker/entrypoint.sh");
const CONFIG = readFileSync(entityFile([{ Name: "orders" }]), "utf8");
const MOUNTED = { "Config.json": CONFIG };
const EMULATOR = { ACCEPT_EULA: "Y", SQL_SERVER: "sql" };
const RABBITMQ = { RABBITMQ_DEFAULT_USER: "app", RABBITMQ_DEFAULT_PASS: "secret" };
const ANONYMOUS = { AMQP_ALLOW_ANONYMOUS: "1" };
const OWN_USER = { AMQP_USER: "app:secret" };
const PAGE = { AMQP_MANAGEMENT_PORT: "0" };
/** A free port instead of the default one. */
const FREE_PAGE = ["--management-port", "0"];
const DEV = ["dev", ...FREE_PAGE];
const DEV_WITH_TLS = [...DEV, "--tls-port", "0"];

/** The logins that work; `key` is the emulator's key, `any-key` another one, and `page` the management port. */
const ANY_LOGIN = "guest app anybody";
const STARTS: readonly (readonly [name: string, start: Start, outside: string, inside: string])[] = [
  ["its own user", { env: { ...OWN_USER, ...PAGE } }, "app page", "app page"],
  ["its own user as a flag", { env: PAGE, args: ["--user", "app:secret"] }, "app page", "app page"],
  ["its own user and the emulator's variables", { env: { ...OWN_USER, ...EMULATOR }, mounts: MOUNTED }, "app", "app"],
  [
    "anonymous access and Service Bus",
    { env: { ...ANONYMOUS, AMQP_SERVICEBUS: "1" } },
    `${ANY_LOGIN} key`,
    `${ANY_LOGIN} key`,
  ],
  [
    "anonymous access, a mounted Config.json and RabbitMQ's variables",
    { env: { ...ANONYMOUS, ...RABBITMQ }, mounts: MOUNTED, args: FREE_PAGE },
    "app page",
    "app page",
  ],
  [
    "the emulator's variables",
    { env: { ...EMULATOR, ...PAGE }, mounts: MOUNTED },
    "key any-key",
    `${ANY_LOGIN} key any-key page`,
  ],
  ["a mounted Config.json", { env: PAGE, mounts: MOUNTED }, `${ANY_LOGIN} key page`, `${ANY_LOGIN} key page`],
  ["the text of Config.json", { env: { AMQP_SERVICEBUS_CONFIG: CONFIG } }, `${ANY_LOGIN} key`, `${ANY_LOGIN} key`],
  [
    "that text and RabbitMQ's variables",
    { env: { AMQP_SERVICEBUS_CONFIG: CONFIG, ...RABBITMQ }, args: FREE_PAGE },
    "app page",
    "app page",
  ],
  ["RabbitMQ's file", { mounts: { "rabbitmq.conf": "heartbeat = 30" }, args: FREE_PAGE }, "guest page", "guest page"],
  ["dev", { args: DEV_WITH_TLS }, `${ANY_LOGIN} key page`, `${ANY_LOGIN} key page`],
  ["dev and its own user", { env: OWN_USER, args: DEV_WITH_TLS }, "app page", "app page"],
  [
    "dev and a user in RabbitMQ's file",
    { mounts: { "rabbitmq.conf": "default_user = app\ndefault_pass = secret" }, args: DEV },
    "app page",
    "app page",
  ],
];

const REFUSED: readonly (readonly [name: string, start: Start, remedy: string])[] = [
  ["nothing", {}, "for tests run the command dev"],
  ["Service Bus alone", { env: { AMQP_SERVICEBUS: "1" } }, "set AMQP_SERVICEBUS_EMULATOR=1"],
  ["a client's RabbitMQ variables", { env: { RABBITMQ_URL: "amqp://rabbit" } }, "for tests run the command dev"],
  [
    "RabbitMQ's login without its profile",
    { env: { ...RABBITMQ, AMQP_PROFILE: "hip" }, args: DEV },
    "set AMQP_PROFILE=rabbitmq",
  ],
  ["dev without anonymous access", { env: { AMQP_ALLOW_ANONYMOUS: "0" }, args: DEV }, "set AMQP_USER"],
];

function optionsOf({ env, args = [], mounts = {}, dataDir }: Start): GatewayOptions {
  const root = temporaryFolder("image");
  etcRabbitMq(join(root, "rabbitmq"));
  for (const [name, text] of Object.entries(mounts)) {
    const folder = join(root, name === "Config.json" ? "emulator" : "rabbitmq");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const paths = { EMULATOR_CONFIG: join(root, "emulator/Config.json"), ETC_RABBITMQ: join(root, "rabbitmq") };
  const quick = { AMQP_LOGIN_DELAY: "0", AMQP_SYNC: "interval", AMQP_SERVICEBUS_ADMIN_PORT: "none" };
  return {
    program: ["sh", ENTRY_POINT, ...args],
    env: { AMQP_HOST: "0.0.0.0", ...paths, ...quick, ...env },
    ...(dataDir && { dataDir }),
  };
}

async function doorsOf({ port, lines }: Gateway, remote?: RemoteHost): Promise<string> {
  const reach = async (own: number): Promise<probe.Endpoint> => ({
    host: remote?.address ?? "127.0.0.1",
    port: (await remote?.relay(own)) ?? own,
  });
  const to = await reach(port);
  const doors: string[] = [];
  for (const [user, password] of Object.entries({ guest: "guest", app: "secret", anybody: "anything" })) {
    const isAdmitted = await probe.amqp091(to, { user, password });
    expect(await probe.amqp10(to, { user, password }), `${user} over AMQP 1.0`).toBe(isAdmitted);
    if (isAdmitted) doors.push(user);
  }
  // Without Service Bus, the port speaks no HTTP.
  const answers = async (at: probe.Endpoint, route: string, token?: string): Promise<boolean> =>
    (await probe.http(at, route, token).catch(() => undefined))?.status === 200;
  for (const [door, key] of Object.entries({ key: "SAS_KEY_VALUE", "any-key": "dummy" }))
    if (await answers(to, "GET /$namespaceinfo", tokenFor(port, key).token)) doors.push(door);
  const page = lines.find((line) => line.managementPort)?.managementPort;
  if (typeof page === "number" && (await answers(await reach(page), "GET /"))) doors.push("page");
  await endTest();
  return doors.join(" ");
}

describe.skipIf(whyNoRemoteHost())("a start with", () => {
  let remote: RemoteHost;
  beforeAll(async () => {
    remote = await startRemoteHost();
  });

  it.each(STARTS)("%s opens exactly its doors", async (_, start, outside, inside) => {
    const gateway = await startGateway(optionsOf(start));
    expect({ outside: await doorsOf(gateway, remote), inside: await doorsOf(gateway) }).toEqual({ outside, inside });
    await gateway.stop();
  });

  it.each(["1", "2"])(
    "dev on stored users requires their logins and prints no other, with %s workers",
    async (workers) => {
      const dataDir = temporaryFolder("users");
      await (await startGateway({ env: OWN_USER, dataDir })).stop();
      const gateway = await startGateway(optionsOf({ env: { AMQP_WORKERS: workers }, args: DEV_WITH_TLS, dataDir }));
      const log = (): string => gateway.lines.map(({ msg }) => msg).join("\n");
      await expect.poll(log).toMatch(/^ {2}Login /m);
      expect(log()).toMatch(/^ {2}Login +required/m);
      expect(log()).not.toMatch(/guest:guest|SAS_KEY_VALUE/);
      expect(await doorsOf(gateway, remote)).toBe("app page");
      await gateway.stop();
    },
  );

  it("anonymous access outside the image names the setting to a client whose key is refused", async () => {
    const { port, stop } = await startGateway({ env: { ...ANONYMOUS, AMQP_HOST: "0.0.0.0", AMQP_SERVICEBUS: "1" } });
    const refusal = async (to: probe.Endpoint, key: string): Promise<string> =>
      (await probe.http(to, "GET /$namespaceinfo", tokenFor(port, key).token)).text;
    const outside = { host: remote.address, port: await remote.relay(port) };
    expect(await refusal(outside, "SAS_KEY_VALUE")).toContain("set AMQP_SERVICEBUS_EMULATOR_KEY=remote");
    expect(await refusal({ host: "127.0.0.1", port }, "dummy")).toContain("key is SAS_KEY_VALUE");
    await stop();
  });

  it.each(REFUSED)("%s is refused with its remedy", async (_, start, remedy) => {
    const { lines } = await failToStart(optionsOf(start));
    expect(lines.map(({ msg }) => msg).join()).toContain(remedy);
  });
});
