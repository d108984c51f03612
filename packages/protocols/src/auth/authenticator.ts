/**
 * The authentication port: maps credentials to the virtual host that their user may use. Each mode in this folder
 * implements it, independently of the protocol, because the decision belongs to NATS or a token issuer (HIP, Security
 * Considerations). A connection reaches nothing but the virtual host that it is given.
 */
import type { FrontEnd, VirtualHost } from "@amqp/core/ports";
import { isLocal } from "@amqp/util";
import type { User } from "./users/user.ts";

/** The credentials that a client logs in with. `password` is a secret: it is never logged and never sent back. */
export interface Credentials {
  /** The SASL mechanism, for the log: `PLAIN`. */
  readonly mechanism: string;
  readonly user: string;
  readonly password: string;
  /** Its address and port. */
  readonly peer: string;
  /** Whether the client is on this machine. By default, whether `peer` is a loopback address. */
  readonly isLocal?: boolean;
  /** `user` is the name in a certificate that the port has verified, and there is no password. */
  readonly isCertified?: true;
  /** Other spellings of that name. A stored user with one of them is preferred. */
  readonly aliases?: readonly string[];
  /**
   * A stored user is checked against the record that this gateway last saw, without NATS. Such a login may only read
   * health.
   */
  readonly allowsStale?: boolean;
}

export function isLocalClient(credentials: Credentials): boolean {
  return credentials.isLocal ?? isLocal(credentials.peer);
}

/** Why a login is refused: for the log, never for the client. Holds no secret. */
export interface LoginRefused {
  readonly refused: string;
  /** Only a user that exists is named: any other name is a stranger's text, or a password in the wrong field. */
  readonly user?: string;
}

/** A user that is logged in, until {@link leave}. */
export interface AuthenticatedUser {
  /** All that this client can do. */
  readonly virtualHost: VirtualHost;
  /** Its name: what a message's user-id must equal. */
  readonly user: string;
  /** Names of its virtual host, beside `/` and the empty one. */
  readonly vhosts: readonly string[];
  /**
   * A stored user. It must {@link enter} every virtual host, including `/`; until then `virtualHost` only reports
   * health.
   */
  readonly record?: User;
  /** Resolves to the reason when the user's rights are withdrawn. */
  readonly revoked?: Promise<string>;
  /**
   * Returns the same user in another virtual host, which is left separately; undefined: it may use none of that name.
   * Rejects with `InvalidUser` if its rights there cannot be enforced.
   */
  enter?(vhost: string): AuthenticatedUser | undefined | Promise<AuthenticatedUser | undefined>;
  /** After a failed {@link enter}: whether the client may be told that this virtual host exists, but not for it. */
  isRefusedIn?(vhost: string): Promise<boolean>;
  /** When the login expires, milliseconds since the epoch; absent: never. {@link renew} may put it off. */
  readonly expiresAt?: number;
  /** Takes a fresh secret of the same user: resolves to the new {@link expiresAt}. Absent: any secret is accepted. */
  renew?(secret: string): Promise<{ readonly expiresAt: number } | LoginRefused>;
  /** The connection has ended and holds nothing any more; called once. */
  leave(): void;
}

/** Checks logins and finds each user's virtual host. */
export interface Authenticator {
  /** Accepts clients without an identity: SASL ANONYMOUS, or no SASL. */
  readonly acceptsAnonymous?: boolean;
  /**
   * Admits AMQP 1.0 clients without a login, to Service Bus entities only. Their connections are listed in this virtual
   * host.
   */
  readonly serviceBusHost?: VirtualHost;
  /**
   * Accepts or refuses a login. It answers without a promise where it need not ask another system. A promise that
   * rejects is a bug, or NATS that is unreachable, and refuses the login.
   */
  authenticate(credentials: Credentials): AuthenticatedUser | LoginRefused | Promise<AuthenticatedUser | LoginRefused>;
  /** Registers a port, which is told whether any client can be served. */
  join(frontEnd: FrontEnd): void;
  leave(frontEnd: FrontEnd): void;
}

/** Whether a login was refused. */
export function isLoginRefused(answer: object): answer is LoginRefused {
  return "refused" in answer;
}
