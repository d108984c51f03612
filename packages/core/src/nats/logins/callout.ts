/**
 * Answers nats-server's auth callout. The gateway connects with a random ticket, and the answer gives that connection
 * its permissions, so users change without a reload of the server. Every other login is refused.
 */
import { randomBytes } from "node:crypto";
import { type Msg, type NatsConnection, nkeys, type Subscription } from "@nats-io/nats-core";
import type { Log } from "../../logger.ts";

const TICKET_PREFIX = "amqp-ticket-";
/** The account of a server without logins: the same streams are served with and without users. */
const GLOBAL_ACCOUNT = "$G";
const NO_LIMITS = { subs: -1, data: -1, payload: -1 } as const;

interface AuthorizationRequest {
  readonly user_nkey: string;
  readonly server_id: { readonly id: string };
  readonly connect_opts: { readonly auth_token?: string };
}

/** A token for NATS that stays valid for reconnects until it is revoked. */
export interface Ticket {
  readonly token: string;
  revoke(): void;
}

export class AuthCallout {
  readonly #issuer: ReturnType<typeof nkeys.fromSeed>;
  readonly #issuerKey: string;
  readonly #subscription: Subscription;
  readonly #tickets: Map<string, { readonly name: string; readonly allow: readonly string[] }> = new Map();

  constructor(connection: NatsConnection, issuerSeed: string, log: Log) {
    this.#issuer = nkeys.fromSeed(Buffer.from(issuerSeed));
    this.#issuerKey = this.#issuer.getPublicKey();
    this.#subscription = connection.subscribe("$SYS.REQ.USER.AUTH", {
      callback: (error, message) => {
        try {
          if (error !== null) throw error;
          this.#answer(message);
        } catch (err) {
          log.warn({ err }, "a login to NATS could not be answered");
        }
      },
    });
  }

  /** `allow`: the subjects that the connection may publish to. NATS reads an empty list as all subjects. */
  issue(name: string, allow: readonly string[]): Ticket {
    const token = TICKET_PREFIX + randomBytes(32).toString("base64url");
    this.#tickets.set(token, { name, allow });
    return { token, revoke: () => this.#tickets.delete(token) };
  }

  close(): void {
    this.#subscription.unsubscribe();
  }

  #answer(message: Msg): void {
    const [, claims = ""] = message.string().split(".");
    const request: AuthorizationRequest = JSON.parse(Buffer.from(claims, "base64url").toString()).nats;
    const {
      user_nkey: sub,
      server_id: server,
      connect_opts: { auth_token: token = "" },
    } = request;
    const ticket = this.#tickets.get(token);
    if (ticket === undefined) {
      // An empty answer refuses. A ticket may be another worker's; if none answers, the server refuses it after its
      // timeout.
      if (!token.startsWith(TICKET_PREFIX)) message.respond();
      return;
    }
    const { name, allow } = ticket;
    const user = { type: "user", version: 2, pub: { allow }, sub: { allow: ["_INBOX.>"] }, ...NO_LIMITS };
    const jwt = this.#sign({ sub, aud: GLOBAL_ACCOUNT, name, nats: user });
    message.respond(this.#sign({ sub, aud: server.id, nats: { type: "authorization_response", version: 2, jwt } }));
  }

  #sign(claims: object): string {
    const signed = [
      { typ: "JWT", alg: "ed25519-nkey" },
      { iss: this.#issuerKey, ...claims },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${signed}.${Buffer.from(this.#issuer.sign(Buffer.from(signed))).toString("base64url")}`;
  }
}
