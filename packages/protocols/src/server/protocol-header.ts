/**
 * Which protocol a client speaks, by the octets that it sends first: `AMQP` and a version (AMQP 0-9-1 4.2.2, 1.0 2.2),
 * or those of another protocol that shares the port.
 *
 * `AMQP x 1 0 0` is AMQP 1.0 with any protocol id. Unrecognized bytes and silent clients go to AMQP 0-9-1, which
 * answers an unknown header with its own.
 */

import type { Refusal } from "@amqp/core/ports";
import { Deadline } from "@amqp/util";
import type { AwaitJobs, Protocol, ProtocolConnection, Services, SharedProtocol } from "./protocol.ts";
import type { Transport } from "./transport.ts";

const PROTOCOL_NAME = Buffer.from("AMQP");
const NO_BYTES: Buffer = Buffer.alloc(0);
const HEADER_BYTES = 8;
const VERSION_1_0 = Buffer.from([1, 0, 0]);

export interface Protocols {
  readonly amqp091: Protocol;
  readonly amqp10: Protocol;
  /** Asked before AMQP is assumed. */
  readonly others?: readonly SharedProtocol[] | undefined;
}

/** The protocol that finds out which one is spoken. */
export function byProtocolHeader(protocols: Protocols): Protocol {
  return { accept: (transport, services) => new UndecidedConnection(protocols, transport, services) };
}

class UndecidedConnection implements ProtocolConnection {
  readonly #protocols: Protocols;
  readonly #transport: Transport;
  readonly #services: Services;
  readonly #timer: Deadline;
  #octets: Buffer = NO_BYTES;
  #decided: ProtocolConnection | undefined;

  constructor(protocols: Protocols, transport: Transport, services: Services) {
    this.#protocols = protocols;
    this.#transport = transport;
    this.#services = services;
    const late = (): void => this.drop("no protocol header came in time");
    this.#timer = new Deadline(services.limits.handshake, late);
  }

  receive(chunk: Buffer): void {
    if (!this.#services.charge("bytes", chunk.length)) return;
    if (this.#decided !== undefined) {
      this.#decided.receive(chunk);
      return;
    }
    this.#octets = this.#octets.length === 0 ? chunk : Buffer.concat([this.#octets, chunk]);
    const protocol = this.#recognize();
    if (protocol === undefined) return;
    const octets = this.#octets;
    this.#octets = NO_BYTES;
    this.#decide(protocol).receive(octets);
  }

  /** Recognises the protocol by its first bytes. Undefined if more are needed. */
  #recognize(): Protocol | undefined {
    const octets = this.#octets;
    const { amqp091, amqp10, others = [] } = this.#protocols;
    for (const other of others) {
      const isSpoken = other.recognizes(octets);
      if (isSpoken !== false) return isSpoken && other;
    }
    const known = Math.min(octets.length, PROTOCOL_NAME.length);
    if (!octets.subarray(0, known).equals(PROTOCOL_NAME.subarray(0, known))) return amqp091;
    if (octets.length < HEADER_BYTES) return undefined;
    return octets.subarray(PROTOCOL_NAME.length + 1, HEADER_BYTES).equals(VERSION_1_0) ? amqp10 : amqp091;
  }

  drained(): void {
    this.#decided?.drained();
  }

  closed(error?: Error): void {
    this.#connection.closed(error);
  }

  async settled(awaitJobs?: AwaitJobs): Promise<void> {
    await this.#decided?.settled?.(awaitJobs);
  }

  /**
   * Ends the connection with a refusal. Nothing can be said to a client whose protocol is not known, as when the
   * gateway stops just then.
   */
  fail(refusal: Refusal): void {
    if (this.#decided === undefined) this.drop(refusal.text);
    else this.#decided.fail(refusal);
  }

  drop(reason: string): void {
    this.#connection.drop(reason);
  }

  /**
   * A client that ends before it has sent the whole header ends as one of AMQP 0-9-1, which logs whether it sent
   * anything.
   */
  get #connection(): ProtocolConnection {
    if (this.#decided !== undefined) return this.#decided;
    const connection = this.#decide(this.#protocols.amqp091);
    if (this.#octets.length > 0) connection.receive(this.#octets);
    return connection;
  }

  #decide(protocol: Protocol): ProtocolConnection {
    this.#timer.cancel();
    this.#decided = protocol.accept(this.#transport, this.#services);
    return this.#decided;
  }
}
