/**
 * Logins without authentication: any user name and password are accepted, to the one flat namespace (HIP, Security
 * Considerations) and to every other virtual host that the operator allows. This is the default mode, which the gateway
 * serves only on loopback unless configured otherwise.
 */

import type { FrontEnd, VirtualHost } from "@amqp/core/ports";
import {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLocalClient,
  type LoginRefused,
} from "./authenticator.ts";
import type { Reference } from "./ref-counted.ts";

type Use = Reference<{ readonly virtualHost: VirtualHost }>;

/** Virtual hosts beside `/`, by name; undefined: there is none of that name. */
export type FindVirtualHost = (vhost: string) => Use | undefined | Promise<Use | undefined>;

export class AnonymousAuthenticator implements Authenticator {
  readonly acceptsAnonymous: boolean = true;
  readonly #virtualHost: VirtualHost;
  readonly #find: FindVirtualHost;

  constructor(virtualHost: VirtualHost, find: FindVirtualHost = () => undefined) {
    this.#virtualHost = virtualHost;
    this.#find = find;
  }

  authenticate({ user }: Credentials): AuthenticatedUser {
    return {
      virtualHost: this.#virtualHost,
      user,
      vhosts: [],
      enter: (vhost) => {
        const toUser = ({ resource, leave }: Use): AuthenticatedUser => {
          return { virtualHost: resource.virtualHost, user, vhosts: [vhost], leave };
        };
        const found = this.#find(vhost);
        if (found instanceof Promise) return found.then((late) => late && toUser(late));
        return found === undefined ? undefined : toUser(found);
      },
      leave: () => undefined,
    };
  }

  join(frontEnd: FrontEnd): void {
    this.#virtualHost.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.#virtualHost.leave(frontEnd);
  }
}

/** Accepts any login from this machine. Clients at other addresses may use only Service Bus entities. */
export function localOnly(anonymous: AnonymousAuthenticator, root: VirtualHost): Authenticator {
  const refusal: LoginRefused = {
    refused: "only Service Bus is served to other machines: set AMQP_USER or AMQP_ALLOW_ANONYMOUS=1 for other clients",
  };
  return {
    serviceBusHost: root,
    authenticate: (credentials) => (isLocalClient(credentials) ? anonymous.authenticate(credentials) : refusal),
    join: (frontEnd) => anonymous.join(frontEnd),
    leave: (frontEnd) => anonymous.leave(frontEnd),
  };
}
