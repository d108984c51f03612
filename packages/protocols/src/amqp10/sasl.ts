// The login of an AMQP 1.0 connection: the SASL mechanisms on offer, and the check of the client's response.
import { lookup, type Open, SaslCode } from "@amqp/codec10";
import type { SaslInitEvent } from "@amqp/engine10";
import type { Credentials, LoginRefused } from "../auth/authenticator.ts";
import { ANONYMOUS_LOGIN } from "../server/identity.ts";
import { allowedMechanisms, certificateUser, type Login, NO_CERTIFICATE } from "../server/login.ts";
import type { Services } from "../server/protocol.ts";
import type { Transport } from "../server/transport.ts";
import type { ConnectionNodes, Nodes } from "./nodes.ts";

const LOGIN_UNAVAILABLE = "the credentials cannot be checked now";
export const ANONYMOUS: Omit<Credentials, "peer"> = { mechanism: "ANONYMOUS", ...ANONYMOUS_LOGIN };

export function offerSasl(
  services: Services,
  transport: Transport,
  nodes: Nodes | undefined,
): { readonly mechanisms: readonly string[]; readonly saslOptional: boolean } {
  const { authenticator } = services;
  const isAnonymous =
    authenticator.acceptsAnonymous === true || (nodes !== undefined && authenticator.serviceBusHost !== undefined);
  // Proton chooses EXTERNAL whenever it is offered, so a client without a certificate sees it only if PLAIN is off.
  const isExternal =
    certificateUser(services, transport) !== undefined || services.mechanisms?.includes("PLAIN") === false;
  const logins = allowedMechanisms(services, isExternal ? ["EXTERNAL", "PLAIN"] : ["PLAIN"]);
  const mechanisms = [...logins, ...(isAnonymous ? ["ANONYMOUS", ...(nodes?.mechanisms ?? [])] : [])];
  if (!isAnonymous && services.anonymousAsGuest === true) mechanisms.push("ANONYMOUS");
  return { mechanisms, saslOptional: isAnonymous };
}

interface SaslOwner {
  logFields(): object;
  broke(error: unknown): void;
}

export class Sasl {
  isLoggedIn: boolean = false;
  /** The client's password is a Service Bus key. */
  hasKey: boolean = false;
  /** Undefined for a client that skips SASL. */
  mechanism: string | undefined;
  readonly #services: Services;
  readonly #transport: Transport;
  readonly #login: Login;
  readonly #nodes: ConnectionNodes | undefined;
  readonly #owner: SaslOwner;

  constructor(
    services: Services,
    transport: Transport,
    login: Login,
    nodes: ConnectionNodes | undefined,
    owner: SaslOwner,
  ) {
    this.#services = services;
    this.#transport = transport;
    this.#login = login;
    this.#nodes = nodes;
    this.#owner = owner;
  }

  async authenticate({ mechanism, response }: SaslInitEvent): Promise<number> {
    this.mechanism = mechanism;
    const credentials = readCredentials(mechanism, response, certificateUser(this.#services, this.#transport));
    if (credentials === undefined) this.#login.failed();
    const fault = mechanism === "EXTERNAL" ? NO_CERTIFICATE : "its response is malformed";
    const answer: LoginRefused | undefined =
      credentials === undefined ? { refused: fault } : await this.logIn(credentials);
    const { refused, user } = answer ?? {};
    if (refused !== undefined)
      this.#services.log.warn({ ...this.#owner.logFields(), user, mechanism, reason: refused }, "login refused");
    // Clients retry after a temporary failure, but not after bad credentials.
    const failure = refused === LOGIN_UNAVAILABLE ? SaslCode.SYS_TEMP : SaslCode.AUTH;
    if (refused === undefined) this.#transport.authenticated?.();
    return refused === undefined ? SaslCode.OK : failure;
  }

  async logIn(credentials: Omit<Credentials, "peer">): Promise<LoginRefused | undefined> {
    if (credentials === ANONYMOUS && this.#nodes !== undefined && this.#login.admitToServiceBus()) {
      this.isLoggedIn = true;
      return undefined;
    }
    const isKey = async (): Promise<boolean> => {
      this.hasKey = (await this.#nodes?.logIn?.(credentials.user, credentials.password)) === true;
      return this.hasKey;
    };
    const mayBeKey = this.#nodes !== undefined && credentials.mechanism === "PLAIN";
    try {
      const peer = this.#transport.remote;
      const answer = await this.#login.authenticate({ ...credentials, peer }, mayBeKey ? isKey : undefined);
      this.isLoggedIn = answer === undefined;
      return answer;
    } catch (error) {
      this.#owner.broke(error);
      return { refused: LOGIN_UNAVAILABLE };
    }
  }

  /**
   * Microsoft's SDKs, which name their framework, use ANONYMOUS too. Changes and limits of the user guest must not
   * affect them.
   */
  mayBeGuest({ properties }: Open): boolean {
    const isAnonymous = this.mechanism === ANONYMOUS.mechanism && this.#login.isServiceBusOnly;
    return isAnonymous && this.#services.anonymousAsGuest === true && lookup(properties, "framework") === undefined;
  }
}

/**
 * The login that a response carries; undefined for one that is malformed. The other mechanisms on offer name no user.
 */
function readCredentials(
  mechanism: string,
  response: Uint8Array | undefined,
  external: Omit<Credentials, "peer"> | undefined,
): Omit<Credentials, "peer"> | undefined {
  if (mechanism === "EXTERNAL") return external;
  if (mechanism !== "PLAIN") return ANONYMOUS;
  if (response === undefined) return undefined;
  // authorization identity NUL user NUL password (RFC 4616)
  const [, user, password, ...more] = Buffer.from(response).toString("utf8").split("\0");
  return user === undefined || password === undefined || more.length > 0 ? undefined : { mechanism, user, password };
}
