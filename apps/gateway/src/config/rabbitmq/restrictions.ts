/** Stops the start where rabbitmq.conf restricts access in a way that the gateway cannot enforce. Other unknown keys only warn. */
import leven from "leven";
import type { Gathered, Given } from "../gather.ts";
import { bad, isLoopback, required } from "../values.ts";
import type { Conf } from "./conf.ts";

interface Restriction {
  readonly keys: RegExp;
  /** Whether the gateway is at least as strict as these values, which are those of all matching keys. */
  readonly holds: (values: readonly string[], given: Gathered) => boolean;
  readonly instead: string;
}

const never = (): boolean => false;
const isOff = (values: readonly string[]): boolean => values.every((text) => text === "false");
const hasOtherBackend = ({ auth }: Gathered): boolean => ["jwt", "nats", "keys"].includes(auth?.text ?? "");
const isOpsLocal = (given: Gathered): boolean =>
  given.opsPort?.text === "none" || isLoopback(required(given, "opsHost").text);

function hasLogins(given: Gathered): boolean {
  return (
    given.user?.text.includes(":") === true ||
    (given.users ?? given.oauth ?? given.certificateLogin) !== undefined ||
    given.auth?.text !== "none"
  );
}

const UNKNOWN = "it is not a known key; correct or remove it";
/** The TLS options that have a row below, and those that keep no client out. */
const KNOWN_TLS_OPTIONS =
  "versions|ciphers|password|crl_check|depth|honor_(cipher|ecc)_order|client_renegotiation|secure_renegotiate|reuse_sessions|" +
  "log_(alert|level)|bypass_pem_cache|hibernate_after|crl_sources|dh|dhfile|backlog|compress|max_\\w+|\\w+_timeout|" +
  "certfile|keyfile|cacertfile|ip";
const TLS_PROXY = "remove it, or end TLS in a proxy";

function tlsRestrictions(prefix: string, port: keyof Gathered, ca: keyof Gathered): readonly Restriction[] {
  const restriction = (names: string, holds: Restriction["holds"], instead = TLS_PROXY): Restriction => ({
    keys: new RegExp(`^${prefix}\\.(${names})(\\.|$)`),
    holds: (values, given) => given[port] === undefined || holds(values, given),
    instead,
  });
  return [
    restriction("versions|ciphers|depth", never, "give the TLS options of a port in one place"),
    restriction(
      "verify|fail_if_no_peer_cert",
      (values, given) => given[ca] !== undefined || values.every((text) => /^(verify_none|false)$/.test(text)),
      "set its TLS port in rabbitmq.conf too",
    ),
    restriction(`(?!(${KNOWN_TLS_OPTIONS}|verify|fail_if_no_peer_cert)\\b)[^.]+`, never, `correct it, ${TLS_PROXY}`),
    restriction(
      "crl_check",
      (values, given) => given[ca] === undefined || isOff(values),
      `revocation lists are not read; ${TLS_PROXY}`,
    ),
  ];
}

const RESTRICTIONS: readonly Restriction[] = [
  { keys: /^auth_backends\.[^.]+\.(?!auth[nz]$)/, holds: (_, given) => hasOtherBackend(given), instead: UNKNOWN },
  {
    keys: /^auth_backends\./,
    holds: (values, given) =>
      hasOtherBackend(given) || values.every((text) => /^(rabbit_auth_backend_)?internal$/.test(text)),
    instead: "use the backends internal and oauth2, each for one kind of login, or set AMQP_AUTH=jwt or nats",
  },
  {
    keys: /^anonymous_login_user$/,
    holds: (values, given) => !values.includes("none") || hasLogins(given),
    instead: "set default_user and default_pass",
  },
  {
    keys: /^definitions\.(https\.url|import_backend)$/,
    holds: never,
    instead: "name a file in definitions.local.path",
  },
  { keys: /^credential_validator\./, holds: never, instead: "remove it; passwords are not validated" },
  {
    keys: /^management\.restrictions\.(?!quorum_queue_replica_operations)/,
    holds: (values, given) => isOff(values) || (given.managementPort?.text === "none" && !given.managementTlsPort),
    instead: "remove it, or set AMQP_MANAGEMENT_PORT=none",
  },
  {
    keys: /^proxy_protocol$/,
    holds: (values, given) => isOff(values) || given.trustedProxies !== undefined,
    instead: "name the proxies in AMQP_TRUSTED_PROXIES",
  },
  {
    keys: /^prometheus\.(authentication\.enabled|ssl\.port)$/,
    holds: (values, given) => isOff(values) || isOpsLocal(given),
    instead: "the ops port has neither logins nor TLS; remove it, or set AMQP_OPS_HOST=127.0.0.1",
  },
  {
    keys: /^RABBITMQ_(MANAGEMENT_)?SSL_/,
    holds: (_, given) => given.tlsCert !== undefined,
    instead: "configure TLS in rabbitmq.conf, or set AMQP_TLS_CERT and AMQP_TLS_KEY",
  },
  {
    keys: /^RABBITMQ_PASSWORD(_FILE)?$/,
    holds: (_, given) => given.user?.text !== "guest:guest" || given.user.from.startsWith("RABBITMQ_DEFAULT"),
    instead: "set RABBITMQ_DEFAULT_USER and RABBITMQ_DEFAULT_PASS",
  },
  {
    keys: /^trust_store\./,
    holds: (_, given) => given.tlsCert === undefined,
    instead: "beside listeners.ssl, set trust_store.directory, or trust_store.providers.1 = http and trust_store.url",
  },
  { keys: /^default_users\./, holds: (_, given) => hasLogins(given), instead: "define these users in definitions" },
  {
    keys: /^(loopback_|auth_backend(?!s\.)|auth_mechanism(?!s\.)|default_(pass|permission|user(?!s\.))|listeners?\b)/i,
    holds: never,
    instead: UNKNOWN,
  },
  ...tlsRestrictions("ssl_options", "tlsCert", "tlsCa"),
  ...tlsRestrictions("management\\.(ssl|listener\\.ssl_opts)", "managementTlsPort", "managementTlsCa"),
];

/** A typing error in one of these keys, or beginnings of keys, would leave access open. */
const GUARDED_KEYS: readonly string[] = [
  "anonymous_login_user",
  "auth_backends",
  "auth_mechanisms",
  "auth_oauth2",
  "connection_max",
  "credential_validator",
  "default_pass",
  "default_permissions",
  "default_user",
  "default_user_tags",
  "default_users",
  "definitions",
  "listeners",
  "load_definitions",
  "loopback_users",
  "management.disable_basic_auth",
  "management.load_definitions",
  "management.restrictions",
  "management.ssl.fail_if_no_peer_cert",
  "management.ssl.ip",
  "management.ssl.verify",
  "management.tcp.ip",
  "prometheus.authentication",
  "prometheus.tcp.ip",
  "proxy_protocol",
  "ssl_options",
];
const MAX_TYPING_ERRORS = 2;

function misspelledKey(key: string): string | undefined {
  const distances = GUARDED_KEYS.map((known) => leven(known, key.split(".", known.split(".").length).join(".")));
  const least = Math.min(...distances);
  return least > 0 && least <= MAX_TYPING_ERRORS ? GUARDED_KEYS[distances.indexOf(least)] : undefined;
}

/** `conf` holds the keys that were not applied. @throws BadSetting */
export function checkRestrictions(given: Gathered, conf: Conf): void {
  for (const { keys, holds, instead } of RESTRICTIONS) {
    const found = [...conf].filter(([key]) => keys.test(key)).map(([, value]) => value);
    const values = found.map(({ text }) => text);
    const last = found.at(-1);
    if (last !== undefined && !holds(values, given)) throw unenforced(last, instead);
  }
  for (const [key, value] of conf) {
    const meant = misspelledKey(key);
    if (meant !== undefined) throw unenforced(value, `it is not a known key; write ${meant}, or remove it`);
  }
}

/** Turns SASL ANONYMOUS off where RabbitMQ would not offer it, or would check it as another login than guest:guest. */
export function restrictAnonymous(given: Gathered, conf: Conf): void {
  const valuesOf = (prefix: string): Given[] =>
    [...conf].flatMap(([key, value]) => (key.startsWith(prefix) ? value : []));
  const { authMechanisms: mechanisms } = given;
  const cause =
    valuesOf("anonymous_login_").find(({ text }) => text !== "guest") ??
    (mechanisms?.text.includes("ANONYMOUS") ? undefined : mechanisms);
  if (cause !== undefined && given.anonymousAsGuest?.isDefault) given.anonymousAsGuest = { ...cause, text: "0" };
  if (conf.get("anonymous_login_user")?.text === "none") conf.delete("anonymous_login_user");
}

export function unenforced(key: Given, instead: string): Error {
  return bad(key, "restricts access, and cannot be enforced", { instead });
}
