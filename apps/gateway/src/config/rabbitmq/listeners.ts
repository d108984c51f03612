/**
 * Maps the listeners of rabbitmq.conf, with their TLS options, onto settings. No port serves more addresses or more
 * clients than the file allows, unless one of the gateway's own settings names that port or address.
 */

import { isLoopback } from "@amqp/util";
import { TLS_OPTION } from "../listeners/tls-options.ts";
import { choice } from "../settings/setting-types.ts";
import type { SettingName } from "../settings/settings.ts";
import type { Gathered, Given } from "../sources/gather.ts";
import { bad, parseAs, toggle } from "../sources/values.ts";
import { type Conf, take, takeAll, takeJson } from "./conf.ts";

const EVERY_ADDRESS = ["0.0.0.0", "::"];

/** Changes `given`, and takes the keys that it applies out of `conf`. @throws BadSetting */
export function applyListeners(given: Gathered, conf: Conf, warnings: string[]): void {
  const listeners = new Listeners(given, conf, warnings);
  listeners.amqp();
  listeners.management();
  listeners.options("ssl_options.", "tlsOptions", given.tlsCert ?? given.tlsPort);
  for (const prefix of ["management.ssl.", "management.listener.ssl_opts."])
    listeners.options(prefix, "managementTlsOptions", given.managementTlsPort ?? given.managementTlsCert);
  const metrics = conf.get("prometheus.tcp.listener");
  listeners.narrow("opsHost", [take(conf, "prometheus.tcp.ip"), metrics && toListener(metrics).address]);
  // The key stays for the warning about its port.
  if (metrics) conf.set("prometheus.tcp.listener", { ...metrics, from: `the port of ${metrics.from}` });
}

interface Listener {
  readonly port: Given;
  readonly address: Given | undefined;
}

class Listeners {
  readonly #given: Gathered;
  readonly #conf: Conf;
  readonly #warnings: string[];

  constructor(given: Gathered, conf: Conf, warnings: string[]) {
    this.#given = given;
    this.#conf = conf;
    this.#warnings = warnings;
  }

  amqp(): void {
    const address = take(this.#conf, "RABBITMQ_NODE_IP_ADDRESS");
    const [plain, secure] = [this.#listener("listeners.tcp"), this.#listener("listeners.ssl")];
    this.#set("port", plain?.port);
    if (plain?.port.text === "none" && this.#given.port?.text !== "none")
      this.#warnings.push(`${plain.port.from} is ignored because ${this.#given.port?.from} is set`);
    this.narrow("host", [address ?? plain?.address, secure?.address]);
    if (secure === undefined || secure.port.text === "none") return;
    this.#set("tlsPort", secure.port);
    this.#trustStore();
    const [verify, offered] = ["verify", "cacertfile"].map((name) => this.#conf.get(`ssl_options.${name}`));
    const ca = this.#tlsOptions("ssl_options", "tlsCert", "tlsKey", "tlsCa");
    this.#set("tlsVerify", ca && { ...ca, text: "require" });
    if (ca !== undefined || verify?.text !== "verify_peer") return;
    this.#set("tlsCa", offered);
    this.#set("tlsVerify", offered && { ...offered, text: "optional" });
  }

  management(): void {
    const conf = this.#conf;
    const [port, address] = [take(conf, "management.listener.port"), take(conf, "management.listener.ip")];
    const legacyTls = take(conf, "management.listener.ssl");
    const isLegacyTls = legacyTls !== undefined && toggle(legacyTls);
    const certificate = this.#given.managementTlsPort ? undefined : conf.get("management.ssl.certfile");
    // As in RabbitMQ, a listener with TLS and without a port has its default port.
    const implied = isLegacyTls
      ? (port ?? { ...legacyTls, text: "15672" })
      : certificate && { ...certificate, text: "15671" };
    const secure = take(conf, "management.ssl.port") ?? implied;
    const [tcpPort, tcpAddress] = [take(conf, "management.tcp.port"), take(conf, "management.tcp.ip")];
    // As in RabbitMQ, the default plain port is closed once there is one with TLS.
    const chosen = isImageDefault(tcpPort) && (secure ?? port) ? undefined : tcpPort;
    const plain = chosen ?? (isLegacyTls ? undefined : port);
    this.#set("managementPort", plain);
    this.#set("managementPathPrefix", take(conf, "management.path_prefix"));
    this.#set("managementLoginTimeout", take(conf, "management.login_session_timeout"));
    this.#set("managementHsts", take(conf, "management.hsts.policy"));
    this.#set("managementTokensOnly", take(conf, "management.disable_basic_auth"));
    this.#set("managementOauth", takeJson(conf, "management.oauth_"));
    this.narrow("managementHost", [tcpAddress, address, secure && take(conf, "management.ssl.ip")]);
    if (secure === undefined) return;
    this.#set("managementTlsPort", secure);
    const prefix = isLegacyTls ? "management.listener.ssl_opts" : "management.ssl";
    this.#tlsOptions(prefix, "managementTlsCert", "managementTlsKey", "managementTlsCa");
  }

  /** Where the gateway's own setting wins, the keys stay, and those that restrict stop the start. */
  options(prefix: string, name: SettingName, port: Given | undefined): void {
    if (port !== undefined && this.#given[name] === undefined)
      this.#set(name, takeJson(this.#conf, prefix, TLS_OPTION));
  }

  /** Several ports share one address setting, which gets the narrowest. An image's 0.0.0.0 must not widen it. */
  narrow(name: SettingName, addresses: readonly (Given | undefined)[]): void {
    const all = addresses.filter((each) => each !== undefined);
    const [first, ...others] = all.filter(({ text }) => !EVERY_ADDRESS.includes(text));
    const other = others.find(({ text }) => text !== first?.text);
    if (first !== undefined && other !== undefined)
      throw bad(other, `differs from the address of ${first.from}`, { instead: "use one address for both" });
    const own = this.#given[name];
    if (first === undefined) this.#set(name, all[0]);
    else if (own === undefined || own.isDefault || EVERY_ADDRESS.includes(own.text)) this.#given[name] = first;
    else if (own.text !== first.text)
      this.#warnings.push(`the address of ${first.from} is ignored because ${own.from} is set`);
  }

  #trustStore(): void {
    const conf = this.#conf;
    const providers = [...conf].filter(([key]) => key.startsWith("trust_store.providers."));
    const keysOf = (kind: string): readonly string[] =>
      providers.flatMap(([key, { text }]) => ([kind, `rabbit_trust_store_${kind}_provider`].includes(text) ? key : []));
    const [file, http] = [keysOf("file"), keysOf("http")];
    const directory = take(conf, "trust_store.directory");
    if (providers.length === 0 || file.length > 0) this.#set("tlsTrustStore", directory);
    else if (directory) this.#warnings.push(`${directory.from} has no effect: add file to trust_store.providers`);
    if (http.length > 0 && conf.has("trust_store.url")) {
      for (const key of http) conf.delete(key);
      this.#set("tlsTrustProvider", takeJson(conf, "trust_store.", /^(?!providers\.)/));
    }
    if (this.#given.tlsTrustStore === undefined) return;
    for (const key of file) conf.delete(key);
    const interval = take(conf, "trust_store.refresh_interval");
    if (interval !== undefined) this.#warnings.push(`${interval.from} has no effect: changes apply within two seconds`);
  }

  /** The gateway has one port of each kind. */
  #listener(prefix: string): Listener | undefined {
    const [none, named] = [take(this.#conf, prefix), takeAll(this.#conf, `${prefix}.`)];
    if (none !== undefined) {
      if (none.text === "none") return { port: none, address: undefined };
      throw bad(none, "can only be none", { instead: `write ${prefix}.default` });
    }
    const isUnix = ({ port, address }: Listener): boolean => (address ?? port).text.startsWith("unix:");
    const all = named.map(([, value]) => toListener(value));
    const [first, ...others] = all.toSorted((one, other) => Number(isUnix(one)) - Number(isUnix(other)));
    if (first === undefined) return undefined;
    if (isUnix(first)) throw bad(first.port, "names a Unix socket", { instead: "listen on 127.0.0.1:PORT" });
    const isTwin = ({ port, address }: Listener): boolean =>
      port.text === first.port.text && [address, first.address].every((each) => each && isLoopback(each.text));
    for (const { port } of others.filter((each) => !isTwin(each)))
      this.#warnings.push(`${port.from} is not opened: only ${first.port.from} is`);
    return others.some(isTwin) ? { ...first, address: { ...first.port, text: "localhost" } } : first;
  }

  /** Returns the CA if clients need a certificate. Options that are left in the file are checked by restrictions.ts. */
  #tlsOptions(prefix: string, cert: SettingName, key: SettingName, caSetting: SettingName): Given | undefined {
    const option = (name: string): Given | undefined => take(this.#conf, `${prefix}.${name}`);
    const files = [option("certfile"), option("keyfile")];
    if (this.#given.tlsDevelopment === undefined) {
      this.#set(cert, files[0]);
      // The certificate's file may hold the key too.
      this.#set(key, files[1] ?? files[0]);
    }
    const [verify, mustHave, ca] = [
      option("verify"),
      option("fail_if_no_peer_cert"),
      this.#conf.get(`${prefix}.cacertfile`),
    ];
    if (verify !== undefined) parseAs(choice("verify_peer", "verify_none"), verify);
    // Since Erlang/OTP 26, verify_peer alone requires a certificate.
    const isRequired = mustHave === undefined ? verify?.text === "verify_peer" : mustHave.text !== "false";
    const demand = mustHave ?? verify;
    if (!isRequired || demand === undefined) return undefined;
    if (ca === undefined) throw bad(demand, "needs a CA", { instead: `set ${prefix}.cacertfile` });
    this.#set(caSetting, ca);
    return ca;
  }

  #set(name: SettingName, value: Given | undefined): void {
    if (value !== undefined && (this.#given[name]?.isDefault ?? this.#given[name] === undefined))
      this.#given[name] = value;
  }
}

function toListener(value: Given): Listener {
  const [, address, port = value.text] = /^\[?(.+?)\]?:(\d+)$/.exec(value.text) ?? [];
  return { port: { ...value, text: port }, address: address === undefined ? undefined : { ...value, text: address } };
}

/** The keys that RabbitMQ's image sets. Mounted files, variables and the gateway's own settings override them. */
export const IMAGE_DEFAULTS: ReadonlyMap<string, Given> = new Map(
  Object.entries({
    "loopback_users.guest": "false",
    "management.tcp.ip": "0.0.0.0",
    "management.tcp.port": "15672",
  }).map(([key, text]) => [key, { text, from: `${key} in the image's defaults` }]),
);

export function isImageDefault(value: Given | undefined): boolean {
  return IMAGE_DEFAULTS.values().some(({ from }) => from === value?.from);
}
