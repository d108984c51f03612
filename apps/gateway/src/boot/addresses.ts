/** The addresses of a running gateway, as clients write them. */
import type { Config } from "../config/config.ts";
import type { Gateway } from "./boot.ts";

/** Where clients reach a broker. An address that is not served is undefined. */
export interface Addresses {
  /** The URL for AMQP 0-9-1 and 1.0 clients. It contains no credentials. */
  readonly url: string;
  /** The URL for AMQP clients that use TLS. */
  readonly tlsUrl?: string | undefined;
  /** The connection string for Azure Service Bus clients, with the emulator's key. */
  readonly connectionString: string;
  /** The management page. Its HTTP API is under `/api`. */
  readonly managementUrl?: string | undefined;
  /** Serves `/metrics` and the health checks. */
  readonly opsUrl?: string | undefined;
  readonly natsUrl: string;
}

export const EMULATOR_KEY = "SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE";

export function addressesOf(gateway: Gateway, { management, ops }: Config): Addresses {
  const { host, port, tlsPort, managementPort, managementTlsPort, opsPort, nats } = gateway;
  const tlsUrl = toUrl("amqps", host, tlsPort);
  const plain = port === undefined ? "" : ";UseDevelopmentEmulator=true";
  return {
    url: toUrl("amqp", host, port) ?? tlsUrl ?? "",
    tlsUrl,
    connectionString: `Endpoint=${toUrl("sb", host, port ?? tlsPort)};${EMULATOR_KEY}${plain}`,
    managementUrl:
      toUrl("http", management?.host, managementPort) ?? toUrl("https", management?.host, managementTlsPort),
    opsUrl: toUrl("http", ops?.host, opsPort),
    natsUrl: nats.join(","),
  };
}

function toUrl(scheme: string, host: string | undefined, port: number | undefined): string | undefined {
  if (host === undefined || port === undefined) return undefined;
  // Windows cannot connect to the address that means "all".
  const reachable = host === "0.0.0.0" || host === "::" ? "127.0.0.1" : host;
  return `${scheme}://${reachable.includes(":") ? `[${reachable}]` : reachable}:${port}`;
}
