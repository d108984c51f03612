// Every door of the gateway: each authentication mode, with Service Bus on and off, against each port, protocol and
// HTTP route, from this machine and from another address. A port without a row fails here, and a route in
// packages/admin/test/door-routes.test.ts.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { AUDIENCE, ISSUER, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { etcRabbitMq } from "../harness/containers/etc-rabbitmq.ts";
import { MANAGEMENT_ROUTES, OPS_ROUTES, PAGE_FILES, SERVICE_BUS_ROUTES } from "../harness/door-routes.ts";
import { type Gateway, type GatewayOptions, startGateway } from "../harness/gateways/gateway.ts";
import { Http } from "../harness/gateways/http.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { entityFile, tokenFor } from "../harness/servicebus/entity-file.ts";
import * as probe from "./door-probes.ts";
import { type RemoteHost, startRemoteHost, whyNoRemoteHost } from "./remote-host.ts";

type Origin = "loopback" | "another address";
type Env = Readonly<Record<string, string | undefined>>;

interface Mode {
  readonly name: string;
  /** `login` is absent if any login is accepted, or none. */
  setUp(): Promise<GatewayOptions & { readonly login?: probe.Credentials }> | GatewayOptions;
  readonly logins: "any" | "required" | "none";
  /** From where the emulator's key is accepted; absent if Service Bus is off. */
  readonly emulatorKey?: readonly Origin[];
  readonly hasOwnKey?: true;
}

const ADMIN = { user: "admin", password: "secret" };
const GUEST = { user: "guest", password: "guest" };
/** May use the management API and the virtual host, but no queue or exchange. */
const POWERLESS = { user: "powerless", password: "secret" };
const [EMULATOR_KEY, OWN_KEY] = ["SAS_KEY_VALUE", "b3duIGtleQ=="];
const EVERYWHERE = ["loopback", "another address"] as const;
const withoutRemoteHost = whyNoRemoteHost();

function file(content: object): string {
  const path = join(temporaryFolder("doors"), "file.json");
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const entities = (): string => entityFile([{ Name: "orders" }]);
const serviceBus = (): Env => ({ AMQP_SERVICEBUS_CONFIG: entities() });
const keys = (): Env => ({
  AMQP_SERVICEBUS_KEYS: file({ RootManageSharedAccessKey: { key: OWN_KEY, rights: ["Manage"] } }),
});
const ANONYMOUS = { AMQP_ALLOW_ANONYMOUS: "1" };
const USERS = {
  AMQP_USER: "admin:secret",
  AMQP_USERS: JSON.stringify([
    { name: "powerless", password: "secret", tags: ["management"], permissions: { "/": {} } },
  ]),
};
const NO_MANAGEMENT = { AMQP_MANAGEMENT_PORT: "none", AMQP_MANAGEMENT_TLS_PORT: undefined };

/** The image's entry point, with a Config.json where the emulator has it. */
const image = (env: Env): GatewayOptions => ({
  program: ["sh", join(import.meta.dirname, "../../deploy/docker/entrypoint.sh")],
  env: { EMULATOR_CONFIG: entities(), ETC_RABBITMQ: etcRabbitMq(), ...env },
});

async function externalUsers(env: Env): Promise<GatewayOptions> {
  const { url } = await startNats({ conf: "authorization { token: nats-secret }" });
  return { env: { ...USERS, AMQP_PROFILE: "rabbitmq", NATS_URL: url, NATS_TOKEN: "nats-secret", ...env } };
}

const MODES: readonly Mode[] = [
  { name: "none", logins: "any", setUp: () => ({ env: ANONYMOUS }) },
  {
    name: "none, Service Bus",
    logins: "any",
    emulatorKey: ["loopback"],
    setUp: () => ({ env: { ...ANONYMOUS, ...serviceBus() } }),
  },
  {
    name: "none, own keys",
    logins: "any",
    emulatorKey: [],
    hasOwnKey: true,
    setUp: () => ({ env: { ...ANONYMOUS, ...serviceBus(), ...keys() } }),
  },
  { name: "none, the image", logins: "any", emulatorKey: EVERYWHERE, setUp: () => image({}) },
  { name: "users", logins: "required", setUp: () => ({ env: USERS }) },
  {
    name: "users, Service Bus",
    logins: "required",
    emulatorKey: [],
    setUp: () => ({ env: { ...USERS, ...serviceBus() } }),
  },
  {
    name: "users, the emulator's key asked for",
    logins: "required",
    emulatorKey: EVERYWHERE,
    setUp: () => ({ env: { ...USERS, ...serviceBus(), AMQP_SERVICEBUS_EMULATOR_KEY: "always" } }),
  },
  {
    name: "users, the image",
    logins: "required",
    emulatorKey: [],
    setUp: () => image({ AMQP_PROFILE: "rabbitmq", RABBITMQ_DEFAULT_USER: "admin", RABBITMQ_DEFAULT_PASS: "secret" }),
  },
  {
    name: "users that an earlier start has stored, the image",
    logins: "required",
    emulatorKey: [],
    setUp: async () => {
      const dataDir = temporaryFolder("doors");
      const permissions = [{ user: "admin", vhost: "/", configure: ".*", write: ".*", read: ".*" }];
      const users = [{ name: "admin", password: "secret", tags: ["administrator"] }];
      await (
        await startGateway({ dataDir, env: { AMQP_AUTH: "users", AMQP_DEFINITIONS: file({ users, permissions }) } })
      ).stop();
      return { ...image({}), dataDir };
    },
  },
  { name: "users on an external NATS", logins: "required", setUp: () => externalUsers({}) },
  {
    name: "users on an external NATS, own keys",
    logins: "required",
    emulatorKey: [],
    hasOwnKey: true,
    setUp: () => externalUsers({ ...serviceBus(), ...keys() }),
  },
  {
    name: "keys",
    logins: "none",
    emulatorKey: [],
    hasOwnKey: true,
    setUp: () => ({ env: { ...serviceBus(), ...keys(), ...NO_MANAGEMENT } }),
  },
  {
    name: "keys, the image",
    logins: "none",
    emulatorKey: [],
    hasOwnKey: true,
    setUp: () => image({ ...keys(), ...NO_MANAGEMENT }),
  },
  // These two refuse to start with Service Bus, and `keys` without it.
  {
    name: "jwt",
    logins: "required",
    setUp: async () => {
      const key = await signing("one");
      const env = {
        AMQP_AUTH: "jwt",
        AMQP_JWT_JWKS: file({ keys: [key.jwk] }),
        AMQP_JWT_ISSUER: ISSUER,
        AMQP_JWT_AUDIENCE: AUDIENCE,
      };
      const { url } = await startNats({ conf: "authorization { token: nats-secret }" });
      const login = { user: "ada", password: await token(key, { org: "acme" }) };
      return { env: { ...env, NATS_URL: url, NATS_TOKEN: "nats-secret" }, login };
    },
  },
  { name: "nats", logins: "required", setUp: async () => ({ env: (await DocumentedNats.start()).env, login: app }) },
];

const basic = ({ user, password }: probe.Credentials): string => `Basic ${btoa(`${user}:${password}`)}`;

/** Fills a route with names that exist, so that a missing right is the only reason to refuse it. */
function toRequest(route: string): string {
  const inVhost = /^(\w+ (?!users|servicebus|connections|channels|nodes|health\/)[\w-]+)\/\*/;
  return route.replace(inVhost, "$1/%2F").replaceAll("*", "x").replace(" ", " /api/");
}

describe.skipIf(missingOpenssl() !== undefined).each(MODES)("$name", ({ setUp, logins, emulatorKey, hasOwnKey }) => {
  let gateway: Gateway;
  let options: Awaited<ReturnType<Mode["setUp"]>> & { readonly login?: probe.Credentials };
  let secureContext: SecureContext;
  let ports: Readonly<Record<"amqp" | "amqps" | "serviceBus" | "http" | "https" | "ops", number | undefined>>;

  beforeAll(async () => {
    const authority = new Authority();
    const { cert, key } = authority.issue("gateway");
    secureContext = createSecureContext({ ca: readFileSync(authority.ca) });
    options = await setUp();
    const env = {
      ...{ AMQP_HOST: "0.0.0.0", AMQP_OPS_HOST: "0.0.0.0", AMQP_MANAGEMENT_HOST: "0.0.0.0", AMQP_WEBSOCKET: "1" },
      ...{ AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0", AMQP_LOGIN_DELAY: "0" },
      AMQP_MANAGEMENT_PORT: "0",
      AMQP_MANAGEMENT_TLS_PORT: "0",
      ...(emulatorKey && { AMQP_SERVICEBUS_ADMIN_PORT: "0" }),
      ...options.env,
    };
    gateway = await startGateway({ ...options, env, args: ["--ops-port", "0"] });
    const logged = (field: string, text = ""): number | undefined =>
      gateway.lines.find((line) => field in line && line.msg.includes(text))?.[field] as number | undefined;
    ports = {
      amqp: gateway.port,
      amqps: gateway.tlsPort,
      serviceBus: logged("port", "Service Bus on port"),
      http: logged("managementPort"),
      https: logged("managementTlsPort"),
      ops: logged("opsPort"),
    };
  });
  afterAll(releaseAll);

  it.skipIf(withoutRemoteHost !== undefined)("has a row for each port", () => {
    const sockets = execFileSync("ss", ["-Hltunp"], { encoding: "utf8" }).split("\n");
    const open = sockets
      .filter((line) => line.includes(`pid=${gateway.pid},`))
      .map((line) => /:(\d+) /.exec(line)?.[1]);
    // The gateway relays the port of its embedded NATS server.
    const nats = options.env?.NATS_URL === undefined ? [Number(new URL(gateway.natsUrl).port)] : [];
    expect(open.map(Number).sort()).toEqual([...Object.values(ports).filter(Boolean), ...nats].sort());
  });

  describe.each(EVERYWHERE.filter((origin) => origin === "loopback" || !withoutRemoteHost))("from %s", (origin) => {
    let remote: RemoteHost | undefined;
    beforeAll(async () => {
      if (origin !== "loopback") remote = await startRemoteHost();
    });
    const reach = async (port = 0, isSecure = false): Promise<probe.Endpoint> => ({
      host: remote?.address ?? "127.0.0.1",
      port: (await remote?.relay(port)) ?? port,
      ...(isSecure && { secureContext }),
    });
    /** The Service Bus port serves everything that the others do. */
    const amqpPorts = async (): Promise<readonly (readonly [string, probe.Endpoint])[]> => [
      ["amqp", await reach(ports.amqp)],
      ["amqps", await reach(ports.amqps, true)],
      ...(emulatorKey ? [["serviceBus", await reach(ports.serviceBus)] as const] : []),
    ];
    const acceptsEmulator = emulatorKey?.includes(origin) === true;

    it("AMQP admits only the mode's logins", async () => {
      for (const [name, to] of await amqpPorts()) {
        const doors = [
          probe.amqp091,
          probe.amqp10,
          ...(to.secureContext ? [] : [probe.webSocket091, probe.webSocket10]),
        ];
        for (const door of doors) {
          const { login = ADMIN } = options;
          expect.soft(await door(to, login), `${name} ${door.name} login`).toBe(logins !== "none");
          for (const wrong of [GUEST, { ...login, password: "wrong" }])
            expect.soft(await door(to, wrong), `${name} ${door.name} ${wrong.password}`).toBe(logins === "any");
        }
        for (const anonymous of [{ user: "anonymous" }, {}])
          expect.soft(await probe.amqp10(to, anonymous), `${name} ${JSON.stringify(anonymous)}`).toBe(logins === "any");
      }
      if (remote) expect(gateway.lines.some(({ peer }) => String(peer).startsWith(`${remote?.address}:`))).toBe(true);
    });

    it("Service Bus admits only the mode's keys", async () => {
      const admitted = [
        [undefined, false],
        [EMULATOR_KEY, acceptsEmulator],
        [OWN_KEY, hasOwnKey === true],
      ] as const;
      for (const [name, to] of await amqpPorts()) {
        expect.soft((await probe.http(to, "GET /health")).status, name).toBe(emulatorKey ? 200 : 404);
        for (const [key, isAdmitted] of admitted) {
          const signed = key && tokenFor(to.port, key).token;
          // An earlier round may have deleted the queue.
          if (emulatorKey && (acceptsEmulator || hasOwnKey)) await createOrders();
          expect.soft(await probe.serviceBus(to, key), `${name} AMQP with ${key}`).toBe(isAdmitted);
          for (const [kind, routes] of Object.entries(SERVICE_BUS_ROUTES))
            for (const route of routes) {
              // The ports share their handler, so one of them gets every route with every key.
              if (key !== undefined && (name !== "amqp" || !emulatorKey) && route !== "GET /orders") continue;
              const isReset =
                key === undefined && acceptsEmulator && ["messages", "everything", "reset"].includes(kind);
              const { status } = await probe.http(to, route, signed);
              const label = `${name} ${route} with ${key}: ${status}`;
              if (emulatorKey === undefined) expect.soft(status, label).toBe(404);
              else expect.soft(status !== 401, label).toBe(isAdmitted || isReset);
            }
        }
      }
    });

    async function createOrders(): Promise<void> {
      const [url, headers] = hasOwnKey
        ? [`${ports.amqp}/orders`, { authorization: tokenFor(gateway.port, OWN_KEY).token }]
        : [`${ports.http}/api/servicebus/orders`, { authorization: basic(ADMIN) }];
      const atom = '<entry><content type="application/xml"><QueueDescription/></content></entry>';
      const response = await fetch(`http://127.0.0.1:${url}`, {
        method: "PUT",
        headers,
        body: hasOwnKey ? atom : "{}",
      });
      expect([201, 204, 409], await response.text()).toContain(response.status);
    }

    it.skipIf(logins === "none")("the management ports serve only the page and the mode without a login", async () => {
      const [http, https] = [await reach(ports.http), await reach(ports.https, true)];
      const hasPowerless = options.env?.AMQP_USERS !== undefined;
      const admin = new Http(`http://127.0.0.1:${ports.http}`, "admin:secret");
      for (const kind of hasPowerless ? ["queues", "exchanges"] : []) await admin.ask("PUT", `${kind}/%2F/x`, {});
      for (const to of [http, https]) {
        for (const path of [...PAGE_FILES, "/api/auth"])
          expect.soft((await probe.http(to, `GET ${path}`)).status, path).toBe(200);
        for (const [needs, routes] of Object.entries(MANAGEMENT_ROUTES))
          for (const route of routes) {
            const request = toRequest(route);
            const status = async (as?: probe.Credentials): Promise<number> =>
              (await probe.http(to, request, as && basic(as))).status;
            expect.soft(await status(), `${request} without a login`).toBe(401);
            if (to === https) continue;
            if (logins !== "any") expect.soft(await status(GUEST), `${request} as guest`).toBe(401);
            // No such binding or connection exists, and Service Bus may be off.
            const refusals = /DELETE (bindings|connections)|GET servicebus/.test(route) ? [401, 403, 404] : [401, 403];
            if (hasPowerless && needs !== "the tag management")
              expect.soft(refusals, `${request} without ${needs}`).toContain(await status(POWERLESS));
            if (route.startsWith("GET ")) expect.soft(await status(options.login ?? ADMIN), request).not.toBe(401);
          }
        expect((await probe.http(to, "GET /api/whoami", basic(options.login ?? ADMIN))).status).toBe(200);
      }
      // The management API must not bypass the keys.
      if (emulatorKey && logins === "any")
        expect((await probe.http(http, "GET /api/servicebus", basic(GUEST))).status).toBe(acceptsEmulator ? 200 : 403);
    });

    it("the ops port only reports", async () => {
      const to = await reach(ports.ops);
      expect((await probe.http(to, "GET /api/queues")).text.match(/\/[\w/-]+/g)).toEqual(OPS_ROUTES);
      for (const path of OPS_ROUTES) {
        expect.soft((await probe.http(to, `GET ${path}`)).status, path).toBe(200);
        expect.soft((await probe.http(to, `DELETE ${path}`)).status, path).toBe(405);
      }
    });

    it("the embedded NATS port is for this machine, and closed by logins and keys", async () => {
      const isOpen = origin === "loopback" && logins !== "required" && !hasOwnKey;
      expect(await probe.nats(await reach(Number(new URL(gateway.natsUrl).port)))).toBe(isOpen);
    });
  });
});
