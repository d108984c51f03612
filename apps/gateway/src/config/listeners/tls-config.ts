/** Reads the settings of AMQP over TLS. */
import { join, resolve } from "node:path";
import { type NamedFile, toFile } from "@amqp/admin/util";
import type { TlsOptions } from "@amqp/broker";
import { dataFolder, type Machine } from "@amqp/embedded-nats/util";
import type { Gathered, Given } from "../sources/gather.ts";
import { bad, list, quoted, read, required } from "../sources/values.ts";
import { readTlsOptions } from "./tls-options.ts";
import { readTrustProvider, type TrustProvider } from "./trust-provider.ts";

/** A port with TLS. The files are PEM. */
export interface TlsConfig {
  /** 0 selects a free port. */
  readonly port: number;
  readonly cert: NamedFile;
  readonly key: NamedFile;
  readonly ca: NamedFile | undefined;
  /** Clients must have a certificate that `ca` signed. */
  readonly verify: boolean;
  /** Clients are asked for such a certificate, and may connect without one. */
  readonly isOptional?: true;
  /** A folder with client certificates that are accepted whoever has signed them. */
  readonly trustStore?: NamedFile;
  /** A server that lists more such certificates. */
  readonly trustProvider?: TrustProvider;
  /** Without `ca`: certificates that complete the chain of `cert`. */
  readonly chain?: NamedFile | undefined;
  /** The passphrase that decrypts `key`. */
  readonly passphrase?: string | undefined;
  /** Versions, ciphers and the like. */
  readonly rules?: Omit<TlsOptions, "cert" | "key">;
  /** The gateway makes the certificate itself. */
  readonly development?: DevelopmentTls;
}

/** A certificate that the gateway makes for itself. Paths of PEM files. */
export interface DevelopmentTls {
  /** The authority that clients trust. */
  readonly ca: string;
  /** The certificate, and its key. */
  readonly server: string;
  /** Host names in addition to localhost and the machine's own name. */
  readonly names: readonly string[];
}

/** IANA's port of amqps. */
const AMQPS_PORT = 5671;

/** Reads the settings of the TLS port. Undefined where no certificate is named. @throws BadSetting */
export function readTls(given: Gathered, machine: Machine): TlsConfig | undefined {
  const development = readDevelopmentTls(given, machine);
  const { tlsCert: cert = development?.given, tlsKey: key = development?.given, tlsCa: ca, tlsPort: port } = given;
  const verify = required(given, "tlsVerify");
  const mode = read(given, "tlsVerify");
  const asks = mode === "require" || mode === "optional";
  const trust = given.tlsTrustStore ?? given.tlsTrustProvider;
  if (cert === undefined || key === undefined) {
    const alone = cert ?? key ?? ca ?? port ?? given.tlsOptions ?? trust ?? (asks ? verify : undefined);
    if (alone === undefined) return undefined;
    throw bad(alone, "is for TLS, which needs a certificate and its key", {
      instead: "set AMQP_TLS_CERT and AMQP_TLS_KEY",
    });
  }
  if (asks && ca === undefined) {
    throw bad(verify, "has no CA to verify client certificates", { instead: "set AMQP_TLS_CA" });
  }
  if (!asks && ca !== undefined) {
    throw bad(ca, "has no effect unless clients are asked for certificates", {
      instead: "set AMQP_TLS_VERIFY=require",
    });
  }
  if (trust !== undefined && mode !== "require") {
    throw bad(trust, "needs a port that requires client certificates", {
      instead: "set AMQP_TLS_VERIFY=require, or ssl_options.verify = verify_peer and fail_if_no_peer_cert = true",
    });
  }
  return {
    port: read(given, "tlsPort") ?? AMQPS_PORT,
    cert: toFile(cert),
    key: toFile(key),
    ca: ca && toFile(ca),
    ...readTlsOptions(given.tlsOptions, "ssl_options."),
    ...(given.tlsTrustStore && { trustStore: toFile(given.tlsTrustStore) }),
    ...(given.tlsTrustProvider && { trustProvider: readTrustProvider(given.tlsTrustProvider) }),
    verify: mode === "require",
    ...(mode === "optional" && { isOptional: true }),
    ...(development && { development: development.tls }),
  };
}

/** @throws BadSetting */
function readDevelopmentTls(
  { tlsDevelopment: setting, tlsCert, tlsKey, dataDir }: Gathered,
  machine: Machine,
): { readonly tls: DevelopmentTls; readonly given: Given } | undefined {
  if (setting === undefined || setting.text === "0") return undefined;
  const other = tlsCert ?? tlsKey;
  if (other !== undefined) {
    throw bad(setting, `creates a certificate, but ${other.from} is also set`, { instead: "set one of the two" });
  }
  const names = setting.text === "1" ? [] : list(setting);
  if (!names.every((name) => /^[A-Za-z0-9*:][A-Za-z0-9.:-]*$/.test(name))) {
    throw bad(setting, `cannot be ${quoted(setting)}`, {
      instead: "use names of this machine, separated by commas, or 1",
    });
  }
  const folder = join(dataDir === undefined ? dataFolder(machine) : resolve(dataDir.text), "tls");
  const server = join(folder, "server.pem");
  return { tls: { ca: join(folder, "ca.pem"), server, names }, given: { text: server, from: setting.from } };
}
