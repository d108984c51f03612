// From the first octet to the AMQP header of both sides: protocol headers and SASL (AMQP 2.2, 5.3), for either side.
// Each step defines what may arrive next. Nothing is read while the host has to decide.
import {
  ErrorCondition,
  encodeProtocolHeader,
  type Performative,
  type ProtocolHeader,
  ProtocolId,
  SaslCode,
} from "@amqp/codec10";
import { type ErrorInput, errorOf } from "./inputs.ts";
import type { Outbox } from "./outbox.ts";

/** How a server lets clients in. */
export interface ServerSecurity {
  /** The SASL mechanisms on offer, the best first. */
  readonly mechanisms: readonly string[];
  /** Whether a client may leave out SASL. */
  readonly saslOptional?: boolean;
}

/** How a client logs in. */
export interface ClientSecurity {
  readonly mechanism: string;
  readonly response?: Uint8Array;
  readonly hostname?: string;
}

/**
 * The expected input: a header that starts everything, a SASL frame, the host, or the AMQP header after SASL. `done`:
 * AMQP frames follow. `refused`: nothing does.
 */
type Step = "start" | Performative["type"] | "host" | "secured" | "done" | "refused";

export class Handshake {
  readonly #outbox: Outbox;
  readonly #server: ServerSecurity | undefined;
  readonly #client: ClientSecurity | undefined;
  readonly #refuse: (error: ErrorInput) => void;
  #step: Step = "start";

  /** Neither `server` nor `client`: a client without SASL. `refuse` is told why there will be no connection. */
  constructor(
    outbox: Outbox,
    server: ServerSecurity | undefined,
    client: ClientSecurity | undefined,
    refuse: (error: ErrorInput) => void,
  ) {
    this.#outbox = outbox;
    this.#server = server;
    this.#client = client;
    this.#refuse = refuse;
    if (server === undefined) this.#header(client === undefined ? ProtocolId.AMQP : ProtocolId.SASL);
  }

  get done(): boolean {
    return this.#step === "done";
  }

  /** The host is to decide. */
  get held(): boolean {
    return this.#step === "host";
  }

  /** A protocol header comes next, and no frame. */
  get headerNext(): boolean {
    return this.#step === "start" || this.#step === "secured";
  }

  /** This side has sent its AMQP header: an open may follow. */
  get mayOpen(): boolean {
    if (this.#server !== undefined) return this.done;
    return this.done || this.#step === "secured" || (this.#step === "start" && this.#client === undefined);
  }

  /** A protocol header came. */
  header({ protocolId, major, minor, revision }: ProtocolHeader): void {
    if (!this.#expected(protocolId) || major !== 1 || minor !== 0 || revision !== 0) {
      // AMQP 2.2: answered by a header that would have been taken.
      if (this.#server !== undefined) this.#header(this.#step === "start" ? ProtocolId.SASL : ProtocolId.AMQP);
      const got = `protocol ${protocolId}, version ${major}.${minor}.${revision}`;
      this.#fail(ErrorCondition.FRAMING_ERROR, `${got}, is not supported: use SASL, then AMQP 1.0.0`);
      return;
    }
    if (this.#server !== undefined) this.#header(protocolId);
    if (protocolId === ProtocolId.AMQP) {
      this.#step = "done";
    } else if (this.#server === undefined) {
      this.#step = "sasl-mechanisms";
    } else {
      this.#outbox.frame(0, { type: "sasl-mechanisms", saslServerMechanisms: this.#server.mechanisms });
      this.#step = "sasl-init";
    }
  }

  /** A SASL frame came. */
  frame(frame: Performative): void {
    const expected = frame.type === this.#step || (frame.type === "sasl-outcome" && this.#step === "sasl-challenge");
    if (!expected) {
      this.#fail(ErrorCondition.ILLEGAL_STATE, `${frame.type} where ${this.#step} is expected`);
      return;
    }
    switch (frame.type) {
      case "sasl-init":
        if (!this.#server?.mechanisms.includes(frame.mechanism)) {
          this.authenticated(SaslCode.AUTH, `the mechanism ${frame.mechanism} is not offered`);
          return;
        }
        this.#step = "host";
        this.#outbox.emit({
          type: "sasl-init",
          mechanism: frame.mechanism,
          response: frame.initialResponse,
          hostname: frame.hostname,
        });
        break;
      case "sasl-response":
        this.#step = "host";
        this.#outbox.emit({ type: "sasl-response", response: frame.response });
        break;
      case "sasl-mechanisms":
        this.#init(frame.saslServerMechanisms);
        break;
      case "sasl-challenge":
        this.#step = "host";
        this.#outbox.emit({ type: "sasl-challenge", challenge: frame.challenge });
        break;
      case "sasl-outcome":
        if (frame.code === SaslCode.OK) {
          this.#header(ProtocolId.AMQP);
          this.#step = "secured";
        } else this.#fail(ErrorCondition.UNAUTHORIZED_ACCESS, `the login was refused with SASL code ${frame.code}`);
        break;
    }
  }

  /** The server's host wants to know more. */
  challenge(challenge: Uint8Array): void {
    if (!this.held) return;
    this.#outbox.frame(0, { type: "sasl-challenge", challenge });
    this.#step = "sasl-response";
  }

  /** The client's host answers a challenge. */
  respond(response: Uint8Array): void {
    if (!this.held) return;
    this.#outbox.frame(0, { type: "sasl-response", response });
    this.#step = "sasl-challenge";
  }

  /** The server's host has decided. */
  authenticated(code: number, why: string): void {
    this.#outbox.frame(0, { type: "sasl-outcome", code });
    if (code === SaslCode.OK) this.#step = "secured";
    else this.#fail(ErrorCondition.UNAUTHORIZED_ACCESS, why);
  }

  #init(mechanisms: readonly string[]): void {
    const { mechanism, response, hostname } = this.#client as ClientSecurity;
    if (!mechanisms.includes(mechanism)) {
      this.#fail(ErrorCondition.UNAUTHORIZED_ACCESS, `the server offers ${mechanisms.join(", ")}, not ${mechanism}`);
      return;
    }
    this.#outbox.frame(0, { type: "sasl-init", mechanism, initialResponse: response, hostname });
    this.#step = "sasl-challenge";
  }

  #expected(protocolId: number): protocolId is ProtocolId {
    if (this.#step === "secured") return protocolId === ProtocolId.AMQP;
    if (protocolId === ProtocolId.SASL) return this.#server !== undefined || this.#client !== undefined;
    if (protocolId !== ProtocolId.AMQP) return false;
    return this.#server === undefined ? this.#client === undefined : this.#server.saslOptional === true;
  }

  #header(protocolId: ProtocolId): void {
    this.#outbox.writer.raw(encodeProtocolHeader(protocolId));
  }

  #fail(condition: string, why: string): void {
    this.#step = "refused";
    this.#refuse(errorOf(condition, why));
  }
}
