import { resolve } from "node:path";
import { fake } from "@amqp/harness/fake.ts";
import { describe, expect, it } from "vitest";
import { healthOptions } from "../../src/boot/health.ts";
import { parseConfig } from "../../src/config/parse.ts";
import { SETTINGS } from "../../src/config/settings/settings.ts";
import { config, type Env, error, machine } from "./parsed.ts";

describe("defaults", () => {
  it("leave the periods of the health warnings to the gateway, unless the operator sets one", () => {
    const periodOf = (...args: string[]): unknown =>
      healthOptions({ ...config(args), nats: fake({ storeDir: undefined }) }).queueTroubleAfterMs;
    expect([periodOf(), periodOf("--queue-trouble-after", "60")]).toEqual([undefined, 60_000]);
  });

  it("serve localhost:5672 over an embedded server on 4222", () => {
    expect(config([])).toEqual({
      host: "localhost",
      port: 5672,
      trustedProxies: [],
      ops: { host: "127.0.0.1", port: 15_692, isNamed: false },
      management: undefined,
      tls: undefined,
      nats: { kind: "embedded", port: 4222, dataDir: "/home/ada/.local/share/amqp-gateway" },
      auth: { kind: "none" },
      serviceBus: undefined,
      stream: "AMQP",
      bucket: "amqp",
      sync: "confirm",
      names: "strict",
      plainPublishes: false,
      product: "RabbitMQ",
      queueTroubleAfterMs: 60_000,
      streamReplicas: undefined,
      streamMaxBytes: undefined,
      streamKeep: undefined,
      natsTimeout: 30_000,
      minLeaseMs: 3_000,
      workers: 1,
      limits: {
        connections: 10_000,
        connectionsPerAddress: 10_000,
        connectionsPerUser: 10_000,
        handshakes: 10_000,
        namespaceQueues: 50_000,
        namespaceBindings: 500_000,
        namespaceExchanges: 100_000,
        messageSize: 134_217_728,
        ackTimeout: 0,
        transactionTimeout: 1_800_000,
        stopping: 5_000,
        unsent: 33_554_432,
        waitingOctets: 16_777_216,
        handshakeOctets: 16_384,
        handshakeFrameMax: 16_384,
        loginDelay: 5_000,
        channelMax: 2047,
        serviceBusChannelMax: 4999,
        consumers: 10_000,
        queues: 10_000,
        bindings: 100_000,
        frameMax: 131_072,
        heartbeat: 60,
        handshake: 10_000,
      },
      unconfirmed: 33_554_432,
      logLevel: "info",
      warnings: [],
    });
  });
});

describe("precedence", () => {
  it("a flag wins over the environment, the environment over the default", () => {
    expect(config([], { CLOUD_AMQP_PORT: "5700" }).port).toBe(5700);
    expect(config(["--port", "0"], { CLOUD_AMQP_PORT: "5700" }).port).toBe(0);
    expect(config(["--port=5701"], { CLOUD_AMQP_PORT: "5700" }).port).toBe(5701);
  });

  it("an empty variable is unset", () => {
    expect(config([], { CLOUD_AMQP_PORT: "", NATS_URL: "" })).toEqual(config([]));
  });

  it("the last of a repeated flag counts", () => {
    expect(config(["--port", "1", "--port", "2"]).port).toBe(2);
  });

  it("every setting has a variable and a flag of its own, and --help shows both", () => {
    const help = parseConfig(["--port", "x", "--help"], machine());
    const text = help.kind === "help" ? help.text : "";
    const settings = Object.values(SETTINGS);
    for (const { env, flag } of settings) {
      expect(text).toContain(` ${flag}`);
      expect(text).toContain(`[${env}`);
    }
    expect(new Set(settings.flatMap(({ env, flag }) => [env, flag])).size).toBe(settings.length * 2);
    expect(parseConfig(["--version"], machine())).toEqual({ kind: "version" });
  });
});

const JWT: Env = { AMQP_AUTH: "jwt", AMQP_JWT_JWKS: "keys", AMQP_JWT_ISSUER: "i", AMQP_JWT_AUDIENCE: "a" };

describe("a bad value is an error that names it", () => {
  it.each([
    [["--prot", "1"], {}, "--prot"],
    [["serve"], {}, "serve"],
    [["--port"], {}, "--port needs a value"],
    [["--port", "65536"], {}, '--port cannot be "65536": use a whole number, 0 to 65535'],
    [["--port=-1"], {}, "--port"],
    [["--port="], {}, "--port"],
    [[], { CLOUD_AMQP_PORT: "amqp" }, "CLOUD_AMQP_PORT"],
    [[], { AMQP_NATS_PORT: "1e3" }, "AMQP_NATS_PORT"],
    [[], { AMQP_STREAM: "a.b" }, "AMQP_STREAM"],
    [[], { AMQP_SYNC: "10ms" }, "AMQP_SYNC"],
    [[], { AMQP_SYNC: "confirm", NATS_URL: "nats://127.0.0.1:4222" }, "AMQP_SYNC"],
    [["--bucket", "a*"], {}, "--bucket"],
    [[], { AMQP_STREAM_REPLICAS: "6", NATS_URL: "nats://a" }, "AMQP_STREAM_REPLICAS"],
    [[], { AMQP_STREAM_REPLICAS: "3" }, "set NATS_URL to a cluster"],
    [[], { AMQP_STREAM_MAX_BYTES: "0" }, "AMQP_STREAM_MAX_BYTES"],
    [[], { AMQP_NATS_TIMEOUT: "0" }, "AMQP_NATS_TIMEOUT"],
    [["--trusted-proxies", "10.0.0.1, lb"], {}, '--trusted-proxies names "lb": use addresses'],
    [["--workers", "0"], {}, "--workers"],
    [[], { AMQP_WORKERS: "two" }, "AMQP_WORKERS"],
    [[], { AMQP_MAX_CHANNELS: "65536" }, "AMQP_MAX_CHANNELS"],
    [[], { AMQP_MAX_CONNECTIONS: "0" }, "AMQP_MAX_CONNECTIONS"],
    [["--frame-max", "4095"], {}, "--frame-max"],
    [[], { AMQP_HANDSHAKE_TIMEOUT: "-1" }, "AMQP_HANDSHAKE_TIMEOUT"],
    [[], { LOG_LEVEL: "loud" }, "LOG_LEVEL"],
    [[], { AMQP_ALLOW_ANONYMOUS: "maybe" }, "AMQP_ALLOW_ANONYMOUS"],
    [[], { NATS_URL: "http://bus:4222" }, "NATS_URL"],
    [[], { NATS_URL: "nats://ada:100%@a" }, "%25"],
    [[], { NATS_URL: " , " }, "NATS_URL"],
    [[], { NATS_CREDS: "a.creds" }, "NATS_CREDS applies only to an external NATS server"],
    [[], { NATS_URL: "nats://a", NATS_PASSWORD: "hunter2" }, "NATS_USER"],
    [["--vhosts", "*,a"], {}, "separated by commas, or * alone"],
    [[], { ...JWT, AMQP_VHOSTS: "*" }, "AMQP_VHOSTS applies only to AMQP_AUTH=none"],
    [[], { AMQP_MANAGEMENT_HOST: "::1" }, "AMQP_MANAGEMENT_HOST is for the management API, which is off: set AMQP_M"],
    [[], { AMQP_SERVICEBUS_KEYS: "keys.json" }, "set AMQP_SERVICEBUS_CONFIG too"],
    [
      [],
      { ...JWT, AMQP_SERVICEBUS_CONFIG: "Config.json" },
      "AMQP_SERVICEBUS_CONFIG cannot be combined with AMQP_AUTH=jwt",
    ],
    [[], { NATS_URL: "nats://a", NATS_TOKEN: "hunter2", NATS_CREDS: "f" }, "NATS_CREDS and NATS_TOKEN are two ways"],
  ] as readonly (readonly [string[], Env, string])[])("%j %j", (argv, env, named) => {
    const text = error(argv, env);
    expect(text).toContain(named);
    expect(text).not.toContain("\n");
    expect(text).not.toContain("hunter2");
  });

  it("shows no password of a URL", () => {
    expect(error([], { NATS_URL: "nats://ada:hunter2@" })).not.toContain("hunter2");
  });
});

describe("a variable that is no setting", () => {
  it.each([
    ["AMQP_NAME", "escaped", "did you mean AMQP_NAMES?"],
    ["AMQP_MANAGMENT_PORT", "15672", "did you mean AMQP_MANAGEMENT_PORT?"],
    ["AMQP_CONFG", "gateway.toml", "did you mean AMQP_CONFIG?"],
    ["AMQP_NATS_URL", "nats://a", "did you mean NATS_URL?"],
    ["AMQP_PORT", "5673", "did you mean CLOUD_AMQP_PORT?"],
  ])("%s=%s is warned of", (name, value, remedy) => {
    expect(config([], { [name]: value })).toEqual({
      ...config([]),
      warnings: [`unknown setting ${name} in the environment: ${remedy}`],
    });
  });

  it("is passed over where other programs read it", () => {
    expect(config([], { AMQP_URL: "amqp://a" })).toEqual(config([]));
  });

  it("is passed over where Kubernetes or Docker sets it for a service called amqp", () => {
    const links = {
      AMQP_SERVICE_HOST: "10.0.0.7",
      AMQP_SERVICE_PORT: "5672",
      AMQP_SERVICE_PORT_AMQP: "5672",
      AMQP_PORT: "tcp://10.0.0.7:5672",
      AMQP_PORT_5672_TCP: "tcp://10.0.0.7:5672",
      AMQP_PORT_5672_TCP_PROTO: "tcp",
      AMQP_PORT_5672_TCP_ADDR: "10.0.0.7",
      AMQP_NAME: "/gateway/amqp",
      AMQP_ENV_PATH: "/bin",
      // Of services called amqp-management and amqp-nats: these are settings.
      AMQP_MANAGEMENT_PORT: "tcp://10.0.0.8:15672",
      AMQP_NATS_PORT: "tcp://10.0.0.9:4222",
    };
    expect(config([], links)).toEqual(config([]));
  });
});

describe("what the stream keeps", () => {
  it.each([
    ["90s", { milliseconds: 90_000 }],
    ["1.5h", { milliseconds: 5_400_000 }],
    ["5MB", { octets: 5_000_000 }],
    ["7d", { milliseconds: 604_800_000 }],
    ["20GiB", { octets: 21_474_836_480 }],
  ] as const)("%s", (text, keep) => {
    expect(config([], { AMQP_STREAM_KEEP: text }).streamKeep).toEqual(keep);
  });

  it.each(["7", "0s", "1,5h", "5M", "1w"])("is not %s", (text) => {
    expect(error([], { AMQP_STREAM_KEEP: text })).toMatch(/^AMQP_STREAM_KEEP cannot be .*: use a number with s, m/);
  });
});

describe("limits", () => {
  it("are what is set, times in seconds", () => {
    const { limits, natsTimeout, workers, unconfirmed } = config(["--workers", "3", "--heartbeat=0"], {
      AMQP_MAX_CONNECTIONS: "7",
      AMQP_MAX_CHANNELS: "8",
      AMQP_MAX_CONSUMERS: "9",
      AMQP_MAX_QUEUES: "10",
      AMQP_MAX_BINDINGS: "11",
      AMQP_FRAME_MAX: "4096",
      AMQP_HANDSHAKE_TIMEOUT: "3",
      AMQP_NATS_TIMEOUT: "5",
      AMQP_MAX_CONNECTIONS_PER_ADDRESS: "12",
      AMQP_MAX_CONNECTIONS_PER_USER: "13",
      AMQP_MAX_HANDSHAKES: "14",
      AMQP_MAX_NAMESPACE_QUEUES: "15",
      AMQP_MAX_NAMESPACE_BINDINGS: "16",
      AMQP_MAX_NAMESPACE_EXCHANGES: "61",
      AMQP_MAX_MESSAGE_SIZE: "17",
      AMQP_MAX_UNSENT: "18",
      AMQP_MAX_WAITING: "19",
      AMQP_MAX_UNCONFIRMED: "20",
      AMQP_HANDSHAKE_OCTETS: "4097",
      AMQP_LOGIN_DELAY: "0",
      AMQP_CONSUMER_TIMEOUT: "21",
      AMQP_TRANSACTION_TIMEOUT: "22",
      AMQP_SHUTDOWN_TIMEOUT: "1m",
    });
    expect({ workers, natsTimeout }).toEqual({ workers: 3, natsTimeout: 5000 });
    expect(unconfirmed).toBe(20);
    expect(limits).toEqual({
      connections: 7,
      channelMax: 8,
      consumers: 9,
      queues: 10,
      bindings: 11,
      frameMax: 4096,
      heartbeat: 0,
      handshake: 3000,
      connectionsPerAddress: 12,
      connectionsPerUser: 13,
      handshakes: 14,
      namespaceQueues: 15,
      namespaceBindings: 16,
      namespaceExchanges: 61,
      messageSize: 17,
      ackTimeout: 21_000,
      transactionTimeout: 22_000,
      stopping: 60_000,
      unsent: 18,
      waitingOctets: 19,
      handshakeOctets: 4097,
      handshakeFrameMax: 4097,
      loginDelay: 0,
    });
  });
});

describe("NATS", () => {
  it("is one or several servers, their credentials cut out of what is shown", () => {
    const { nats } = config([], { NATS_URL: "nats://ada:p%40ss@a:4333, b,c", NATS_JS_DOMAIN: "hub" });
    expect(nats).toEqual({
      kind: "servers",
      servers: ["nats://a:4333", "nats://b:4222", "nats://c:4222"],
      tls: undefined,
      login: { kind: "user", user: "ada", password: "p@ss" },
      domain: "hub",
    });
  });

  it.each([
    [{ NATS_CREDS: "/f.creds" }, { kind: "creds", file: { path: resolve("/f.creds"), from: "NATS_CREDS" } }],
    [
      { NATS_USER: "u", NATS_PASSWORD: "p" },
      { kind: "user", user: "u", password: "p" },
    ],
    [{ NATS_TOKEN: "t" }, { kind: "token", token: "t" }],
    [{ NATS_NKEY: "n" }, { kind: "nkey", seed: "n", from: "NATS_NKEY" }],
    [{}, { kind: "none" }],
  ] as readonly (readonly [Env, object])[])("logs in by %j", (env, login) => {
    expect(config(["--nats-url", "tls://a"], env).nats).toMatchObject({
      tls: { first: false },
      servers: ["tls://a:4222"],
      login,
    });
  });

  it("a token may stand in the URL, and a variable wins over it", () => {
    expect(config(["--nats-url", "nats://t0ken@a"]).nats).toMatchObject({ login: { kind: "token", token: "t0ken" } });
    expect(config(["--nats-url", "nats://t0ken@a"], { NATS_USER: "u" }).nats).toMatchObject({
      login: { kind: "user" },
    });
  });
});
