/**
 * Logins by the users of NATS: a client's credentials are those of its own connections to NATS, and the account that
 * they belong to is its virtual host (HIP, Security Considerations).
 *
 * The account is verified by a secret message from inside it. All connections with one login share a virtual host.
 */

import { createHash, randomBytes } from "node:crypto";
import type { Health } from "@amqp/core";
import { type FrontEnd, JetStreamUnavailable, type Principal, type VirtualHost } from "@amqp/core/ports";
import type { NatsClient } from "@amqp/jetstream";
import { isAuthorizationError, PeerWatch, permissionViolationIn } from "@amqp/jetstream/internal";
import { atMostUntil, Lifetime, retry } from "@amqp/util";
import { createInbox, type Msg, type NatsConnection } from "@nats-io/nats-core";
import type { AuthenticatedUser, Authenticator, Credentials, LoginRefused } from "./authenticator.ts";
import { RefCounted, type Resource } from "./ref-counted.ts";

/** A login to NATS. */
export type NatsLogin =
  | { readonly kind: "user"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string }
  | { readonly kind: "jwt"; readonly jwt: string; readonly seed: string };

/** The two connections to NATS that one login has. */
export interface NatsPair {
  readonly publishing: NatsClient;
  readonly delivering: NatsClient;
  /** Closes both connections in order. Call it only once. */
  close(): Promise<void>;
}

/** An account as the gateway is in it. */
export interface Account {
  /** A connection of the gateway's own login. */
  readonly connection: NatsConnection;
  /** Opens the virtual host of one login in it; `invalid` is called when that login does not work any more. */
  open(pair: NatsPair, principal: Principal, invalid: () => void): Promise<LoginVirtualHost>;
}

/** An account that clients may log in to; `account` is undefined while the gateway cannot serve it. */
export interface KnownAccount {
  readonly account: Account | undefined;
}

/** The virtual host of an account, as one login may use it. */
export interface LoginVirtualHost extends Resource {
  readonly virtualHost: VirtualHost;
}

interface OpenLogin extends LoginVirtualHost {
  readonly account: string;
}

/** NATS refuses the login. Holds no secret. */
class Denied extends Error {}

/** NATS could not be asked. */
class Unreachable extends JetStreamUnavailable {
  override readonly name: string = "Unreachable";
}

/** Applies to each request to NATS. */
const REQUEST_TIMEOUT_MS = 2_000;
/** How long to wait for a second, possibly conflicting, reply. */
const FURTHER_REPLY_TIMEOUT_MS = 300;
/** The time between attempts to reach a login's connection from inside its account. */
const PROOF_RETRY_INTERVAL_MS = 20;
const MAX_ATTEMPTS = 3;
/** Less than a client's handshake may take by default. */
const RETRY_WINDOW_MS = 8_000;

export class NatsAuthenticator implements Authenticator {
  readonly #accounts: ReadonlyMap<string, KnownAccount>;
  readonly #dial: (login: NatsLogin) => Promise<NatsPair>;
  readonly #health: Health;
  readonly #logins: RefCounted<OpenLogin> = new RefCounted<OpenLogin>(0);

  constructor(
    accounts: ReadonlyMap<string, KnownAccount>,
    dial: (login: NatsLogin) => Promise<NatsPair>,
    health: Health,
  ) {
    this.#accounts = accounts;
    this.#dial = dial;
    this.#health = health;
  }

  async authenticate({ user, password }: Credentials): Promise<AuthenticatedUser | LoginRefused> {
    // NATS may have a user for clients without credentials (`no_auth_user`).
    if (password === "") return { refused: "there is no password" };
    const login = toLogin(user, password);
    if (isLoginRefused(login)) return login;
    // Credentials are not kept in memory.
    const key = createHash("sha256")
      .update(JSON.stringify([user, password]))
      .digest("base64");
    try {
      const { resource, leave } = await this.#logins.use(key, () => this.#openWithRetries(key, login));
      return { virtualHost: resource.virtualHost, user: userOf(login), vhosts: [resource.account], leave };
    } catch (error) {
      if (error instanceof Denied) return { refused: error.message };
      throw error;
    }
  }

  join(frontEnd: FrontEnd): void {
    this.#health.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.#health.leave(frontEnd);
  }

  /** After the connections of clients are closed: closes those to NATS. */
  async close(): Promise<void> {
    await this.#logins.close();
  }

  /** A request or a move to another server may fail while a cluster changes. New connections start afresh. */
  #openWithRetries(key: string, login: NatsLogin): Promise<OpenLogin> {
    const shouldRetry = (error: unknown, failures: number): boolean =>
      !(error instanceof Denied) && failures < MAX_ATTEMPTS;
    return retry(() => this.#open(key, login), { delayMs: 0, timeoutMs: RETRY_WINDOW_MS, shouldRetry });
  }

  async #open(key: string, login: NatsLogin): Promise<OpenLogin> {
    const pair = await this.#dial(login).catch((error: unknown) => {
      const isDenied = isAuthorizationError(error);
      if (isDenied) throw new Denied(`NATS refuses this login: ${error.message}`);
      throw new Unreachable("NATS cannot be reached with a client's login", { cause: error });
    });
    try {
      await Promise.all([pair.publishing, pair.delivering].map(avoidCutOffServer));
      const account = await this.#accountOf(pair);
      const opened = await account.open(pair, { user: userOf(login), vhost: account.name }, () =>
        this.#logins.drop(key),
      );
      return {
        account: account.name,
        virtualHost: opened.virtualHost,
        holdsTransient: false,
        close: async () => {
          await opened.close();
          await pair.close();
        },
      };
    } catch (error) {
      await pair.close();
      const violation = permissionViolationIn(error);
      if (violation !== undefined) {
        throw new Denied(`NATS does not permit this login the ${violation.operation} ${violation.subject}`);
      }
      throw error instanceof Denied
        ? error
        : new Unreachable("the virtual host of a login cannot be opened", { cause: error });
    }
  }

  /**
   * Finds a connection's account. Another client that subscribes to the request's subject in the same account could
   * answer too. So all answers must agree, and the account is proved by a secret that only a connection inside it can
   * have sent.
   */
  async #accountOf(pair: NatsPair): Promise<Account & { readonly name: string }> {
    const connection = pair.publishing;
    const answers: AsyncIterable<Msg> = await connection.requestMany("$SYS.REQ.USER.INFO", "", {
      strategy: "stall",
      maxWait: REQUEST_TIMEOUT_MS,
      stall: FURTHER_REPLY_TIMEOUT_MS,
    });
    const accounts = new Set<string>();
    for await (const answer of answers) {
      const { data } = answer.json<{ data?: { account?: unknown; account_name?: unknown } }>();
      accounts.add(JSON.stringify([data?.account, data?.account_name]));
    }
    const [only, another] = accounts;
    if (only === undefined) throw new Error("NATS did not report this login's account");
    if (another !== undefined) throw new Denied("NATS reported conflicting accounts for this login");
    for (const name of JSON.parse(only) as readonly unknown[]) {
      if (typeof name !== "string") continue;
      const known = this.#accounts.get(name);
      if (known === undefined) continue;
      const { account } = known;
      if (account === undefined) throw new Error(`the account ${name} is not served now`);
      if (await isIn(account.connection, connection)) return { ...account, name };
      if (await isInAfterMove(account.connection, pair)) return { ...account, name };
      throw new Denied("NATS names an account that this login is not in");
    }
    throw new Denied("the login's account is not in AMQP_NATS_ACCOUNTS");
  }
}

/** On a server that is cut off from its cluster, the login's account could not be verified. */
async function avoidCutOffServer(connection: NatsConnection): Promise<void> {
  if (!PeerWatch.isCutOff(connection)) return;
  await connection.reconnect();
  await atMostUntil(REQUEST_TIMEOUT_MS, () => !PeerWatch.isCutOff(connection));
  await connection.flush();
}

/**
 * A proof between two servers may have failed in a partition that is not detected yet. Waits for the detection and
 * repeats it.
 */
async function isInAfterMove(inside: NatsConnection, { publishing, delivering }: NatsPair): Promise<boolean> {
  if (inside.info?.server_id === publishing.info?.server_id) return false;
  await atMostUntil(2 * REQUEST_TIMEOUT_MS, () => PeerWatch.isCutOff(publishing));
  await Promise.all([publishing, delivering].map(avoidCutOffServer));
  return await isIn(inside, publishing);
}

/**
 * Whether two connections are in the same account: a message that one publishes to a secret subject reaches the other.
 * The publish is repeated, because in a cluster the publisher's server drops it until it has learned of the
 * subscription.
 */
async function isIn(inside: NatsConnection, connection: NatsConnection): Promise<boolean> {
  const inbox = createInbox();
  const secret = randomBytes(16).toString("base64url");
  using attempt = new Lifetime();
  return await new Promise<boolean>((resolve, reject) => {
    attempt.after(REQUEST_TIMEOUT_MS, () => resolve(false));
    connection.subscribe(inbox, {
      max: 1,
      callback: (error, message) => {
        if (error === null) resolve(message.string() === secret);
        else reject(error);
      },
    });
    const publish = (): void => {
      try {
        inside.publish(inbox, secret);
      } catch (error) {
        reject(error);
      }
    };
    connection.flush().then(() => {
      publish();
      attempt.every(PROOF_RETRY_INTERVAL_MS, publish);
    }, reject);
  });
}

/** A token is a password without a user; a user's JWT comes with its seed. */
function toLogin(user: string, password: string): NatsLogin | LoginRefused {
  if (user === "") return { kind: "token", token: password };
  if (!/^eyJ[\w-]*\.[\w-]+\.[\w-]+$/.test(user)) return { kind: "user", user, password };
  if (!/^SU[A-Z2-7]{56}$/.test(password)) return { refused: "the password is not the seed of the user JWT" };
  return { kind: "jwt", jwt: user, seed: password };
}

function isLoginRefused(login: NatsLogin | LoginRefused): login is LoginRefused {
  return "refused" in login;
}

/**
 * Returns the name that a message's user-id must equal: the user's name, or the public key of a JWT. A token has no
 * name.
 */
function userOf(login: NatsLogin): string {
  if (login.kind === "user") return login.user;
  if (login.kind === "token") return "";
  // NATS has checked it.
  const claims: unknown = JSON.parse(Buffer.from(login.jwt.split(".")[1] ?? "", "base64url").toString());
  const { sub } = claims as { readonly sub?: unknown };
  return typeof sub === "string" ? sub : "";
}
