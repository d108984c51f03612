/** Stored users keep logins on, unless the operator has chosen to serve without them. */
import type { LocalVirtualHost } from "@amqp/core";
import type { AuthOptions, OpenOptions } from "./options.ts";

/** Another gateway has stored the first user while this one serves without logins. Open the broker again. */
export class LoginsRequired extends Error {
  override readonly name: string = "LoginsRequired";
}

/** The auth mode that applies to the bucket of `root`. */
export function authInForce(
  { auth = { kind: "none" }, log, visits }: OpenOptions,
  root: LocalVirtualHost,
  lose: (error: Error) => void,
): AuthOptions {
  if (auth.kind !== "none" || auth.unlessUsers !== true) return auth;
  const { users } = root;
  if (users.entries.size === 0) {
    users.changed = () => {
      if (users.entries.size > 0) lose(new LoginsRequired("another gateway has stored users"));
    };
    return auth;
  }
  if (visits !== true)
    log.warn({}, "logins are required because users are stored: set AMQP_AUTH=none to serve everybody without them");
  return { kind: "users", ...(auth.vhosts && { vhosts: auth.vhosts }), keepsConfigured: true };
}
