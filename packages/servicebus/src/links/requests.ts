// Request-response nodes: $cbs and each entity's $management. A client sends requests on one link and receives answers
// on another. Clients give the reply link a unique address, the node's address, or none. So an answer is routed by
// address, and otherwise to the node's latest link on the same session.

import { type Entries, encodeMessage, Message, type MessageId, symbol, typed, type Value } from "@amqp/codec10";
import type { IncomingDelivery, Receiver, Sender } from "@amqp/engine10";
import {
  Answers,
  type IncomingLink,
  inTransaction,
  type NodeConnection,
  type OutgoingLink,
  type TransactionalState,
} from "@amqp/protocols/shared";
import type { Answer } from "../operations/operation.ts";

const MAX_PENDING_REQUESTS = 100;
/** Their answers hold messages, so only a few of them run or wait for the client at a time. */
const READING_OPERATIONS: readonly string[] = [
  "com.microsoft:peek-message",
  "com.microsoft:receive-by-sequence-number",
];
const MAX_CONCURRENT_READS = 4;

export interface Request {
  readonly operation: string;
  /** The application properties. */
  readonly properties: Entries;
  /** The amqp-value body; null for other body types. */
  readonly body: Value;
  readonly transaction?: TransactionalState;
}

/** The property names of an answer's status, which differ between `$cbs` and `$management`. */
export interface AnswerNames {
  readonly status: string;
  readonly description: string;
  readonly condition: string;
}

/** A connection's reply links. */
export class AnswerLinks {
  readonly #links: Set<AnswerLink> = new Set<AnswerLink>();

  /** @param node the path of the node that answers */
  add(link: Sender, node: string): AnswerLink {
    const added = new AnswerLink(link, node, () => this.#links.delete(added));
    this.#links.add(added);
    return added;
  }

  find(node: string, replyTo: string | undefined, session: object): AnswerLink | undefined {
    const links = [...this.#links].filter((link) => link.node === node).reverse();
    const byAddress = links.filter(({ address }) => replyTo !== undefined && address === replyTo);
    const isSameSession = (link: AnswerLink): boolean => link.session === session;
    return byAddress.find(isSameSession) ?? byAddress[0] ?? links.find(isSameSession) ?? links[0];
  }
}

/** A reply link. Answers wait for its credit. */
export class AnswerLink extends Answers implements OutgoingLink {
  readonly node: string;
  readonly #link: Sender;
  readonly #ended: () => void;

  constructor(link: Sender, node: string, ended: () => void) {
    super(link);
    this.#link = link;
    this.node = node;
    this.#ended = ended;
  }

  /** The client's target address. */
  get address(): string | undefined {
    const target = this.#link.peer?.target;
    return target?.type === "target" ? target.address : undefined;
  }

  get session(): object {
    return this.#link.session;
  }

  outcome(): void {}

  detached(): void {
    this.drop();
    this.#ended();
  }
}

export interface RequestNode {
  readonly path: string;
  readonly names: AnswerNames;
  /** Answers a request. Never rejects. */
  answer(request: Request): Promise<Answer>;
}

/** Receives the pending answer of each request that belongs to a transaction. */
export type Enlist = (txnId: Uint8Array, answer: Promise<Answer>) => void;

/** A request link. Requests are answered in order of completion. */
export class RequestLink implements IncomingLink {
  readonly #link: Receiver;
  readonly #node: RequestNode;
  readonly #answers: AnswerLinks;
  readonly #enlist: Enlist;
  readonly #connection: NodeConnection;
  /** Resolve when the answers of the latest reads have been sent. */
  readonly #reads: Promise<void>[] = [];

  constructor(link: Receiver, node: RequestNode, answers: AnswerLinks, enlist: Enlist, connection: NodeConnection) {
    this.#connection = connection;
    this.#enlist = enlist;
    this.#link = link;
    this.#node = node;
    this.#answers = answers;
  }

  start(): void {
    this.#link.grant(MAX_PENDING_REQUESTS);
  }

  delivery(delivery: IncomingDelivery): void {
    const { state, message } = delivery;
    delivery.settle(inTransaction(state, { type: "accepted" }));
    if (state?.type === "transactional-state") this.#enlist(state.txnId, this.#answer(message, state));
    else void this.#answer(message, undefined);
  }

  detached(): void {}

  async #answer(octets: Uint8Array, transaction: TransactionalState | undefined): Promise<Answer> {
    let id: MessageId | undefined;
    let replyTo: string | undefined;
    let answer: Answer;
    let release: (() => void) | undefined;
    const sent = Promise.withResolvers<void>();
    try {
      const message = new Message(octets);
      ({ messageId: id, replyTo } = message.properties ?? {});
      const properties = message.applicationProperties ?? [];
      const operation = properties.find(([name]) => name === "operation")?.[1];
      const { body } = message;
      const value = body?.type === "amqp-value" ? body.value : null;
      if (typeof operation === "string" && READING_OPERATIONS.includes(operation)) await this.#turnToRead(sent.promise);
      release = this.#connection.input.hold(octets.length);
      const answering = this.#node.answer({
        operation: typeof operation === "string" ? operation : "",
        properties,
        body: value,
        ...(transaction !== undefined && { transaction }),
      });
      // An orderly close lets it finish.
      this.#connection.finish(answering);
      answer = await answering;
    } catch (error) {
      answer = {
        status: 400,
        description: `the request is malformed: ${String(error)}`,
        condition: "amqp:decode-error",
      };
    }
    release?.();
    const link = this.#answers.find(this.#node.path, replyTo, this.#link.session);
    // Grant credit only after the answer is sent, so that unread answers cannot fill the memory.
    const onSent = (): void => {
      sent.resolve();
      this.#link.grant(1);
    };
    if (link === undefined) onSent();
    else link.send(encode(id, answer, this.#node.names), onSent);
    return answer;
  }

  async #turnToRead(sent: Promise<void>): Promise<void> {
    if (this.#reads.push(sent) <= MAX_CONCURRENT_READS) return;
    await this.#reads.shift();
    await this.#connection.ready();
  }
}

function encode(correlationId: MessageId | undefined, answer: Answer, names: AnswerNames): Uint8Array {
  const { status, description, condition, body = [] } = answer;
  return encodeMessage({
    properties: { correlationId },
    applicationProperties: [
      [names.status, status],
      [names.description, description],
      ...(condition === undefined ? [] : [[names.condition, symbol(condition)] as const]),
    ],
    body: { type: "amqp-value", value: typed("map", body) },
  });
}
