// One connection's links to Service Bus entities: finds what an address names, checks that a token allows it, and makes the end
// of the link here.
import {
  ErrorCondition,
  fields,
  lookup,
  ReceiverSettleMode,
  type Source,
  TerminusExpiryPolicy,
  textOf,
  type Value,
} from "@amqp/codec10";
import { errorOf, type Receiver, type Sender } from "@amqp/engine10";
import { Coordinator } from "../../amqp10/coordinator.ts";
import type { ConnectionNodes, NodeConnection } from "../../amqp10/nodes.ts";
import { Transactions } from "../../amqp10/transactions.ts";
import type { Log } from "../../logger.ts";
import { Authorizations } from "../auth/authorizations.ts";
import { CBS, openCbs } from "../auth/cbs.ts";
import type { Authorization } from "../auth/sas.ts";
import { inNamespace, type Part, parseAddress, withoutNamespace } from "../entities/addresses.ts";
import { allows, DISABLED, disabled, type Entities, missing, type Node } from "../entities/entities.ts";
import type { IdleEntities } from "../entities/idle.ts";
import type { EntityRecords } from "../entities/records.ts";
import type { Target } from "../entities/target.ts";
import type { TopicExchanges } from "../exchanges.ts";
import { isSessionId, SESSION_ID_TOO_LONG } from "../message.ts";
import type { Store } from "../nats/store.ts";
import type { Queue } from "../queue/queue.ts";
import type { Session, Sessions } from "../queue/sessions.ts";
import { committer } from "./commit.ts";
import { Consumer } from "./consumer.ts";
import { openManagement } from "./management.ts";
import { type EntityTransactions, Publisher } from "./publisher.ts";
import { type Answer, AnswerLinks, RequestLink, type RequestNode } from "./requests.ts";

export interface Shared {
  readonly entities: Entities;
  readonly records: EntityRecords;
  readonly idle: IdleEntities;
  readonly exchanges: TopicExchanges;
  readonly store: Store;
  readonly log: Log;
  /** What a token allows that comes from this address; a sentence where it allows nothing. */
  authorize(token: string, remote: string): Promise<Authorization | string>;
  /** Whether clients of this address may sign with the key that everybody knows. */
  isOpenTo(remote: string): boolean;
}

export class ServiceBusConnection implements ConnectionNodes {
  readonly #shared: Shared;
  readonly #connection: NodeConnection;
  readonly #authorizations: Authorizations = new Authorizations();
  readonly #answers: AnswerLinks = new AnswerLinks();
  readonly #transactions: EntityTransactions;
  /** Requests in transactions that are still running: a discharge waits for their results. */
  readonly #enlisted: Set<Promise<void>> = new Set<Promise<void>>();
  /** Its client has shown that it is one of Service Bus. */
  #isOurs: boolean = false;

  constructor(shared: Shared, connection: NodeConnection) {
    this.#shared = shared;
    this.#connection = connection;
    const { store, log } = shared;
    this.#transactions = new Transactions(committer(store, log), TRANSACTION_TIMEOUT, () =>
      log.warn({ peer: connection.remote }, "a transaction was idle for too long, and rolled back"),
    );
  }

  attach(link: Receiver | Sender): boolean {
    const terminus = link.role ? link.peer?.target : link.peer?.source;
    if (link.role && terminus?.type === "coordinator") return this.#attachCoordinator(link);
    if (terminus === undefined || terminus.type === "coordinator" || terminus.address === undefined) return false;
    const { path, part } = parseAddress(terminus.address);
    if (path === CBS) {
      this.#isOurs = true;
      const { log } = this.#shared;
      const { remote: peer } = this.#connection;
      const authorize = (token: string): Promise<Authorization | string> => this.#shared.authorize(token, peer);
      const refused = (reason: string): void => log.warn({ peer, reason }, "token refused");
      this.#attachNode(link, openCbs(this.#authorizations, authorize, refused));
      return true;
    }
    const node = this.#find(path);
    if (node !== undefined) this.#attachTo(link, node, path, part);
    else if (this.#isOurs) this.#connection.finish(this.#attachLate(link, path, part));
    return node !== undefined || this.#isOurs;
  }

  #find(path: string): Node | undefined {
    if (path !== withoutNamespace(path)) return undefined; // another one's
    return this.#shared.entities.find(inNamespace(this.#authorizations.namespace ?? "", path));
  }

  /** Another replica may have made the entity a moment ago. */
  async #attachLate(link: Receiver | Sender, path: string, part: Part): Promise<void> {
    try {
      await this.#shared.records.read(inNamespace(this.#authorizations.namespace ?? "", entityOf(path)));
    } catch (error) {
      link.refuse(errorOf(ErrorCondition.INTERNAL_ERROR, this.#connection.broke(error).text));
      return;
    }
    const node = this.#find(path);
    if (link.detached) return;
    if (node === undefined) link.refuse(errorOf(ErrorCondition.NOT_FOUND, missing(path)));
    else this.#attachTo(link, node, path, part);
  }

  #attachTo(link: Receiver | Sender, node: Node, path: string, part: Part): void {
    if (part === "management") {
      const { store, records } = this.#shared;
      const [authorizations, transactions, connection] = [this.#authorizations, this.#transactions, this.#connection];
      this.#attachNode(link, openManagement({ path, node, store, records, authorizations, transactions, connection }));
      node.links.add(link, "Manage");
    } else this.#attachEntity(link, node, path);
  }

  failTransaction(txnId: Uint8Array, reason: string): void {
    this.#transactions.fail(txnId, reason);
  }

  #enlist(txnId: Uint8Array, answer: Promise<Answer>): void {
    const done = answer.then(({ status, description }) => {
      this.#enlisted.delete(done);
      if (status >= 400) this.#connection.failTransaction(txnId, description);
    });
    this.#enlisted.add(done);
  }

  closed(): void {
    this.#authorizations.close();
  }

  /** The transactions of a client that puts tokens are over entities, those of any other over queues and exchanges. */
  #attachCoordinator(link: Receiver): boolean {
    if (!this.#isOurs) return false;
    new Coordinator(link, {
      transactions: this.#transactions,
      idle: () => Promise.all(this.#enlisted),
      finish: (work) => this.#connection.finish(work),
      broke: (error) => this.#connection.broke(error),
    }).start();
    return true;
  }

  #attachNode(link: Receiver | Sender, node: RequestNode): void {
    if (link.role) {
      const requests = new RequestLink(link, node, this.#answers, (txnId, answer) => this.#enlist(txnId, answer));
      link.context = requests;
      link.accept();
      requests.start();
    } else {
      link.context = this.#answers.add(link, node.path);
      link.accept();
    }
  }

  /** @param isVia an entity was named before, through which the client sends to this one */
  #attachEntity(link: Receiver | Sender, node: Node, path: string, isVia = false): void {
    const { target, queue, sessions, settings, links } = node;
    const right = link.role ? "Send" : "Listen";
    const unauthorized = this.#authorizations.check(path, right);
    if (unauthorized !== undefined) {
      link.refuse(errorOf(ErrorCondition.UNAUTHORIZED_ACCESS, unauthorized));
      return;
    }
    if (!allows(settings.options.status, right)) {
      link.refuse(errorOf(DISABLED, disabled(path, settings.options.status)));
      return;
    }
    this.#authorizations.guard(link, path, right);
    links.add(link, right);
    if (link.role) {
      const destination = isVia ? undefined : textOf(lookup(link.peer?.properties, DESTINATION));
      if (destination !== undefined) this.#attachVia(link, parseAddress(destination).path);
      else if (target === undefined) refuse(link, `nobody can send to '${path}': send to its queue or topic`);
      else this.#attachPublisher(link, target);
    } else if (queue === undefined) refuse(link, `'${path}' is a topic: receive from one of its subscriptions`);
    else if (queue.isForwarding) refuse(link, `'${path}' forwards its messages: receive them where they go`);
    else {
      const filter = sessionFilter(link.peer?.source);
      if (filter === undefined && sessions === undefined) this.#connection.finish(this.#attachConsumer(link, queue));
      else if (filter === undefined) refuse(link, `'${path}' requires sessions: accept one`);
      else if (sessions === undefined) refuse(link, `'${path}' has no sessions: receive without one`);
      else if (!isSessionId(filter ?? "")) refuse(link, SESSION_ID_TOO_LONG);
      else this.#connection.finish(this.#attachSession(link, sessions, filter));
    }
  }

  /**
   * A client sends to one entity through another, so that it can settle messages of that one in the same transaction. Here a transaction
   * has any entities: what is sent goes to its destination at once.
   */
  #attachVia(link: Receiver, path: string): void {
    const node = this.#find(path);
    if (node === undefined) link.refuse(errorOf(ErrorCondition.NOT_FOUND, missing(path)));
    else this.#attachEntity(link, node, path, true);
  }

  #attachPublisher(link: Receiver, target: Target): void {
    const { store } = this.#shared;
    const destination = lookup(link.peer?.properties, DESTINATION);
    const publisher = new Publisher(link, target, store, this.#transactions, this.#connection);
    link.context = publisher;
    // Python's client asks for second, and then does not settle.
    link.accept({
      rcvSettleMode: ReceiverSettleMode.FIRST,
      maxMessageSize: BigInt(target.maxMessageSize),
      properties: destination === undefined ? undefined : fields({ [DESTINATION]: destination }),
    });
    publisher.start();
  }

  async #attachConsumer(link: Sender, queue: Queue): Promise<void> {
    try {
      await queue.open();
    } catch (error) {
      link.refuse(errorOf(ErrorCondition.INTERNAL_ERROR, this.#connection.broke(error).text));
      return;
    }
    this.#startConsumer(link, queue, undefined);
  }

  /** `wanted`: null for any session. */
  async #attachSession(link: Sender, sessions: Sessions, wanted: string | null): Promise<void> {
    try {
      const session = await (wanted === null
        ? sessions.acceptNext(timeoutOf(link), () => !link.detached, this.#connection)
        : sessions.accept(wanted, this.#connection));
      if (session !== undefined) this.#startConsumer(link, session.queue, session);
      else if (wanted === null) link.refuse(errorOf(TIMEOUT, "no session has messages that is not locked"));
      else link.refuse(errorOf(CANNOT_BE_LOCKED, `another client has the session '${wanted}'`));
    } catch (error) {
      link.refuse(errorOf(ErrorCondition.INTERNAL_ERROR, this.#connection.broke(error).text));
    }
  }

  #startConsumer(link: Sender, queue: Queue, session: Session | undefined): void {
    const consumer = new Consumer(link, queue, this.#transactions, this.#connection, session);
    link.context = consumer;
    const { address } = link.peer?.source ?? {};
    const source = { address, expiryPolicy: TerminusExpiryPolicy.LINK_DETACH };
    const size = { maxMessageSize: BigInt(this.#shared.store.maxMessageSize) };
    if (session === undefined) link.accept({ source, ...size });
    else {
      const filter = fields({ [SESSION_FILTER]: session.id });
      const properties = fields({ [LOCKED_UNTIL]: toTicks(session.until) });
      link.accept({ source: { ...source, filter }, properties, ...size });
    }
    if (link.detached) consumer.detached({ by: "peer" });
    else consumer.credited();
  }
}

const DESTINATION = "com.microsoft:transfer-destination-address";
const SESSION_FILTER = "com.microsoft:session-filter";
const LOCKED_UNTIL = "com.microsoft:locked-until-utc";
const TIMEOUT = "com.microsoft:timeout";
const CANNOT_BE_LOCKED = "com.microsoft:session-cannot-be-locked";
/** As in Azure, milliseconds. */
const TRANSACTION_TIMEOUT = 120_000;
/** How long a client waits for a session that does not say so, milliseconds. */
const PATIENCE = 60_000;

/** The session that a client wants, null for any; undefined where it wants none. */
function sessionFilter(source: Source | undefined): string | null | undefined {
  const value = lookup(source?.filter, SESSION_FILTER);
  const plain = typeof value === "object" && value !== null && "type" in value ? value.value : value;
  return plain === null ? null : textOf(plain as Value | undefined);
}

function timeoutOf(link: Sender): number {
  const timeout = lookup(link.peer?.properties, TIMEOUT);
  const plain = typeof timeout === "object" && timeout !== null && "type" in timeout ? timeout.value : timeout;
  return typeof plain === "number" || typeof plain === "bigint" ? Number(plain) : PATIENCE;
}

/** A time as .NET counts it: in units of 100 ns since the year 1. */
function toTicks(milliseconds: number): bigint {
  return BigInt(Math.floor(milliseconds)) * 10_000n + 621_355_968_000_000_000n;
}

function refuse(link: Receiver | Sender, text: string): void {
  link.refuse(errorOf(ErrorCondition.NOT_ALLOWED, text));
}

/** The path without the dead-letter queue. */
function entityOf(path: string): string {
  return path.replace(/\/\$deadletterqueue$/, "");
}
