// A client of AMQP 1.0 that does its work in transactions, on the engine's client role: rhea has none.
import { connect, type Socket } from "node:net";
import {
  type DeliveryState,
  type Entries,
  encodeMessage,
  type Input,
  Message,
  type MessageInput,
  ReceiverSettleMode,
  toDescribed,
} from "@amqp/codec10";
import {
  Engine,
  type ErrorInput,
  type Event,
  type IncomingDelivery,
  type Receiver,
  type Sender,
  type StateInput,
} from "@amqp/engine10";

const GUEST = { user: "guest", password: "guest" };

type Outcome = Input<"accepted" | "rejected" | "released" | "modified">;

interface Login extends Partial<typeof GUEST> {
  readonly virtualHost?: string;
  /** Of the connection. */
  readonly properties?: Entries;
}

/** A message that was received. */
export interface Taken {
  readonly text: string;
  readonly message: Message;
  readonly deliveryCount: number;
  readonly delivery: IncomingDelivery;
}

export class Transactor {
  readonly #socket: Socket;
  readonly #engine: Engine;
  /** Called at each event, until it returns true. */
  readonly #waiting: Set<(event: Event) => boolean> = new Set();
  readonly #taken: Map<Receiver, Taken[]> = new Map();
  /** The errors with which the peer ended links. */
  readonly #ended: Map<Sender | Receiver, ErrorInput | undefined> = new Map();
  /** Rejects when the connection is over. */
  readonly #over: Promise<never>;
  #coordinator: Sender | undefined;
  #tag = 0;
  /** New links use the coordinator's session instead of their own. */
  sharesSession = false;
  /** Called with each disposition for a sent message. */
  onOutcome: (state: DeliveryState, settled: boolean) => void = () => undefined;

  private constructor(port: number, user: string, password: string, virtualHost?: string, properties?: Entries) {
    this.#engine = new Engine({
      containerId: "transactor",
      client: { mechanism: "PLAIN", response: Buffer.from(`\0${user}\0${password}`) },
      wake: () => setImmediate(() => this.#turn()),
    });
    // Without `noDelay`, the second frame of a turn can wait 40 ms for the first one's acknowledgement.
    this.#socket = connect({ port, host: "127.0.0.1", noDelay: true });
    this.#over = new Promise((_, reject) => {
      this.#socket.on("close", () => reject(new Error("the connection is over")));
    });
    this.#over.catch(() => undefined);
    this.#socket.on("error", () => undefined);
    this.#socket.on("data", (chunk: Buffer) => {
      this.#engine.feed(chunk);
      this.#turn();
    });
    this.#engine.open({ properties, ...(virtualHost !== undefined && { hostname: `vhost:${virtualHost}` }) });
  }

  /** `prepare` is done before there is a coordinator. */
  static async connect(
    port: number,
    prepare?: (client: Transactor) => Promise<void>,
    { user = GUEST.user, password = GUEST.password, virtualHost, properties }: Login = {},
  ): Promise<Transactor> {
    const client = new Transactor(port, user, password, virtualHost, properties);
    try {
      await client.#until((event) => event.type === "open");
      await prepare?.(client);
      client.#coordinator = await client.#attach("sender", { target: { type: "coordinator" } });
    } catch (error) {
      client.destroy();
      throw error;
    }
    return client;
  }

  /** On a session of its own. */
  async sender(address: string, properties?: Entries): Promise<Sender> {
    return await this.#attach("sender", { target: { type: "target", address }, properties });
  }

  /** On a session of its own, with credit for so many messages. `isSecond`: it settles second, as .NET's clients do. */
  async receiver(address: string, credit: number, isSecond = false, filter?: Entries): Promise<Receiver> {
    const rcvSettleMode = isSecond ? ReceiverSettleMode.SECOND : ReceiverSettleMode.FIRST;
    const link = await this.#attach("receiver", { source: { address, filter }, rcvSettleMode });
    this.#taken.set(link, []);
    link.grant(credit);
    return link;
  }

  /** Uses a new coordinator link whose source lists these outcomes. */
  async coordinateWith(outcomes: readonly string[]): Promise<void> {
    this.#coordinator = await this.#attach("sender", { source: { outcomes }, target: { type: "coordinator" } });
  }

  async declare(): Promise<Uint8Array> {
    const state = await this.#ask({ type: "declare" });
    if (state.type !== "declared") throw new Error(state.type);
    return state.txnId;
  }

  /** Resolves to the outcome: accepted, or rejected with its error. */
  async discharge(txnId: Uint8Array, fail = false): Promise<DeliveryState> {
    return await this.#ask({ type: "discharge", txnId, fail });
  }

  /** Resolves to what the message comes to in that transaction. */
  async send(link: Sender, text: string, txnId: Uint8Array, messageId?: string): Promise<StateInput | undefined> {
    const message = encodeMessage({ header: { durable: true }, properties: { messageId }, body: Buffer.from(text) });
    const state = await this.#deliver(link, message, { type: "transactional-state", txnId });
    return state.type === "transactional-state" ? state.outcome : state;
  }

  /** Sends a message, outside of any transaction without a `txnId`; resolves when it is accepted. */
  async request(address: string, message: MessageInput, txnId?: Uint8Array): Promise<void> {
    const state = txnId === undefined ? undefined : ({ type: "transactional-state", txnId } as const);
    await this.#deliver(await this.sender(address), encodeMessage(message), state);
  }

  /** Sends octets that need be no message; resolves to their outcome. */
  async sendOctets(link: Sender, octets: Uint8Array, txnId?: Uint8Array): Promise<DeliveryState> {
    return await this.#deliver(link, octets, txnId && { type: "transactional-state", txnId });
  }

  /** The next message, when it comes. */
  async take(link: Receiver): Promise<Taken> {
    const taken = this.#taken.get(link) ?? [];
    if (taken.length === 0) await this.#until(() => taken.length > 0);
    return taken.shift() as Taken;
  }

  /** Those that have come. */
  takeReady(link: Receiver): Taken[] {
    return this.#taken.get(link)?.splice(0) ?? [];
  }

  release({ delivery }: Taken): void {
    delivery.settle({ type: "released" });
    delivery.link.grant(1);
  }

  accept({ delivery }: Taken, txnId: Uint8Array): void {
    delivery.settle({ type: "transactional-state", txnId, outcome: { type: "accepted" } });
    delivery.link.grant(1);
  }

  /** For a receiver that settles second, which gets no other message for it; resolves to what the sender answers. */
  async settle(
    { delivery }: Taken,
    txnId: Uint8Array | undefined,
    outcome: Outcome,
  ): Promise<DeliveryState | undefined> {
    delivery.settle(txnId === undefined ? outcome : { type: "transactional-state", txnId, outcome });
    let state: DeliveryState | undefined;
    await this.#until((event) => {
      if (event.type !== "settled" || !event.deliveries.includes(delivery)) return false;
      ({ state } = event);
      return true;
    });
    return state;
  }

  /** Resolves to the error with which the peer ends the link. */
  async ended(link: Sender | Receiver): Promise<ErrorInput | undefined> {
    if (!this.#ended.has(link)) await this.#until(() => this.#ended.has(link));
    return this.#ended.get(link);
  }

  /** Without a word, as a client that crashed. */
  destroy(): void {
    this.#socket.destroy();
  }

  async #ask(request: Parameters<typeof toDescribed>[0]): Promise<DeliveryState> {
    // Dispositions are written at the end of a turn, and belong before it.
    await new Promise((resolve) => setImmediate(resolve));
    const body = { type: "amqp-value", value: toDescribed(request) } as const;
    return await this.#deliver(this.#coordinator as Sender, encodeMessage({ body }));
  }

  async #deliver(
    link: Sender,
    message: Uint8Array,
    state?: Extract<StateInput, { readonly type: "transactional-state" }>,
  ): Promise<DeliveryState> {
    if (link.credit === 0) await this.#until(() => link.credit > 0);
    const tag = Buffer.from(`${this.#tag++}`);
    const sent = link.send(tag, [message], undefined, state === undefined ? {} : { state });
    let outcome: DeliveryState | undefined;
    await this.#until((event) => {
      if (event.type === "detach" && event.link === link) throw event.error;
      if (event.type === "outcome" && sent !== undefined && event.deliveries.includes(sent)) outcome = event.state;
      return outcome !== undefined;
    });
    return outcome as DeliveryState;
  }

  async #attach<R extends "sender" | "receiver">(
    role: R,
    fields: Parameters<ReturnType<Engine["begin"]>[R]>[1],
  ): Promise<ReturnType<ReturnType<Engine["begin"]>[R]>> {
    const session = (this.sharesSession ? this.#coordinator?.session : undefined) ?? this.#engine.begin();
    const link = session[role](`link-${this.#tag++}`, fields);
    await this.#until((event) => {
      if (event.type === "detach" && event.link === link) throw event.error;
      return event.type === "attached" && event.link === link;
    });
    return link as ReturnType<ReturnType<Engine["begin"]>[R]>;
  }

  #until(isIt: (event: Event) => boolean): Promise<void> {
    const came = new Promise<void>((resolve, reject) => {
      this.#waiting.add((event) => {
        try {
          if (!isIt(event)) return false;
          resolve();
        } catch (error) {
          reject(error);
        }
        return true;
      });
    });
    return Promise.race([came, this.#over]);
  }

  #turn(): void {
    for (let event = this.#engine.next(); event !== undefined; event = this.#engine.next()) {
      if (event.type === "delivery") {
        const message = new Message(event.message);
        const text = Buffer.from(message.data ?? []).toString();
        const { deliveryCount = 0 } = message.header ?? {};
        this.#taken.get(event.link)?.push({ text, message, deliveryCount, delivery: event });
      }
      if (event.type === "outcome") this.onOutcome(event.state, event.settled);
      if (event.type === "detach") this.#ended.set(event.link, event.error);
      for (const isIt of [...this.#waiting]) if (isIt(event)) this.#waiting.delete(isIt);
    }
    for (const piece of this.#engine.takeOutput()) this.#socket.write(piece);
  }
}
