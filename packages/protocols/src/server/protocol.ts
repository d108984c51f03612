/**
 * The port between the server and a wire protocol: what a protocol implements, and what the server does for each of its
 * connections.
 *
 * A connection is given its transport as soon as the socket is accepted, before the TLS handshake, so that both
 * handshakes are under the same limits and the same clock. It reads the octets from the first one on, its protocol
 * header included.
 *
 * Where a port serves several protocols, choosing one by the eight octets of the header is itself a `Protocol`: its
 * connection gathers these octets, lets the chosen protocol accept the same transport with the same services, and hands
 * over the octets read so far by `receive`.
 */

import type { Log, Profile, Refusal, RefusalName, Traffic } from "@amqp/core/ports";
import type { Authenticator } from "../auth/authenticator.ts";
import type { CertificateLogin } from "./certificate-name.ts";
import type { ProtocolName } from "./connection-registry.ts";
import type { Limits } from "./limits.ts";
import type { Transport } from "./transport.ts";

/** A wire protocol that the ports of a broker can serve. */
export interface Protocol {
  accept(transport: Transport, services: Services): ProtocolConnection;
}

/** A protocol that shares a port with AMQP: it is chosen by the octets that a client sends first. */
export interface SharedProtocol extends Protocol {
  /** Whether a client that begins so speaks it; undefined: these octets are too few to tell. */
  recognizes(octets: Buffer): boolean | undefined;
}

/** A connection, as the server knows it. */
export interface ProtocolConnection {
  /** The next octets, in any partition. */
  receive(chunk: Buffer): void;
  /** `write` had returned false, and now everything has been written. */
  drained(): void;
  /** The socket is closed, from whichever side; nothing comes after it. */
  closed(error?: Error): void;
  /**
   * The gateway stops. Resolves when what the client has sent and received is settled, or that takes too long;
   * {@link fail} tells the client.
   * Missing where clients do not wait for that.
   */
  settled?(
    awaitJobs?: (jobs: {
      /** The client's `address:port`. The connections of one address wait for each other's jobs. */
      readonly remote?: string;
      readonly hasConsumers: boolean;
      areFinished(): boolean;
    }) => Promise<void>,
  ): Promise<void>;
  /** Closes the connection with an error that its client can read. */
  fail(refusal: Refusal): void;
  /** Ends the socket without an answer; `reason` is for the log. */
  drop(reason: string): void;
}

/** The services that the server provides to one connection. */
export interface Services {
  /** The connection's number on its port, for the log. */
  readonly id: string;
  readonly limits: Limits;
  readonly log: Log;
  readonly authenticator: Authenticator;
  /** The version that is reported to clients. */
  readonly version: string;
  /** The product name that AMQP 0-9-1 clients are told. Libraries choose their behaviour by it. */
  readonly product: string;
  readonly clusterName: string;
  readonly profile?: Profile | undefined;
  /** Offers SASL ANONYMOUS, and checks it as the login `guest:guest`. */
  readonly anonymousAsGuest?: boolean | undefined;
  /** SASL EXTERNAL logs in the stored user that this part of a verified certificate names. */
  readonly certificateLogin?: CertificateLogin | undefined;
  /** The SASL mechanisms that may log users in; all of them if absent. */
  readonly mechanisms?: readonly string[] | undefined;
  /** Where the connection counts what it carries, until it is {@link closed}. Called once. */
  countTraffic(protocol: ProtocolName): Traffic;
  /**
   * Milliseconds that this connection's login has to wait after others of that user from its address have failed, on
   * whatever port; undefined where that is more than `atMost`, and the login is to be refused.
   */
  loginDelay(atMost: number, user?: string): number | undefined;
  /**
   * Records a failed login. If the password is given, a repeat of the same credentials delays nobody. `knownUser` is
   * set if that user exists.
   */
  loginFailed(credentials?: { readonly user: string; readonly password?: string }, knownUser?: string): void;
  /**
   * Counts what the client uses before its login against the budget of all such clients. False if the connection was
   * dropped.
   */
  charge(resource: "bytes" | "sessions" | "links", amount: number): boolean;
  /** Counts as a failed login, but delays no other: SDKs also present tokens that have just expired. */
  tokenRefused(): void;
  /** Records in the statistics that a user who has logged in was refused a connection. */
  userRefused(name: RefusalName, user: string): void;
  /** The handshake is complete: from now on the connection counts as that user's. Refuses where a limit is reached. */
  opened(user: string): Refusal | undefined;
  /** The connection ends, once; `released` resolves when everything that it held is given back. */
  ending(released: Promise<void>): void;
  /** The connection has ended its socket: it no longer counts. */
  closed(): void;
  /** Records in the statistics that a refusal closed a channel or a connection. */
  refused(name: RefusalName, text?: string, facts?: Pick<Refusal, "needsProfile">): void;
}

/**
 * Resolves when a stopping connection need not wait for jobs any longer. A job is a client's work on a message that it
 * has received.
 */
export type AwaitJobs = NonNullable<Parameters<Required<ProtocolConnection>["settled"]>[0]>;
