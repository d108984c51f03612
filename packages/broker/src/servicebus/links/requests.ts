// Nodes that answer requests: $cbs and the $management of each entity. A client sends requests on one link and gets the
// answers on another. Clients differ in how they name the latter: some give each a reply address of its own, some the node's
// for all, some none. So an answer goes by the address, else to the latest link of that node on the same session.
import { type Entries, encodeMessage, Message, type MessageId, symbol, typed, type Value } from "@amqp/codec10";
import type { IncomingDelivery, Receiver, Sender } from "@amqp/engine10";
import { Answers } from "../../amqp10/answers.ts";
import type { IncomingLink, OutgoingLink } from "../../amqp10/link-connection.ts";
import { inTransaction, type TransactionalState } from "../../amqp10/transactions.ts";

/** Requests that a client may send before the first is answered. */
const CREDIT = 100;

export interface Answer {
  readonly status: number;
  readonly description: string;
  /** The error condition by which clients know what is wrong. */
  readonly condition?: string;
  readonly body?: Entries;
}

export interface Request {
  readonly operation: string;
  /** The application properties. */
  readonly properties: Entries;
  /** The body, where it is a value. */
  readonly body: Value;
  /** It belongs to a transaction. */
  readonly transaction?: TransactionalState;
}

/** How the status is called in an answer: `$cbs` and `$management` differ. */
export interface AnswerNames {
  readonly status: string;
  readonly description: string;
  readonly condition: string;
}

/** The links of a connection on which answers go. */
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
    const near = (link: AnswerLink): boolean => link.session === session;
    return byAddress.find(near) ?? byAddress[0] ?? links.find(near) ?? links[0];
  }
}

/** A link on which answers go; they wait for its credit. */
export class AnswerLink implements OutgoingLink {
  readonly node: string;
  readonly #link: Sender;
  readonly #ended: () => void;
  readonly #answers: Answers;

  constructor(link: Sender, node: string, ended: () => void) {
    this.#link = link;
    this.#answers = new Answers(link);
    this.node = node;
    this.#ended = ended;
  }

  /** What the client calls its end. */
  get address(): string | undefined {
    const target = this.#link.peer?.target;
    return target?.type === "target" ? target.address : undefined;
  }

  get session(): object {
    return this.#link.session;
  }

  /** See {@link Answers.send}. */
  send(answer: Uint8Array, gone: () => void): void {
    this.#answers.send(answer, gone);
  }

  credited(): void {
    this.#answers.credited();
  }

  outcome(): void {}

  detached(): void {
    this.#answers.drop();
    this.#ended();
  }
}

export interface RequestNode {
  readonly path: string;
  readonly names: AnswerNames;
  /** Never rejects. */
  answer(request: Request): Promise<Answer>;
}

/** Receives the pending answer of each request that belongs to a transaction. */
export type Enlist = (txnId: Uint8Array, answer: Promise<Answer>) => void;

/** The link on which requests come. They are answered as they are done. */
export class RequestLink implements IncomingLink {
  readonly #link: Receiver;
  readonly #node: RequestNode;
  readonly #answers: AnswerLinks;
  readonly #enlist: Enlist;

  constructor(link: Receiver, node: RequestNode, answers: AnswerLinks, enlist: Enlist) {
    this.#enlist = enlist;
    this.#link = link;
    this.#node = node;
    this.#answers = answers;
  }

  start(): void {
    this.#link.grant(CREDIT);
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
    try {
      const message = new Message(octets);
      ({ messageId: id, replyTo } = message.properties ?? {});
      const properties = message.applicationProperties ?? [];
      const operation = properties.find(([name]) => name === "operation")?.[1];
      const { body } = message;
      const value = body?.type === "amqp-value" ? body.value : null;
      answer = await this.#node.answer({
        operation: typeof operation === "string" ? operation : "",
        properties,
        body: value,
        ...(transaction !== undefined && { transaction }),
      });
    } catch (error) {
      answer = {
        status: 400,
        description: `the request is malformed: ${String(error)}`,
        condition: "amqp:decode-error",
      };
    }
    const link = this.#answers.find(this.#node.path, replyTo, this.#link.session);
    // Not before the answer has left: whoever does not read answers must not fill the memory with them.
    const gone = (): void => this.#link.grant(1);
    if (link === undefined) gone();
    else link.send(encode(id, answer, this.#node.names), gone);
    return answer;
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
