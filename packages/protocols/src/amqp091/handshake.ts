/**
 * The handshake from the protocol header to connection.open-ok (AMQP 4.2.2, class 10), under the deadline and limits
 * for an unauthenticated client.
 *
 *   header ─► starting ─► authenticating ─► tuning ─► opening ─► (entering) ─► over
 *
 * It sends the server's offer, reads the client's SASL login and capabilities, checks the tuning and reports refusals.
 */

import { decodeTable, type FieldsOf, type FieldTable, type FieldValue, FRAME_MIN_SIZE, getField } from "@amqp/codec";
import { type Refusal, refuse, serves, textIn } from "@amqp/core/ports";
import { Deadline } from "@amqp/util";
import type { Credentials, LoginRefused } from "../auth/authenticator.ts";
import { ANONYMOUS_LOGIN, RABBITMQ_VERSION } from "../server/identity.ts";
import { allowedMechanisms, type Login, NO_CERTIFICATE } from "../server/login.ts";
import type { Services } from "../server/protocol.ts";
import type { Outcome } from "./channel/command-queue.ts";
import type { Outbox } from "./outbox.ts";

/** The connection that is to be opened. */
export interface HandshakeConnection {
  readonly services: Services;
  readonly outbox: Outbox;
  readonly login: Login;
  /** The client's address and port. */
  readonly remote: string;
  /** Who the client is by its certificate. */
  readonly certificateUser: Omit<Credentials, "peer"> | undefined;
  readonly offersExternal: boolean;
  warn(fields: object, text: string): void;
  /** While the authenticator is asked, or a virtual host is opened, nothing is received. */
  pauseLogin(): void;
  resumeLogin(): void;
  /** Both sides keep to this from now on. */
  tuned(tuning: Tuning): void;
  /** connection.open was accepted, for that virtual host. */
  opened(vhost: string): void;
  /** Closes it with an error. */
  fail(refusal: Refusal): void;
  /** Ends its socket without an answer. */
  drop(reason: string): void;
}

/** The values that connection.tune negotiates. */
export interface Tuning {
  readonly channelMax: number;
  /** Octets of a whole frame. */
  readonly frameMax: number;
  /** Seconds; 0 = none. */
  readonly heartbeat: number;
}

export type HandshakeState = "header" | "starting" | "authenticating" | "tuning" | "opening" | "entering" | "over";

/** Advertised only where honoured (HIP §4.1). */
const CAPABILITIES = [
  "publisher_confirms",
  "basic.nack",
  "consumer_cancel_notify",
  "connection.blocked",
  "per_consumer_qos",
  "authentication_failure_close",
];

/** RabbitMQ federates a queue only from a server that announces consumer priorities. */
const PROFILE_CAPABILITIES = [...CAPABILITIES, "exchange_exchange_bindings", "consumer_priorities", "direct_reply_to"];

/**
 * With this product name the server also reports a RabbitMQ version. kombu, and so Celery, limits a consumer by
 * `basic.qos` with `global` only on RabbitMQ 3.3 or later, whose meaning of that flag this server shares.
 */
const RABBITMQ = "RabbitMQ";

export class Handshake {
  readonly #connection: HandshakeConnection;
  #timer: Deadline;
  #state: HandshakeState = "header";
  #client: ClientProperties = NO_CLIENT;

  constructor(connection: HandshakeConnection) {
    this.#connection = connection;
    this.#timer = new Deadline(connection.services.limits.handshake, () => this.#late());
  }

  get state(): HandshakeState {
    return this.#state;
  }

  /** Incoming frames must wait until the login is decided or the virtual host is open. */
  get isWaiting(): boolean {
    return this.#state === "authenticating" || this.#state === "entering";
  }

  get client(): ClientProperties {
    return this.#client;
  }

  /** The protocol header was received: answers with connection.start. */
  start(): void {
    const { outbox, services } = this.#connection;
    this.#state = "starting";
    const capabilities = serves(services.profile, "routed-bindings") ? PROFILE_CAPABILITIES : CAPABILITIES;
    const serverProperties: FieldTable = [
      ["capabilities", { type: "table", value: capabilities.map((name) => [name, { type: "bool", value: true }]) }],
      ["cluster_name", longstr(services.clusterName)],
      ["information", longstr("AMQP 0-9-1 on NATS JetStream. Licensed under the Apache License 2.0.")],
      ["platform", longstr(`Node.js ${process.versions.node}`)],
      ["product", longstr(services.product)],
      ["version", longstr(services.product === RABBITMQ ? RABBITMQ_VERSION : services.version)],
    ];
    outbox.method(0, "connection.start", {
      versionMajor: 0,
      versionMinor: 9,
      serverProperties,
      mechanisms: this.#mechanisms.join(" "),
      locales: "en_US",
    });
  }

  /** The client's properties and its login, which the authenticator decides about. */
  startOk({ clientProperties, mechanism, response }: FieldsOf<"connection.start-ok">): Outcome {
    if (this.#state !== "starting") return this.unexpected();
    const { login, remote } = this.#connection;
    const isOffered = this.#mechanisms.includes(mechanism);
    const credentials = isOffered ? readCredentials(mechanism, response, this.#connection) : undefined;
    if (credentials === "malformed") {
      login.failed();
      return refuse("login-malformed", { wanted: mechanism });
    }
    this.#client = toClientProperties(clientProperties);
    this.#state = "authenticating";
    this.#connection.pauseLogin();
    if (credentials === undefined) {
      login.failed();
      return this.#loginRefused(mechanism, { refused: isOffered ? NO_CERTIFICATE : "this mechanism is not offered" });
    }
    const decided = (refused: LoginRefused | undefined): Refusal | undefined =>
      refused === undefined ? this.#authenticated() : this.#loginRefused(mechanism, refused);
    const answer = login.authenticate({
      ...credentials,
      mechanism,
      peer: remote,
    });
    return answer instanceof Promise ? answer.then(decided) : decided(answer);
  }

  tuneOk(tuning: FieldsOf<"connection.tune-ok">): Outcome {
    if (this.#state !== "tuning") return this.unexpected();
    const refusal = checkTuning(this.#connection.services.limits, tuning);
    if (refusal !== undefined) return refusal;
    this.#state = "opening";
    this.#connection.tuned(tuning);
    return undefined;
  }

  open({ virtualHost }: FieldsOf<"connection.open">): Outcome {
    if (this.#state !== "opening") return this.unexpected();
    const entered = this.#connection.login.enter(virtualHost);
    if (!(entered instanceof Promise)) return this.#entered(virtualHost, entered);
    this.#state = "entering";
    this.#connection.pauseLogin();
    return entered.then((isThere) => {
      if (this.#state !== "entering") return undefined;
      const refusal = this.#entered(virtualHost, isThere);
      if (refusal === undefined) this.#connection.resumeLogin();
      return refusal;
    });
  }

  /** The refusal of a method that the connection's state does not allow. */
  unexpected(): Refusal {
    return refuse("unexpected-method", { present: this.#state === "over" ? "running" : this.#state });
  }

  /** Called when the handshake has succeeded or failed, or the connection has ended. */
  end(): void {
    this.#state = "over";
    this.#timer.cancel();
  }

  /** AMQPLAIN is what php-amqplib sends. */
  get #mechanisms(): readonly string[] {
    const { services, offersExternal } = this.#connection;
    const others = [...(this.#offersAnonymous ? ["ANONYMOUS"] : []), ...(offersExternal ? ["EXTERNAL"] : [])];
    return allowedMechanisms(services, ["PLAIN", "AMQPLAIN", ...others]);
  }

  get #offersAnonymous(): boolean {
    const { profile, authenticator, anonymousAsGuest } = this.#connection.services;
    return (
      anonymousAsGuest === true || (serves(profile, "anonymous-mechanism") && authenticator.acceptsAnonymous === true)
    );
  }

  #entered(virtualHost: string, isThere: boolean): Refusal | undefined {
    if (!isThere) return this.#connection.login.refusalOf(virtualHost);
    const refusal = this.#connection.login.open();
    if (refusal !== undefined) return { ...refusal, text: textIn(refusal, virtualHost || "/") };
    this.end();
    this.#connection.opened(virtualHost);
    return undefined;
  }

  #authenticated(): undefined {
    if (this.#state !== "authenticating") return undefined;
    const { outbox, services } = this.#connection;
    this.#state = "tuning";
    const { channelMax, frameMax, heartbeat } = services.limits;
    outbox.method(0, "connection.tune", { channelMax, frameMax, heartbeat });
    this.#connection.resumeLogin();
    return undefined;
  }

  /** A client that would not understand connection.close here is dropped after a while. */
  #loginRefused(mechanism: string, { refused: reason, user }: LoginRefused): Refusal | undefined {
    if (this.#state !== "authenticating") return undefined;
    this.#connection.warn({ mechanism, reason, user }, "login refused");
    if (this.#client.authenticationFailureClose) return refuse("login-refused", { wanted: mechanism });
    this.#timer.cancel();
    const { refusal } = this.#connection.services.limits;
    this.#timer = new Deadline(refusal, () => this.#connection.drop("its login was refused"));
    return undefined;
  }

  #late(): void {
    if (this.#state === "header") this.#connection.drop("no protocol header came in time");
    else this.#connection.fail(refuse("handshake-late", { present: `${this.#connection.services.limits.handshake}` }));
  }
}

/** The client's properties from start-ok that affect what it is sent. */
export interface ClientProperties {
  /** All that it says. */
  readonly all: FieldTable;
  /** The client's own name for the connection, or empty. */
  readonly name: string;
  readonly product: string;
  readonly consumerCancelNotify: boolean;
  readonly connectionBlocked: boolean;
  /**
   * The client understands connection.close as a refused login (RabbitMQ's extension). Others take it for a network
   * failure.
   */
  readonly authenticationFailureClose: boolean;
}

const NO_CLIENT: ClientProperties = {
  all: [],
  name: "",
  product: "",
  consumerCancelNotify: false,
  connectionBlocked: false,
  authenticationFailureClose: false,
};

function toClientProperties(properties: FieldTable): ClientProperties {
  return {
    all: properties,
    name: oneLine(getField(properties, "connection_name")),
    product: oneLine(getField(properties, "product")),
    consumerCancelNotify: hasCapability(properties, "consumer_cancel_notify"),
    connectionBlocked: hasCapability(properties, "connection.blocked"),
    authenticationFailureClose: hasCapability(properties, "authentication_failure_close"),
  };
}

function hasCapability(properties: FieldTable, name: string): boolean {
  const capabilities = getField(properties, "capabilities");
  return capabilities?.type === "table" && getField(capabilities.value, name)?.value === true;
}

/** Makes a name from an unauthenticated client safe to log: one line of limited length. */
function oneLine(field: FieldValue | undefined): string {
  if (field?.type !== "longstr" || typeof field.value !== "string") return "";
  return field.value.replace(/\p{Cc}/gu, " ").slice(0, 100);
}

/** `password` is a secret. */
interface UserAndPassword {
  readonly user: string;
  readonly password: string;
}

/** The login that a response carries; `undefined` if there is none. */
function readCredentials(
  mechanism: string,
  response: Buffer,
  connection: HandshakeConnection,
): UserAndPassword | "malformed" | undefined {
  // Another identity that the response asks for is ignored, as in RabbitMQ.
  if (mechanism === "EXTERNAL") return connection.certificateUser;
  if (mechanism === "ANONYMOUS") return ANONYMOUS_LOGIN;
  if (mechanism === "PLAIN") return readPlain(response);
  if (mechanism === "AMQPLAIN") return readAmqplain(response);
  return undefined;
}

/** RFC 4616: authorization identity NUL user NUL password */
function readPlain(response: Buffer): UserAndPassword | "malformed" {
  const first = response.indexOf(0);
  if (first < 0) return "malformed";
  const second = response.indexOf(0, first + 1);
  if (second < 0 || response.indexOf(0, second + 1) >= 0) return "malformed";
  return { user: response.toString("utf8", first + 1, second), password: response.toString("utf8", second + 1) };
}

/** A field table without its length. */
function readAmqplain(response: Buffer): UserAndPassword | "malformed" {
  const sized = Buffer.allocUnsafe(4 + response.length);
  sized.writeUInt32BE(response.length, 0);
  response.copy(sized, 4);
  let table: FieldTable;
  try {
    table = decodeTable(sized);
  } catch {
    return "malformed";
  }
  const user = getField(table, "LOGIN");
  const password = getField(table, "PASSWORD");
  if (user?.type !== "longstr" || password?.type !== "longstr") return "malformed";
  return { user: utf8(user.value), password: utf8(password.value) };
}

function utf8(value: string | Uint8Array): string {
  return typeof value === "string" ? value : Buffer.from(value).toString("utf8");
}

/**
 * Whether tune-ok keeps within the offer (AMQP 1.4.2.6). A channel-max or frame-max of 0 means "no limit" and so is
 * above any offer; any heartbeat is accepted, as RabbitMQ does.
 */
function checkTuning(offer: Tuning, answer: Tuning): Refusal | undefined {
  const channelMax = checkMaximum("channel_max", offer.channelMax, answer.channelMax);
  if (channelMax !== undefined) return channelMax;
  if (answer.frameMax > 0 && answer.frameMax < FRAME_MIN_SIZE) {
    return refuse("tune-too-low", {
      argument: "frame_max",
      wanted: `${answer.frameMax}`,
      present: `${FRAME_MIN_SIZE}`,
    });
  }
  return checkMaximum("frame_max", offer.frameMax, answer.frameMax);
}

function checkMaximum(argument: string, offered: number, wanted: number): Refusal | undefined {
  if (wanted > 0 && wanted <= offered) return undefined;
  return refuse("tune-too-high", {
    argument,
    wanted: wanted === 0 ? "no limit (0)" : `${wanted}`,
    present: `${offered}`,
  });
}

function longstr(value: string): FieldValue {
  return { type: "longstr", value };
}
