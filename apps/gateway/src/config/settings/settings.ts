/**
 * The schema of the settings: each one's environment variable, flag, type, default and meaning. `--help`, the table in
 * docs/operators/settings.md, the keys of the configuration file and `amqp-gateway config` all come from it. gather.ts finds
 * the values, and config.ts checks that they fit together.
 */
import { DEFAULT_LIMITS } from "@amqp/broker";
import { TOKEN_ALGORITHMS, UNCONFIRMED_OCTETS } from "@amqp/broker/internal";
import {
  bytes,
  COUNT,
  choice,
  integer,
  PORT,
  PORT_OR_NONE,
  type SettingType,
  SWITCH,
  seconds,
  TIME_OR_SIZE,
  WORD,
} from "./setting-types.ts";

/**
 * One setting: the same under an environment variable, a flag, and a key of the configuration file, which is the flag
 * without its dashes.
 */
export interface Setting<T = unknown> {
  readonly env: string;
  readonly flag: string;
  /** Its names in an earlier release, which still work. */
  readonly deprecated?: { readonly env: string; readonly flag: string };
  /** The value's placeholder in `--help`. A setting without one is a switch, which its bare flag turns on. */
  readonly value?: string;
  /** The default value; absent if the setting is unset by default. */
  readonly fallback?: string;
  /** `amqp-gateway config` does not show its value. */
  readonly secret?: true;
  /** Absent for free text, and for a value that the reader of its subject parses. */
  readonly type?: SettingType<T>;
  /** Its heading in `--help-all` and in the manual. */
  readonly group?: string;
  /** `--help` shows it. */
  readonly isBasic?: true;
  readonly about: string;
}

function group<Rows extends Record<string, Setting>>(title: string, rows: Rows) {
  const entries = Object.entries(rows).map(([name, row]) => [name, { ...row, group: title }]);
  return Object.fromEntries(entries) as {
    [Name in keyof Rows]: Setting<
      | (Rows[Name] extends { type: SettingType<infer T> } ? T : string)
      | (Rows[Name] extends { fallback: string } ? never : undefined)
    >;
  };
}

/** The log levels, most severe first. */
export const LOG_LEVELS = ["fatal", "error", "warn", "info", "debug", "trace", "silent"] as const;

/** Every setting of the gateway, with the type of its value. */
export const SETTINGS = {
  ...group("General", {
    config: {
      env: "AMQP_CONFIG",
      flag: "--config",
      value: "FILE",
      isBasic: true,
      about:
        "TOML file with settings, keyed by flag name without the leading --: port = 5672 (docs/operators/settings.md)",
    },
    port: {
      env: "CLOUD_AMQP_PORT",
      flag: "--port",
      value: "PORT",
      fallback: "5672",
      type: PORT_OR_NONE,
      isBasic: true,
      about: "port for AMQP without TLS; 0 selects a free port, none disables it; dev also reads AMQP_PORT",
    },
    host: {
      env: "AMQP_HOST",
      flag: "--host",
      value: "ADDRESS",
      fallback: "localhost",
      isBasic: true,
      about:
        "address to listen on (localhost is 127.0.0.1 and ::1); any but a loopback address requires AMQP_USER, AMQP_SERVICEBUS_KEYS, AMQP_AUTH or AMQP_ALLOW_ANONYMOUS=1",
    },
    workers: {
      env: "AMQP_WORKERS",
      flag: "--workers",
      value: "1-64",
      fallback: "1",
      type: integer(1, 64),
      about: "number of processes that share the port",
    },
    logLevel: {
      env: "LOG_LEVEL",
      flag: "--log-level",
      value: "LEVEL",
      fallback: "info",
      type: choice(...LOG_LEVELS),
      isBasic: true,
      about: "lowest level that is logged: fatal, error, warn, info, debug, trace or silent; commands default to warn",
    },
  }),
  ...group("TLS and proxy", {
    tlsCert: {
      env: "AMQP_TLS_CERT",
      flag: "--tls-cert",
      value: "FILE",
      isBasic: true,
      about: "server certificate followed by its intermediates (PEM); enables TLS; reloaded when it changes",
    },
    tlsKey: {
      env: "AMQP_TLS_KEY",
      flag: "--tls-key",
      value: "FILE",
      isBasic: true,
      about: "private key of that certificate (PEM)",
    },
    tlsPort: {
      env: "AMQP_TLS_PORT",
      flag: "--tls-port",
      value: "PORT",
      type: PORT,
      about: "port for AMQP over TLS; 0 selects a free port; default 5671 with a certificate",
    },
    tlsVerify: {
      env: "AMQP_TLS_VERIFY",
      flag: "--tls-verify",
      value: "WHAT",
      fallback: "none",
      type: choice("none", "optional", "require"),
      about: "client certificates signed by AMQP_TLS_CA: none, optional, or require",
    },
    tlsCa: {
      env: "AMQP_TLS_CA",
      flag: "--tls-ca",
      value: "FILE",
      about: "CA file used to verify client certificates (PEM)",
    },
    tlsTrustStore: {
      env: "AMQP_TLS_TRUST_STORE",
      flag: "--tls-trust-store",
      value: "DIRECTORY",
      about: "client certificates that are accepted beside those of AMQP_TLS_CA, one in each file",
    },
    tlsTrustProvider: {
      env: "AMQP_TLS_TRUST_PROVIDER",
      flag: "--tls-trust-provider",
      value: "JSON",
      secret: true,
      about:
        'a server that lists further accepted client certificates, by the trust_store keys of rabbitmq.conf: {"url":"https://…"}',
    },
    tlsOptions: {
      env: "AMQP_TLS_OPTIONS",
      flag: "--tls-options",
      value: "JSON",
      secret: true,
      about:
        'versions, ciphers, passphrase and depth, by the ssl_options keys of rabbitmq.conf: {"versions.1":"tlsv1.3"}',
    },
    tlsDevelopment: {
      env: "AMQP_TLS_DEVELOPMENT",
      flag: "--tls-development",
      value: "NAME,...",
      about: "creates a development CA, and a certificate for this machine and these names; 1 adds no names",
    },
    trustedProxies: {
      env: "AMQP_TRUSTED_PROXIES",
      flag: "--trusted-proxies",
      value: "ADDRESS,...",
      about: "addresses or networks (10.0.0.0/8) of load balancers, which must send the PROXY protocol",
    },
  }),
  ...group("Monitoring and management", {
    opsHost: {
      env: "AMQP_OPS_HOST",
      flag: "--ops-host",
      value: "ADDRESS",
      fallback: "127.0.0.1",
      about: "address for health checks and metrics, which need no login",
    },
    opsPort: {
      env: "AMQP_OPS_PORT",
      flag: "--ops-port",
      value: "PORT",
      type: PORT_OR_NONE,
      about:
        "port for health checks and metrics; 0 selects a free port, none disables it; default 15692, if it is free",
    },
    perObjectMetrics: {
      env: "AMQP_PER_OBJECT_METRICS",
      flag: "--per-object-metrics",
      fallback: "0",
      type: SWITCH,
      about: "1 makes /metrics list each queue and Service Bus entity instead of their totals",
    },
    expectedGateways: {
      env: "AMQP_EXPECTED_GATEWAYS",
      flag: "--expected-gateways",
      value: "COUNT",
      type: integer(1, 10_000),
      about: "number of gateways that should run; with fewer, the status and the alerts report a missing one",
    },
    queueTroubleAfter: {
      env: "AMQP_QUEUE_TROUBLE_AFTER",
      flag: "--queue-trouble-after",
      value: "SECONDS",
      fallback: "60",
      type: seconds(1, 86_400),
      about:
        "how long a backlog may be unconsumed, unacknowledged or redelivered before the status reports it; raise it above your longest job",
    },
    controlSocket: {
      env: "AMQP_CONTROL_SOCKET",
      flag: "--control-socket",
      value: "PATH",
      about:
        "Unix socket on which rabbitmqctl manages the broker without a login; only the gateway's system user can open it",
    },
    managementHost: {
      env: "AMQP_MANAGEMENT_HOST",
      flag: "--management-host",
      value: "ADDRESS",
      fallback: "127.0.0.1",
      about:
        "address for the management API and its page; any but a loopback address requires AMQP_USER, AMQP_AUTH or AMQP_ALLOW_ANONYMOUS=1",
    },
    managementPort: {
      env: "AMQP_MANAGEMENT_PORT",
      flag: "--management-port",
      value: "PORT",
      fallback: "none",
      type: PORT_OR_NONE,
      isBasic: true,
      about: "port for the management API and its page, 15672 with RabbitMQ; 0 selects a free port, none disables them",
    },
    managementTlsPort: {
      env: "AMQP_MANAGEMENT_TLS_PORT",
      flag: "--management-tls-port",
      value: "PORT",
      type: PORT_OR_NONE,
      about: "port for the management API over HTTPS; default 15671 with AMQP_MANAGEMENT_TLS_CERT",
    },
    managementTlsCert: {
      env: "AMQP_MANAGEMENT_TLS_CERT",
      flag: "--management-tls-cert",
      value: "FILE",
      about: "certificate of the management API (PEM); default: the AMQP port's",
    },
    managementTlsKey: {
      env: "AMQP_MANAGEMENT_TLS_KEY",
      flag: "--management-tls-key",
      value: "FILE",
      about: "private key of that certificate (PEM)",
    },
    managementTlsCa: {
      env: "AMQP_MANAGEMENT_TLS_CA",
      flag: "--management-tls-ca",
      value: "FILE",
      about: "requires client certificates from this CA on the management API (PEM)",
    },
    managementTlsOptions: {
      env: "AMQP_MANAGEMENT_TLS_OPTIONS",
      flag: "--management-tls-options",
      value: "JSON",
      secret: true,
      about: "as AMQP_TLS_OPTIONS, for the management API",
    },
    managementPathPrefix: {
      env: "AMQP_MANAGEMENT_PATH_PREFIX",
      flag: "--management-path-prefix",
      value: "PATH",
      about: "serves the page and the API below this path too, such as /mq",
    },
    managementTokensOnly: {
      env: "AMQP_MANAGEMENT_TOKENS_ONLY",
      flag: "--management-tokens-only",
      type: SWITCH,
      about: "1 refuses Basic authentication on the management API",
    },
    managementOauth: {
      env: "AMQP_MANAGEMENT_OAUTH",
      flag: "--management-oauth",
      value: "JSON",
      secret: true,
      about:
        'single sign-on for the page, by the management.oauth_ keys of rabbitmq.conf: {"enabled":true,"client_id":"…"}',
    },
    managementUrl: {
      env: "AMQP_MANAGEMENT_URL",
      flag: "--management-url",
      value: "URL",
      about: "public address of the management API behind a proxy, such as https://mq.example",
    },
    managementReadOnly: {
      env: "AMQP_MANAGEMENT_READ_ONLY",
      flag: "--management-read-only",
      fallback: "0",
      type: SWITCH,
      about: "1 makes the management API refuse every change, and hides the page's actions",
    },
  }),
  ...group("Authentication", {
    auth: {
      env: "AMQP_AUTH",
      flag: "--auth",
      value: "MODE",
      fallback: "none",
      type: choice("none", "users", "keys", "jwt", "nats"),
      about:
        "authentication: none (everybody can connect), users (implied by AMQP_USER), keys (Service Bus keys only), jwt (the password is a token) or nats (users of the NATS server)",
    },
    user: {
      env: "AMQP_USER",
      flag: "--user",
      value: "NAME:PASSWORD",
      secret: true,
      isBasic: true,
      about: "requires logins, and defines an administrator of all virtual hosts",
    },
    users: {
      env: "AMQP_USERS",
      flag: "--users",
      value: "JSON",
      secret: true,
      about: "users with their permissions; [[users]] tables in the settings file",
    },
    allowAnonymous: {
      env: "AMQP_ALLOW_ANONYMOUS",
      flag: "--allow-anonymous",
      fallback: "0",
      type: SWITCH,
      about: "1 allows listening beyond loopback without authentication",
    },
    loopbackUsers: {
      env: "AMQP_LOOPBACK_USERS",
      flag: "--loopback-users",
      value: "NAME,...",
      about: "users that may log in only from this machine, or none; default: guest under the RabbitMQ profile",
    },
    certificateLogin: {
      env: "AMQP_CERTIFICATE_LOGIN",
      flag: "--certificate-login",
      value: "PART",
      about:
        "SASL EXTERNAL logs in the user that a client certificate names: subject, common-name, dns, email or uri; dns:1 is the second DNS name",
    },
    oauth: {
      env: "AMQP_OAUTH",
      flag: "--oauth",
      value: "JSON",
      about:
        'accepts OAuth 2 tokens beside the users, by the auth_oauth2 keys of rabbitmq.conf: {"resource_server_id":"rabbitmq","issuer":"https://…"}',
    },
    oauthOnly: {
      env: "AMQP_OAUTH_ONLY",
      flag: "--oauth-only",
      type: SWITCH,
      about: "1 accepts only OAuth 2 tokens, and no stored user",
    },
    oauthStoredRights: {
      env: "AMQP_OAUTH_STORED_RIGHTS",
      flag: "--oauth-stored-rights",
      type: SWITCH,
      about: "1 gives an OAuth 2 token the tags and rights of the stored user that it names, and ignores its scopes",
    },
    authMechanisms: {
      env: "AMQP_AUTH_MECHANISMS",
      flag: "--auth-mechanisms",
      value: "NAME,...",
      about: "SASL mechanisms that AMQP clients may use, of PLAIN, AMQPLAIN, ANONYMOUS and EXTERNAL; default: all",
    },
    vhosts: {
      env: "AMQP_VHOSTS",
      flag: "--vhosts",
      value: "NAME,...",
      about:
        "virtual hosts beside /, for AMQP_AUTH=none or users: 1 to 63 characters A-Z a-z 0-9 _ -; * allows every such name",
    },
    jwtJwks: {
      env: "AMQP_JWT_JWKS",
      flag: "--jwt-jwks",
      value: "URL|FILE",
      about: "JSON Web Key Set of the token issuer: an https URL or a file",
    },
    jwtIssuer: {
      env: "AMQP_JWT_ISSUER",
      flag: "--jwt-issuer",
      value: "NAME",
      about: "required issuer (iss) of tokens",
    },
    jwtAudience: {
      env: "AMQP_JWT_AUDIENCE",
      flag: "--jwt-audience",
      value: "NAME,...",
      about: "accepted audiences (aud) of tokens",
    },
    jwtOrgClaim: {
      env: "AMQP_JWT_ORG_CLAIM",
      flag: "--jwt-org-claim",
      value: "NAME",
      fallback: "org",
      about: "token claim that contains the organization: 1 to 63 characters A-Z a-z 0-9 _ -",
    },
    natsAccounts: {
      env: "AMQP_NATS_ACCOUNTS",
      flag: "--nats-accounts",
      value: "FILE",
      about: "JSON file with the gateway's own login in each NATS account (docs/operators/nats-accounts.md)",
    },
  }),
  ...group("Azure Service Bus", {
    serviceBus: {
      env: "AMQP_SERVICEBUS",
      flag: "--servicebus",
      type: SWITCH,
      isBasic: true,
      about:
        "1 serves Azure Service Bus clients; implied by AMQP_SERVICEBUS_CONFIG; stored with the data until it is 0",
    },
    serviceBusConfig: {
      env: "AMQP_SERVICEBUS_CONFIG",
      flag: "--servicebus-config",
      value: "FILE",
      about: "Service Bus entities: a file like the emulator's Config.json, or its text (docs/users/servicebus.md)",
    },
    serviceBusKeys: {
      env: "AMQP_SERVICEBUS_KEYS",
      flag: "--servicebus-keys",
      value: "FILE",
      about: "JSON file with Service Bus shared access keys, which replace the emulator's well-known key",
    },
    serviceBusEmulator: {
      env: "AMQP_SERVICEBUS_EMULATOR",
      flag: "--servicebus-emulator",
      type: SWITCH,
      about:
        "1 serves Service Bus to every address as the emulator does, with any key and its default entities, unless a login is set",
    },
    serviceBusDevelopmentIdentity: {
      env: "AMQP_SERVICEBUS_DEVELOPMENT_IDENTITY",
      flag: "--servicebus-development-identity",
      type: SWITCH,
      about: "1 serves Service Bus with TLS and a managed identity for DefaultAzureCredential; only on loopback",
    },
    serviceBusEmulatorKey: {
      env: "AMQP_SERVICEBUS_EMULATOR_KEY",
      flag: "--servicebus-emulator-key",
      value: "WHO",
      fallback: "local",
      type: choice("local", "remote", "always"),
      about:
        "who may use the emulator's key: local (this machine), remote (every address) or always (every address, even if logins are required, which turn local and remote off)",
    },
    serviceBusExchanges: {
      env: "AMQP_SERVICEBUS_EXCHANGES",
      flag: "--servicebus-exchanges",
      value: "NAME,...",
      about:
        "exchanges whose messages a Service Bus topic of the same name may receive; default: * (all) without logins, else none",
    },
    serviceBusTier: {
      env: "AMQP_SERVICEBUS_TIER",
      flag: "--servicebus-tier",
      value: "TIER",
      about:
        "standard applies the limits of Azure's Standard tier, such as 256 KiB for a message and 100 messages for a transaction",
    },
    serviceBusAdminPort: {
      env: "AMQP_SERVICEBUS_ADMIN_PORT",
      flag: "--servicebus-admin-port",
      value: "PORT",
      type: PORT_OR_NONE,
      about:
        "second Service Bus port, for tools that expect the emulator's administration port; default 5300 if it is free, none disables it",
    },
  }),
  ...group("WebSocket", {
    webSocket: {
      env: "AMQP_WEBSOCKET",
      flag: "--websocket",
      fallback: "0",
      type: SWITCH,
      about: "1 accepts AMQP over WebSocket on the AMQP ports; always on with Service Bus",
    },
    webSocketOrigins: {
      env: "AMQP_WEBSOCKET_ORIGINS",
      flag: "--websocket-origins",
      value: "URL,...",
      about:
        "origins that may connect over WebSocket, such as https://shop.example; * allows every page; default: none",
    },
  }),
  ...group("NATS", {
    natsUrl: {
      env: "NATS_URL",
      flag: "--nats-url",
      value: "URL,...",
      isBasic: true,
      about: "addresses of the NATS servers; default: an embedded nats-server",
    },
    natsCreds: { env: "NATS_CREDS", flag: "--nats-creds", value: "FILE", about: "NATS credentials file" },
    natsUser: { env: "NATS_USER", flag: "--nats-user", value: "NAME", about: "NATS username" },
    natsPassword: {
      env: "NATS_PASSWORD",
      flag: "--nats-password",
      value: "WORD",
      secret: true,
      about: "NATS password",
    },
    natsToken: { env: "NATS_TOKEN", flag: "--nats-token", value: "WORD", secret: true, about: "NATS token" },
    natsNkey: {
      env: "NATS_NKEY",
      flag: "--nats-nkey",
      value: "SEED",
      secret: true,
      about: "NATS nkey seed, or a file that contains it",
    },
    natsCa: {
      env: "NATS_CA",
      flag: "--nats-ca",
      value: "FILE",
      about: "CA file used to verify the NATS server (PEM), instead of the system's CAs",
    },
    natsCert: { env: "NATS_CERT", flag: "--nats-cert", value: "FILE", about: "client certificate for NATS (PEM)" },
    natsKey: { env: "NATS_KEY", flag: "--nats-key", value: "FILE", about: "private key of that certificate (PEM)" },
    natsTlsFirst: {
      env: "NATS_TLS_FIRST",
      flag: "--nats-tls-first",
      type: SWITCH,
      about: "1 for NATS servers with handshake_first",
    },
    natsJsDomain: {
      env: "NATS_JS_DOMAIN",
      flag: "--nats-js-domain",
      value: "NAME",
      type: WORD,
      about: "JetStream domain",
    },
    natsPort: {
      env: "AMQP_NATS_PORT",
      flag: "--nats-port",
      value: "PORT",
      fallback: "4222",
      type: PORT,
      about: "port of the embedded nats-server; 0 selects a free port",
    },
    natsTimeout: {
      env: "AMQP_NATS_TIMEOUT",
      flag: "--nats-timeout",
      deprecated: { env: "AMQP_BUS_TIMEOUT", flag: "--bus-timeout" },
      value: "SECONDS",
      fallback: "30",
      type: seconds(1, 86_400),
      about:
        "how long NATS may be unavailable before clients are disconnected and the port is closed; also how long to wait for JetStream at the start",
    },
  }),
  ...group("Storage", {
    dataDir: {
      env: "AMQP_DATA_DIR",
      flag: "--data-dir",
      value: "DIRECTORY",
      isBasic: true,
      about: "directory where the embedded nats-server stores its data; default: a per-user directory",
    },
    sync: {
      env: "AMQP_SYNC",
      flag: "--sync",
      value: "WHEN",
      type: choice("confirm", "always", "interval"),
      about:
        "when the embedded store is synced to disk: confirm (before a persistent message is confirmed; the default), always (at every write) or interval (every two minutes); with NATS_URL, choose always if that server has sync_interval: always, so that publishes share its syncs",
    },
    streamReplicas: {
      env: "AMQP_STREAM_REPLICAS",
      flag: "--stream-replicas",
      value: "1-5",
      type: integer(1, 5),
      about:
        "replicas of the streams and the bucket; new ones get 3 if NATS allows it, or else 1; existing ones are raised, never lowered",
    },
    streamMaxBytes: {
      env: "AMQP_STREAM_MAX_BYTES",
      flag: "--stream-max-bytes",
      value: "BYTES",
      type: bytes(),
      about: "maximum size of each stream; default: the account's storage, or the embedded server's disk",
    },
    streamKeep: {
      env: "AMQP_STREAM_KEEP",
      flag: "--stream-keep",
      value: "TIME|SIZE",
      type: TIME_OR_SIZE,
      about:
        "how long, or up to which size, messages are kept for NATS applications after no queue needs them: 30m, 12h, 7d, 500MiB, 20GiB; default: not at all",
    },
    streamPerVhost: {
      env: "AMQP_STREAM_PER_VHOST",
      flag: "--stream-per-vhost",
      fallback: "0",
      type: SWITCH,
      about: "1 gives each new virtual host, tenant and Service Bus namespace a stream of its own",
    },
    streamsFile: {
      env: "AMQP_STREAMS_FILE",
      flag: "--streams-file",
      value: "FILE",
      about:
        "JSON file with the size limits, replicas and placement tags of the streams of AMQP_STREAM_PER_VHOST (docs/operators/virtual-hosts.md)",
    },
  }),
  ...group("Compatibility", {
    definitions: {
      env: "AMQP_DEFINITIONS",
      flag: "--definitions",
      value: "FILE",
      about: "RabbitMQ definitions file, or folder of them, to import at each start, before the ports open",
    },
    defaultQueueType: {
      env: "AMQP_DEFAULT_QUEUE_TYPE",
      flag: "--default-queue-type",
      value: "TYPE",
      type: choice("classic", "quorum", "stream"),
      about: "classic, quorum or stream, for virtual hosts that name none",
    },
    shovelHosts: {
      env: "AMQP_SHOVEL_HOSTS",
      flag: "--shovel-hosts",
      value: "LIST",
      fallback: "*",
      about: "each HOST or HOST:PORT that shovels may connect to, or none",
    },
    profile: {
      env: "AMQP_PROFILE",
      flag: "--profile",
      value: "PROFILE",
      fallback: "hip",
      type: choice("hip", "rabbitmq"),
      isBasic: true,
      about:
        "feature set: hip (only what the specification HIP-1326 defines) or rabbitmq (further RabbitMQ features); the same on all gateways; stored with the data as their default",
    },
    autoCreate: {
      env: "AMQP_AUTO_CREATE",
      flag: "--auto-create",
      fallback: "0",
      type: SWITCH,
      about: "1 creates a queue or topic when an AMQP 1.0 or JMS client first uses its name",
    },
  }),
  ...group("Limit", {
    maxConnections: {
      env: "AMQP_MAX_CONNECTIONS",
      flag: "--max-connections",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.connections}`,
      type: COUNT,
      about: "open connections of each worker",
    },
    maxConnectionsPerAddress: {
      env: "AMQP_MAX_CONNECTIONS_PER_ADDRESS",
      flag: "--max-connections-per-address",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.connectionsPerAddress}`,
      type: COUNT,
      about: "open connections from one address (an IPv6 /64)",
    },
    maxConnectionsPerUser: {
      env: "AMQP_MAX_CONNECTIONS_PER_USER",
      flag: "--max-connections-per-user",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.connectionsPerUser}`,
      type: COUNT,
      about: "open connections of one user",
    },
    maxChannels: {
      env: "AMQP_MAX_CHANNELS",
      flag: "--max-channels",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.channelMax}`,
      type: integer(1, 65_535),
      about: "open channels of one connection (channel-max)",
    },
    maxReplicatedQueues: {
      env: "AMQP_MAX_REPLICATED_QUEUES",
      flag: "--max-replicated-queues",
      value: "COUNT",
      type: COUNT,
      about: "queues with replicated consumers and Service Bus entities, of all virtual hosts; default: no limit",
    },
    maxNamespaceQueues: {
      env: "AMQP_MAX_NAMESPACE_QUEUES",
      flag: "--max-namespace-queues",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.namespaceQueues}`,
      type: COUNT,
      about: "queues of one virtual host",
    },
    maxNamespaceBindings: {
      env: "AMQP_MAX_NAMESPACE_BINDINGS",
      flag: "--max-namespace-bindings",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.namespaceBindings}`,
      type: COUNT,
      about: "bindings of one virtual host",
    },
    maxMessageSize: {
      env: "AMQP_MAX_MESSAGE_SIZE",
      flag: "--max-message-size",
      value: "BYTES",
      fallback: `${DEFAULT_LIMITS.messageSize}`,
      type: bytes(),
      about: "maximum size of a message body; max_payload of the NATS server also applies",
    },
    consumerTimeout: {
      env: "AMQP_CONSUMER_TIMEOUT",
      flag: "--consumer-timeout",
      value: "SECONDS",
      fallback: `${DEFAULT_LIMITS.ackTimeout / 1000}`,
      type: seconds(0, 1_000_000),
      about: "how long a client may hold a message unacknowledged before its channel is closed; 0: without limit",
    },
    transactionTimeout: {
      env: "AMQP_TRANSACTION_TIMEOUT",
      flag: "--transaction-timeout",
      value: "SECONDS",
      fallback: `${DEFAULT_LIMITS.transactionTimeout / 1000}`,
      type: seconds(0, 1_000_000),
      about: "idle time after which an AMQP 1.0 transaction is rolled back; 0: without limit",
    },
    // AMQP 4.2.3: no peer may be offered less than frame-min-size.
    frameMax: {
      env: "AMQP_FRAME_MAX",
      flag: "--frame-max",
      value: "BYTES",
      fallback: `${DEFAULT_LIMITS.frameMax}`,
      type: bytes(4096, 16 * 1024 * 1024),
      about: "maximum size of a frame (frame-max)",
    },
    heartbeat: {
      env: "AMQP_HEARTBEAT",
      flag: "--heartbeat",
      value: "SECONDS",
      fallback: `${DEFAULT_LIMITS.heartbeat}`,
      type: seconds(0, 65_535),
      about: "heartbeat interval offered to clients; 0 disables it",
    },
    handshakeTimeout: {
      env: "AMQP_HANDSHAKE_TIMEOUT",
      flag: "--handshake-timeout",
      value: "SECONDS",
      fallback: `${DEFAULT_LIMITS.handshake / 1000}`,
      type: seconds(1, 3600),
      about: "time limit from connecting to connection.open",
    },
  }),
  ...group("Rare", {
    imageDefaults: {
      env: "AMQP_IMAGE_DEFAULTS",
      flag: "--image-defaults",
      type: SWITCH,
      about:
        "1 follows the variables and mounts of RabbitMQ's image and the Service Bus emulator; the image's entry point sets it",
    },
    expectedGatewaysFile: {
      env: "AMQP_EXPECTED_GATEWAYS_FILE",
      flag: "--expected-gateways-file",
      value: "FILE",
      about: "file with that number, which replaces it; the gateway reads the file again while it runs",
    },
    product: {
      env: "AMQP_PRODUCT",
      flag: "--product",
      value: "NAME",
      fallback: "RabbitMQ",
      type: WORD,
      about: "product name sent to AMQP 0-9-1 clients; some, Celery for example, need RabbitMQ",
    },
    stream: {
      env: "AMQP_STREAM",
      flag: "--stream",
      value: "NAME",
      fallback: "AMQP",
      type: WORD,
      about: "name of the stream that stores messages",
    },
    bucket: {
      env: "AMQP_BUCKET",
      flag: "--bucket",
      value: "NAME",
      fallback: "amqp",
      type: WORD,
      about: "name of the key-value bucket that stores exchanges, queues and bindings",
    },
    names: {
      env: "AMQP_NAMES",
      flag: "--names",
      value: "RULE",
      fallback: "strict",
      type: choice("strict", "escaped"),
      about:
        "names of exchanges and queues: strict (A-Z a-z 0-9 _ -) or escaped (any, as with RabbitMQ); the same on all gateways",
    },
    classicQueues: {
      env: "AMQP_CLASSIC_QUEUES",
      flag: "--classic-queues",
      value: "KIND",
      type: choice("checkpoints", "consumers", "replicated"),
      about:
        "how durable classic queues record acknowledgements: checkpoints (the default with the RabbitMQ profile, and only there), consumers (checkpoints, and a consumer in NATS's memory) or replicated (as quorum queues do)",
    },
    plainPublishes: {
      env: "AMQP_PLAIN_PUBLISHES",
      flag: "--plain-publishes",
      fallback: "0",
      type: SWITCH,
      about:
        "1 stores publishes without NATS's batch headers, for streams that import or copy them; publishes in flight at a change of the stream's leader then get a nack, and may be stored all the same",
    },
    anonymousAsGuest: {
      env: "AMQP_ANONYMOUS_AS_GUEST",
      flag: "--anonymous-as-guest",
      fallback: "1",
      type: SWITCH,
      about: "with users under the RabbitMQ profile, SASL ANONYMOUS is checked as guest:guest; 0 refuses it",
    },
    jwtAlgorithms: {
      env: "AMQP_JWT_ALGORITHMS",
      flag: "--jwt-algorithms",
      value: "NAME,...",
      fallback: TOKEN_ALGORITHMS.join(","),
      about: "accepted signature algorithms of tokens",
    },
    loginDelay: {
      env: "AMQP_LOGIN_DELAY",
      flag: "--login-delay",
      value: "SECONDS",
      fallback: `${DEFAULT_LIMITS.loginDelay / 1000}`,
      type: seconds(0, 3600),
      about: "maximum delay between logins from an address after several failures; 0 disables it",
    },
    handshakeOctets: {
      env: "AMQP_HANDSHAKE_OCTETS",
      flag: "--handshake-octets",
      value: "BYTES",
      fallback: `${DEFAULT_LIMITS.handshakeOctets}`,
      type: bytes(4096, 16 * 1024 * 1024),
      about: "bytes that a client may send before connection.open, its token included",
    },
    maxHandshakes: {
      env: "AMQP_MAX_HANDSHAKES",
      flag: "--max-handshakes",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.handshakes}`,
      type: COUNT,
      about: "connections in their handshake; the oldest is dropped for a new one",
    },
    maxUnsent: {
      env: "AMQP_MAX_UNSENT",
      flag: "--max-unsent",
      value: "BYTES",
      fallback: `${DEFAULT_LIMITS.unsent}`,
      type: bytes(),
      about: "bytes that a connection may leave unread before its commands wait; deliveries pause at 1 MiB",
    },
    maxWaiting: {
      env: "AMQP_MAX_WAITING",
      flag: "--max-waiting",
      value: "BYTES",
      fallback: `${DEFAULT_LIMITS.waitingOctets}`,
      type: bytes(),
      about:
        "bytes of messages waiting behind another command, above which the gateway stops reading from the connection",
    },
    maxUnconfirmed: {
      env: "AMQP_MAX_UNCONFIRMED",
      flag: "--max-unconfirmed",
      value: "BYTES",
      fallback: `${UNCONFIRMED_OCTETS}`,
      type: bytes(),
      about: "unconfirmed bytes per worker above which the gateway stops reading from publishers",
    },
    maxConsumers: {
      env: "AMQP_MAX_CONSUMERS",
      flag: "--max-consumers",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.consumers}`,
      type: COUNT,
      about: "consumers of one connection",
    },
    maxQueues: {
      env: "AMQP_MAX_QUEUES",
      flag: "--max-queues",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.queues}`,
      type: COUNT,
      about: "queues declared by one connection",
    },
    maxBindings: {
      env: "AMQP_MAX_BINDINGS",
      flag: "--max-bindings",
      value: "COUNT",
      fallback: `${DEFAULT_LIMITS.bindings}`,
      type: COUNT,
      about: "bindings made by one connection",
    },
  }),
};

/** The name of a setting in this program. */
export type SettingName = keyof typeof SETTINGS;

/** All of them, in the order of the schema. */
export const SETTING_NAMES: readonly SettingName[] = Object.keys(SETTINGS) as SettingName[];
