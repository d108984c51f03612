/** RabbitMQ's AMQP URIs. No error and no result except {@link AmqpUri.password} contains a password. */

/** A shovel or one of its URIs is refused. The message names the cause. */
export class InvalidShovel extends Error {}

export interface AmqpUri {
  readonly isTls: boolean;
  /** Empty: this broker, without a connection. */
  readonly host: string;
  readonly port: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly vhost: string;
  readonly query: Readonly<Record<string, string>>;
  /** The URI without its password. */
  readonly shown: string;
}

export const PASSWORD_MASK = "******";
/** The query parameters that name files on the gateway's machine. */
export const FILE_PARAMETERS = ["cacertfile", "certfile", "keyfile"] as const;

const URI =
  /^(amqps?):\/\/(?:([^:@/?#]*)(?::([^@/?#]*))?@)?(\[[\da-fA-F:.]+\]|[\w.-]*)(?::(\d{1,5}))?(?:\/([^/?#@]*))?(?:\?([^#@]*))?$/;
const NUMBER = /^\d{1,9}$/;
const PARAMETERS: ReadonlyMap<string, RegExp> = new Map([
  ["heartbeat", NUMBER],
  ["connection_timeout", NUMBER],
  ["channel_max", NUMBER],
  ["frame_max", NUMBER],
  ["auth_mechanism", /^(plain|amqplain|external)$/i],
  ["verify", /^verify_(peer|none)$/],
  ["server_name_indication", /^[\w.-]+$/],
  // Node.js always matches a certificate's names as HTTPS does.
  ["customize_hostname_check", /^https$/],
  // Has no effect on a client in RabbitMQ either.
  ["fail_if_no_peer_cert", /^(true|false)$/],
  ...FILE_PARAMETERS.map((name) => [name, /./] as const),
]);

/** `name` is the field that errors name. @throws InvalidShovel */
export function parseUri(text: string, name: string): AmqpUri {
  const [, scheme, user, password, host = "", port, vhost, search] = (/^\P{Cc}*$/u.test(text) && URI.exec(text)) || [];
  if (scheme === undefined || Number(port ?? 1) < 1 || Number(port) > 65_535)
    throw new InvalidShovel(
      `${name} is not an AMQP URI: write amqp://USER:PASSWORD@HOST:PORT/VHOST with each part percent-encoded, or amqp:///VHOST for this broker`,
    );
  const query = Object.fromEntries(new URLSearchParams(search));
  for (const [key, value] of Object.entries(query))
    if (PARAMETERS.get(key)?.test(value) !== true)
      throw new InvalidShovel(
        PARAMETERS.has(key)
          ? `${name} has an invalid ${key}`
          : `${name} has a parameter that is not supported: use ${[...PARAMETERS.keys()].join(", ")}`,
      );
  if (host === "" && (port !== undefined || (user !== undefined && !password)))
    throw new InvalidShovel(`${name} has no host, so it needs no port, and a user only with a password`);
  const decoded = (part: string | undefined): string | undefined => {
    try {
      return part && decodeURIComponent(part);
    } catch {
      throw new InvalidShovel(`${name} is not percent-encoded`);
    }
  };
  const isTls = scheme === "amqps";
  return {
    isTls,
    host: host.replace(/^\[|\]$/g, "").toLowerCase(),
    port: Number(port ?? (isTls ? 5671 : 5672)),
    user: decoded(user),
    password: decoded(password),
    vhost: decoded(vhost) || "/",
    query,
    shown: password ? text.replace(`:${password}@`, `:${PASSWORD_MASK}@`) : text,
  };
}

/** Whether a list of `HOST`, `HOST:PORT` and `*` admits the URI. One without a host needs no entry. */
export function isAllowed({ host, port }: AmqpUri, hosts: readonly string[]): boolean {
  const name = host.includes(":") ? `[${host}]` : host;
  return host === "" || ["*", name, `${name}:${port}`].some((entry) => hosts.includes(entry));
}
