// An AMQP 1.0 connection to a simulated gateway, with the frames of Microsoft's SDK for .NET.

import type { ProtocolConnection, Transport } from "@amqp/protocols";
import {
  type Entries,
  encodeMessage,
  fields,
  lookup,
  Message,
  type MessageInput,
  ReceiverSettleMode,
  SenderSettleMode,
  textOf,
  toDescribed,
  typed,
  type Value,
} from "../../../../codec10/src/index.ts";
import {
  Engine,
  type Event,
  type IncomingDelivery,
  type Receiver,
  type Sender,
  type StateInput,
} from "../../../../engine10/src/index.ts";
import { violate } from "../site.ts";
import { at, time } from "../time.ts";
import { type BusGateway, SHUTDOWN_TIMEOUT_MS, STOP_REASON } from "./site.ts";

export const LATENCY_MS = 1;
/** After this time a client gives up its connection, and tries another gateway. */
const REQUEST_TIMEOUT_MS = 12_000;
const COORDINATOR = "$coordinator";

/** An operation has failed. Its message is the AMQP condition, if there is one. */
export class Failure extends Error {}

export class Client {
  readonly gateway: BusGateway;
  readonly address: string;
  isOpen = true;
  /** Called when the gateway ends a link, or the connection ends. */
  onDetach: (link: Receiver | Sender) => void = () => undefined;
  readonly #engine: Engine;
  readonly #waiting = new Set<(event: Event | undefined) => void>();
  readonly #links = new Map<string, Receiver | Sender>();
  /** The deliveries that links with prefetch have received, and no job has taken. */
  readonly #prefetched = new Map<Receiver, IncomingDelivery[]>();
  readonly #lose = () => void at(time.now + LATENCY_MS, () => this.close());
  #peer: ProtocolConnection | undefined;
  #count = 0;

  private constructor(gateway: BusGateway, address: string) {
    this.gateway = gateway;
    this.address = address;
    const response = Buffer.from("\0RootManageSharedAccessKey\0SAS_KEY_VALUE");
    this.#engine = new Engine({
      containerId: "client",
      client: { mechanism: "PLAIN", response },
      wake: () => at(time.now, () => this.#turn()),
    });
    const transport: Transport = {
      remote: `${address}:1`,
      bufferedOctets: 0,
      write: (chunk) => {
        const copy = Buffer.from(chunk);
        at(time.now + LATENCY_MS, () => this.#receive(copy));
        return true;
      },
      cork: () => undefined,
      uncork: () => undefined,
      pause: () => undefined,
      resume: () => undefined,
      end: this.#lose,
      destroy: this.#lose,
    };
    gateway.sockets.add(this.#lose);
    this.#inGateway(() => {
      this.#peer = gateway.hasEnded ? this.#lose() : gateway.connections.accept(transport);
    });
    this.#engine.open({ properties: fields({ "user-agent": "azsdk-net-Messaging.ServiceBus/7.21.0" }) });
  }

  static async connect(gateway: BusGateway, address = "127.0.0.1") {
    const client = new Client(gateway, address);
    await client.#until((event) => event.type === "open" || undefined);
    return client;
  }

  /** Drops the socket. */
  close() {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.gateway.sockets.delete(this.#lose);
    this.#inGateway(() => this.#peer?.closed());
    this.#engine.disconnected();
    this.#turn();
    for (const check of this.#waiting) check(undefined);
  }

  /** Records a job on this connection, until the returned function is called. */
  startJob(name: string, isAwaited: () => boolean) {
    const job = { name, address: this.address, isAwaited: () => this.isOpen && isAwaited() };
    this.gateway.jobs.add(job);
    return () => void this.gateway.jobs.delete(job);
  }

  /** A stop that closes a connection before its timeout must leave no job of that address unfinished. */
  #checkStop() {
    const { stoppedAt, jobs } = this.gateway;
    if (stoppedAt === undefined || time.now >= stoppedAt + SHUTDOWN_TIMEOUT_MS) return;
    for (const { name, address, isAwaited } of jobs)
      if (address === this.address && isAwaited()) violate(`a stop waits for the whole job: ${name}`);
  }

  async send(address: string, message: MessageInput, txnId?: Uint8Array) {
    await this.#transfer(await this.#sender(address), message, txnId);
  }

  /** Completes a message and sends another in one transaction. */
  async completeAndSend(delivery: IncomingDelivery, address: string, message: MessageInput) {
    const coordinator = await this.#sender(COORDINATOR);
    const ask = (request: Parameters<typeof toDescribed>[0]) =>
      this.#transfer(coordinator, { body: { type: "amqp-value", value: toDescribed(request) } });
    const declared = await ask({ type: "declare" });
    if (declared.type !== "declared") throw new Error(`a declare was answered with ${declared.type}`);
    const { txnId } = declared;
    await this.send(address, message, txnId);
    await this.settle(delivery, { type: "transactional-state", txnId, outcome: { type: "accepted" } });
    await ask({ type: "discharge", txnId, fail: false });
  }

  async #transfer(link: Sender, message: MessageInput, txnId?: Uint8Array) {
    const options = txnId && { state: { type: "transactional-state", txnId } as const };
    link.send(Buffer.from(`${this.#count++}`), [encodeMessage(message)], undefined, options);
    const state = await this.#until(
      (event) => (event.type === "outcome" && event.link === link ? event.state : undefined),
      link,
    );
    const outcome = state.type === "transactional-state" ? state.outcome : state;
    if (outcome?.type === "rejected") throw new Failure(outcome.error?.condition);
    return state;
  }

  /** Returns the link for this address, which is attached if necessary. A session's link may wait for any time. */
  async receiver(address: string, filter?: Entries, { deletes = false } = {}): Promise<Receiver> {
    const known = this.#links.get(`from ${address}`);
    if (known?.attached) return known as Receiver;
    const link = this.#begin().receiver(`${this.#count++}`, {
      source: { address, filter },
      ...(deletes ? { sndSettleMode: SenderSettleMode.SETTLED } : { rcvSettleMode: ReceiverSettleMode.SECOND }),
    });
    this.#links.set(`from ${address}`, link);
    return await this.#until(
      (event) => (event.type === "attached" && event.link === link && link.peer?.source ? link : undefined),
      link,
      filter && Number.POSITIVE_INFINITY,
    );
  }

  /**
   * Keeps credit for so many messages beyond the one that is asked for. Returns the link's buffer, which is lost with
   * the link.
   */
  prefetch(link: Receiver, count: number): readonly IncomingDelivery[] {
    const buffer: IncomingDelivery[] = [];
    this.#prefetched.set(link, buffer);
    link.grant(count);
    return buffer;
  }

  async receive(link: Receiver, timeoutMs?: number, { credit = 1 } = {}): Promise<IncomingDelivery> {
    link.grant(credit);
    const buffer = this.#prefetched.get(link);
    if (link.attached && buffer?.[0] !== undefined) return buffer.shift() as IncomingDelivery;
    return await this.#until(
      (event) => (event.type === "delivery" && event.link === link ? (buffer?.shift() ?? event) : undefined),
      link,
      timeoutMs,
    );
  }

  async settle(delivery: IncomingDelivery, outcome: StateInput, timeoutMs?: number) {
    delivery.settle(outcome);
    const { state } = await this.#until(
      (event) => (event.type === "settled" && event.deliveries.includes(delivery) ? event : undefined),
      delivery.link,
      timeoutMs,
    );
    if (state?.type === "rejected" && state.error !== undefined) throw new Failure(state.error.condition);
  }

  /** Resolves to the body of the answer from an entity's $management node. */
  async manage(entity: string, operation: string, body: Record<string, Value>): Promise<Entries> {
    const address = `${entity}/$management`;
    const [answers, requests] = [await this.receiver(address), await this.#sender(address)];
    const request = encodeMessage({
      applicationProperties: [["operation", `com.microsoft:${operation}`]],
      body: { type: "amqp-value", value: typed("map", Object.entries(body)) },
    });
    requests.send(Buffer.from(`${this.#count++}`), [request]);
    const delivery = await this.receive(answers);
    const answer = new Message(delivery.message);
    delivery.settle({ type: "accepted" });
    if (lookup(answer.applicationProperties, "statusCode") !== 200)
      throw new Failure(textOf(lookup(answer.applicationProperties, "errorCondition")));
    return plain(answer.body?.value);
  }

  async #sender(address: string): Promise<Sender> {
    const known = this.#links.get(`to ${address}`) as Sender | undefined;
    const link = known?.attached
      ? known
      : this.#begin().sender(`${this.#count++}`, {
          target: address === COORDINATOR ? { type: "coordinator" } : { type: "target", address },
        });
    this.#links.set(`to ${address}`, link);
    return link.credit > 0 ? link : await this.#until(() => (link.credit > 0 ? link : undefined), link);
  }

  #begin() {
    if (!this.isOpen) throw new Failure("the connection has ended");
    return this.#engine.begin();
  }

  /** Resolves to the first result of `find`. Rejects if the link or the connection ends first. */
  #until<T>(
    find: (event: Event) => T | undefined,
    link?: Receiver | Sender,
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.isOpen || link?.detached) return reject(new Failure("the link has ended"));
      const timer = Number.isFinite(timeoutMs) ? setTimeout(() => this.close(), timeoutMs) : undefined;
      const check = (event: Event | undefined) => {
        const found = event && find(event);
        if (found !== undefined) resolve(found);
        else if (event === undefined) reject(new Failure("the connection has ended"));
        else if (event.type === "detach" && event.link === link)
          reject(new Failure(event.error?.condition ?? "the link has ended"));
        else return;
        clearTimeout(timer);
        this.#waiting.delete(check);
      };
      this.#waiting.add(check);
    });
  }

  #inGateway(task: () => void) {
    at(time.now + LATENCY_MS, task, this.gateway.core.link.process);
  }

  #receive(chunk: Buffer) {
    if (!this.isOpen) return;
    if (chunk.includes(STOP_REASON)) this.#checkStop();
    this.#engine.feed(chunk);
    this.#turn();
  }

  #turn() {
    for (let event = this.#engine.next(); event !== undefined; event = this.#engine.next()) {
      if (event.type === "delivery") this.#prefetched.get(event.link)?.push(event);
      if (event.type === "detach") this.onDetach(event.link);
      for (const check of this.#waiting) check(event);
    }
    const output = Buffer.concat(this.#engine.takeOutput());
    if (output.length > 0 && this.isOpen) this.#inGateway(() => this.#peer?.receive(output));
    if (this.#engine.closed) this.close();
  }
}

/** Returns an AMQP value without its type. */
export function plain<T>(value: unknown): T {
  return (typeof value === "object" && value !== null && "value" in value ? value.value : value) as T;
}
