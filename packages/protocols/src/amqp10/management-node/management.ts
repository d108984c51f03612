// The node /management: RabbitMQ 4's way to declare queues, exchanges and bindings over AMQP 1.0.
// A client sends requests on one link and gets the responses on another of the same name: HTTP's methods, paths and
// status codes, with AMQP values for bodies. Requests are answered one after the other.
import { CodecError, encodeMessage, Message, type MessageId, type Value } from "@amqp/codec10";
import type { DetachEvent, IncomingDelivery, Receiver, Sender } from "@amqp/engine10";
import type { IncomingLink, LinkConnection, OutgoingLink, ResponseLink } from "../link-connection.ts";
import { Answers } from "./answers.ts";
import { type Answer, answer, badRequest } from "./management-requests.ts";

/** Requests that a client may send before the first is answered. */
const LINK_CREDIT = 100;

/**
 * All gateways keep queue arguments in memory, so requests are limited, as the frame size limits them in AMQP 0-9-1.
 */
const MAX_REQUEST_BYTES = 128 * 1024;

const NULL_BODY = [0x00, 0x53, 0x77, 0x40];

/** The link on which requests come. */
export class Requests implements IncomingLink {
  readonly #link: Receiver;
  readonly #connection: LinkConnection;
  #latest: Promise<void> = Promise.resolve();

  constructor(link: Receiver, connection: LinkConnection) {
    this.#link = link;
    this.#connection = connection;
  }

  start(): void {
    this.#link.grant(LINK_CREDIT);
  }

  delivery(delivery: IncomingDelivery): void {
    const { message, state } = delivery;
    const txnId = state?.type === "transactional-state" ? state.txnId : undefined;
    delivery.settle({ type: "accepted" });
    this.#latest = this.#latest.then(() => this.#answer(message, txnId));
    // A discharge waits for the result.
    if (txnId !== undefined) this.#connection.finish(this.#latest);
  }

  detached(): void {}

  async #answer(octets: Uint8Array, txnId: Uint8Array | undefined): Promise<void> {
    let id: MessageId | undefined;
    let answered: Answer;
    try {
      const request = new Message(withoutLeadingNull(octets));
      const { messageId, subject: method, to: target } = request.properties ?? {};
      id = messageId;
      const body = request.body;
      if (octets.length > MAX_REQUEST_BYTES)
        answered = badRequest(`a request may have at most ${MAX_REQUEST_BYTES} bytes`);
      else if (method === undefined || target === undefined)
        answered = badRequest("a request must have its method in 'subject', and its path in 'to'");
      else answered = await answer(this.#connection, method, target, body?.type === "amqp-value" ? body.value : null);
    } catch (error) {
      if (error instanceof CodecError) answered = badRequest(`the request is malformed: ${error.message}`);
      else answered = { status: 500, body: this.#connection.broke(error).text };
    }
    if (txnId !== undefined && answered.status >= 400) {
      this.#connection.failTransaction(txnId, `a management request was answered with status ${answered.status}`);
    }
    const link = this.#connection.responses.get(this.#link.name);
    // Grant credit only once the response has left, so that a client that reads no responses cannot fill the memory.
    const gone = (): void => this.#link.grant(1);
    if (link === undefined) gone();
    else link.send(toResponse(id, answered), gone);
  }
}

/** The link on which responses go; they wait for its credit. */
export class Responses implements OutgoingLink, ResponseLink {
  readonly #link: Sender;
  readonly #answers: Answers;
  readonly #connection: LinkConnection;

  constructor(link: Sender, connection: LinkConnection) {
    this.#link = link;
    this.#answers = new Answers(link);
    this.#connection = connection;
    connection.responses.set(link.name, this);
  }

  send(response: Uint8Array, gone: () => void): void {
    this.#answers.send(response, gone);
  }

  credited(): void {
    this.#answers.credited();
  }

  outcome(): void {}

  detached(_: DetachEvent): void {
    this.#answers.drop();
    if (this.#connection.responses.get(this.#link.name) === this) this.#connection.responses.delete(this.#link.name);
  }
}

/** RabbitMQ's Python client overwrites the header of a request that has no body with an empty body. */
function withoutLeadingNull(request: Uint8Array): Uint8Array {
  return NULL_BODY.every((byte, at) => request[at] === byte) ? request.subarray(NULL_BODY.length) : request;
}

function toResponse(correlationId: MessageId | undefined, { status, body }: Answer): Uint8Array {
  return encodeMessage({
    properties: { subject: String(status), correlationId },
    applicationProperties: [["http:response", "1.1"]],
    body: { type: "amqp-value", value: body as Value },
  });
}
