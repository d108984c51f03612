/** Reads the settings of the management API: its ports, its certificate and its public address. */

import { toFile } from "@amqp/admin/util";
import type { Gathered } from "../sources/gather.ts";
import { bad, read, required } from "../sources/values.ts";
import type { TlsConfig } from "./tls-config.ts";
import { readTlsOptions } from "./tls-options.ts";

/** The listener of the management API. */
export interface ManagementConfig {
  readonly host: string;
  readonly port: number;
  /** The API refuses every change, and the page offers none. */
  readonly isReadOnly?: boolean;
  /** HTTPS, on a port of its own. */
  readonly tls?: TlsConfig;
  /** There is no port without TLS, and `port` is unused. */
  readonly isTlsOnly?: boolean;
  /** The origin at which a proxy serves the API, such as `https://mq.example`. */
  readonly url?: string;
  /** Everything is also served below this path, such as `/mq`. */
  readonly pathPrefix?: string;
  /** Whether a `Bearer` token is the only way to log in. */
  readonly isTokensOnly?: boolean;
  /** The page asks for the login again after this time. */
  readonly loginTimeoutMinutes?: number;
  /** The value of the header `Strict-Transport-Security`. */
  readonly hstsPolicy?: string;
}

/** Where RabbitMQ serves HTTPS. */
const HTTPS_PORT = 15_671;

/** `amqpTls` lends its certificate. @throws BadSetting */
export function readManagement(given: Gathered, amqpTls: TlsConfig | undefined): ManagementConfig | undefined {
  const [host, plain] = [required(given, "managementHost"), required(given, "managementPort")];
  const tls = readHttps(given, amqpTls);
  const number = read(given, "managementPort");
  const port = number === "none" ? tls?.port : number;
  if (port === undefined) {
    const alone = host.isDefault ? given.managementUrl : host;
    if (!plain.isDefault || alone === undefined) return undefined;
    throw bad(alone, "is for the management API, which is off", {
      instead: "set AMQP_MANAGEMENT_PORT too, 15672 for example",
    });
  }
  const isTlsOnly = plain.text === "none";
  if (!isTlsOnly && port !== 0 && port === tls?.port)
    throw bad(plain, "is also the port for HTTPS", { instead: "set it to none, or to another port" });
  const isReadOnly = read(given, "managementReadOnly");
  const url = readUrl(given);
  const loginTimeoutMinutes = read(given, "managementLoginTimeout");
  return {
    host: host.text,
    port,
    ...(isReadOnly && { isReadOnly }),
    ...(tls && { tls }),
    ...(isTlsOnly && { isTlsOnly }),
    ...(url && { url }),
    ...readPathPrefix(given),
    ...readHsts(given),
    ...(loginTimeoutMinutes !== undefined && { loginTimeoutMinutes }),
    ...(read(given, "managementTokensOnly") && { isTokensOnly: true }),
  };
}

function readHttps(given: Gathered, amqpTls: TlsConfig | undefined): TlsConfig | undefined {
  const { managementTlsPort: port, managementTlsCert: cert, managementTlsKey: key, managementTlsCa: ca } = given;
  const source = port ?? cert ?? key ?? ca ?? given.managementTlsOptions;
  const number = read(given, "managementTlsPort") ?? HTTPS_PORT;
  if (source === undefined || number === "none") return undefined;
  const files = cert && key ? { cert: toFile(cert), key: toFile(key) } : (cert ?? key) ? undefined : amqpTls;
  if (files === undefined)
    throw bad(cert ?? key ?? source, "is for HTTPS, which needs a certificate and its key", {
      instead: "set AMQP_MANAGEMENT_TLS_CERT and AMQP_MANAGEMENT_TLS_KEY",
    });
  return {
    port: number,
    cert: files.cert,
    key: files.key,
    ...(files === amqpTls && readTlsOptions(given.tlsOptions, "ssl_options.")),
    ...readTlsOptions(given.managementTlsOptions, "management.ssl."),
    ca: ca && toFile(ca),
    verify: ca !== undefined,
  };
}

function readPathPrefix({ managementPathPrefix: given }: Gathered): Pick<ManagementConfig, "pathPrefix"> {
  const path = given?.text.replace(/^\/|\/$/g, "") ?? "";
  if (given === undefined || path === "") return {};
  if (/^(\/[\w~-][\w.~-]*)+$/.test(`/${path}`)) return { pathPrefix: `/${path}` };
  throw bad(given, "is not a path", { instead: "write /mq, with letters, digits and . _ ~ -" });
}

function readHsts({ managementHsts: given }: Gathered): Pick<ManagementConfig, "hstsPolicy"> {
  if (given === undefined) return {};
  if (/^[\t -~]+$/.test(given.text)) return { hstsPolicy: given.text };
  throw bad(given, "is not the value of an HTTP header", { instead: "write max-age=31536000" });
}

function readUrl({ managementUrl: given }: Gathered): string | undefined {
  if (given === undefined) return undefined;
  const url = URL.parse(given.text);
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url.origin;
  // The text itself is not shown: it may hold a password.
  throw bad(given, "is not a valid origin", { instead: "write https://mq.example, without a path" });
}
