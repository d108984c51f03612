// A session: the links on a channel, and what they share (AMQP 2.5). It finds the link that a frame is for, keeps the
// windows and the unsettled deliveries, and ends with an error where a peer breaks a rule that is no single link's.
import {
  type Attach,
  type Begin,
  type DeliveryState,
  type Detach,
  type Disposition,
  ErrorCondition,
  type Flow,
  type Input,
  type Open,
  type Payload,
  type Performative,
  type PerformativeInput,
  Role,
  type Transfer,
} from "@amqp/codec10";
import { Deliveries, type Tally } from "./deliveries.ts";
import type {
  AttachFields,
  IncomingDelivery,
  Link,
  OutgoingDelivery,
  Receiver,
  Sender,
  SendOptions,
} from "./endpoints.ts";
import type { EndedBy, Event } from "./events.ts";
import { type ErrorInput, errorOf, type StateInput } from "./inputs.ts";
import type { Limits } from "./limits.ts";
import type { FlowDue, LinkSession } from "./link.ts";
import { freeNumber } from "./numbering.ts";
import { Orphans } from "./orphans.ts";
import type { Outbox } from "./outbox.ts";
import { ReceiverEndpoint } from "./receiver.ts";
import { SenderEndpoint } from "./sender.ts";
import { inOrder } from "./serial.ts";
import { Settlements } from "./settlements.ts";
import { type LinkFlow, OUTGOING_WINDOW, Transmission } from "./transmission.ts";
import { Windows } from "./windows.ts";

/** The parts of a connection that its sessions need. */
export interface Connection {
  readonly outbox: Outbox;
  readonly limits: Limits;
  /** Where this side's delivery-ids, transfer-ids and delivery-counts start. */
  readonly initialSerial: number;
  /** Octets of unfinished messages. */
  assembling: number;
  /** Handles that peers have attached. */
  links: number;
  /** The tally of unsettled incoming deliveries. */
  readonly incoming: Tally;
  readonly outgoing: Tally;
  /** Sessions that wait for deliveries to be settled. */
  readonly held: Set<SessionEndpoint>;
  /** The transaction ids of unfinished messages, by link. */
  readonly partial: Map<Receiver, Uint8Array>;
  /** The connection is about to close. */
  isEnding: boolean;
  readonly transactionFailed: (txnId: Uint8Array, reason: string) => void;
  /** The peer's open frame. */
  peer: Open | undefined;
  /** The peer broke a rule that is no single session's. */
  fail(condition: string, description: string): void;
}

/** The outcome of a delivery that is settled without one, unless its source names a default (AMQP 3.5.3). */
const RELEASED: DeliveryState = { type: "released" };

/** An end of a link, with what only its session uses. */
type AnyLink = SenderEndpoint | ReceiverEndpoint;

export class SessionEndpoint implements LinkSession {
  context: unknown;
  readonly channel: number;
  peer: Begin | undefined;
  readonly #connection: Connection;
  readonly #outbox: Outbox;
  readonly #windows: Windows;
  readonly #outgoing: Deliveries<OutgoingDelivery>;
  readonly #incoming: Deliveries<IncomingDelivery>;
  readonly #transmission: Transmission;
  readonly #settlements: Settlements;
  /** The links, by this side's handles, and by the peer's. */
  readonly #links: (AnyLink | undefined)[] = [];
  readonly #peerLinks: (AnyLink | undefined)[] = [];
  readonly #flowsDue: Set<FlowDue> = new Set<FlowDue>();
  #windowDue = false;
  #deferred = false;
  /** Links that this side asked for and the peer has not answered. */
  readonly #asked: Set<AnyLink> = new Set<AnyLink>();
  /** Senders have no credit: messages wait for the peer's window, or too many are unsettled. */
  #held = false;
  #ended = false;
  #isEnding: boolean = false;
  readonly #orphans: Orphans = new Orphans();

  constructor(connection: Connection, channel: number) {
    const { outbox, limits, initialSerial } = connection;
    this.channel = channel;
    this.#connection = connection;
    this.#outbox = outbox;
    this.#outgoing = new Deliveries<OutgoingDelivery>(connection.outgoing);
    this.#incoming = new Deliveries<IncomingDelivery>(connection.incoming);
    this.#windows = new Windows(limits.incomingWindow, initialSerial);
    this.#transmission = new Transmission(outbox, channel, this.#windows, this.#outgoing, initialSerial);
    this.#settlements = new Settlements(outbox, channel);
  }

  get ended(): boolean {
    return this.#ended;
  }

  get links(): readonly AnyLink[] {
    return this.#links.filter((link) => link !== undefined && !link.detached) as AnyLink[];
  }

  get partialTransactions(): readonly Uint8Array[] {
    return [...this.partial.values()];
  }

  sender(name: string, fields: AttachFields = {}): Sender {
    return this.#ask(new SenderEndpoint(this, name, freeNumber(this.#links, 0, 0)), fields);
  }

  receiver(name: string, fields: AttachFields = {}): Receiver {
    return this.#ask(new ReceiverEndpoint(this, name, freeNumber(this.#links, 0, 0)), fields);
  }

  end(error?: ErrorInput): void {
    this.afterReserved(() => this.finish("host", error));
  }

  // --- for the engine ---

  get owesReserved(): boolean {
    return this.#links.some((link) => link?.role === Role.SENDER && link.owesReserved);
  }

  /**
   * Runs `end` when the host has sent its reserved messages. The window is not awaited: a peer that has ended cannot
   * open it.
   */
  afterReserved(end: () => void): void {
    this.#isEnding = true;
    this.#outbox.when(() => !this.owesReserved, end);
  }

  /**
   * Answers the open drains before the host ends their links, because a peer may wait for those answers even
   * afterwards.
   */
  answerDrains(): void {
    for (const link of this.links) if (link.role === Role.SENDER) link.drained();
  }

  /** Writes this side's begin. */
  begin(remoteChannel?: number): void {
    const { limits } = this.#connection;
    const { incoming: incomingWindow, nextOutgoingId } = this.#windows;
    const windows = { nextOutgoingId, incomingWindow, outgoingWindow: OUTGOING_WINDOW };
    this.write({ type: "begin", remoteChannel, ...windows, handleMax: limits.links - 1 });
  }

  peerBegun(peer: Begin): void {
    this.peer = peer;
    this.#windows.update(peer);
  }

  /** A frame on the session's channel. */
  receive(frame: Performative, payload: Uint8Array): void {
    if (this.#ended) {
      // The frame was on its way when this side ended.
      if (frame.type === "transfer" || frame.type === "disposition") this.discarded(frame.state, "a session had ended");
      return;
    }
    switch (frame.type) {
      case "transfer":
        this.#transferred(frame, payload);
        if (this.#peerLinks[frame.handle]?.detached !== false)
          this.discarded(frame.state, "a message's link had ended");
        break;
      case "disposition":
        this.#disposed(frame);
        break;
      case "flow":
        this.#flowed(frame);
        break;
      case "attach":
        this.#attached(frame);
        break;
      case "detach":
        this.#detached(frame);
        break;
    }
  }

  /** Ends this side, if it has not ended yet. */
  finish(by: EndedBy, error: ErrorInput | undefined): void {
    if (this.#ended) return;
    if (by === "host") this.answerDrains();
    if (by !== "peer") this.writeDeferred(); // after its end a peer takes nothing but ours
    // A peer that writes detach and end together may wait for both answers.
    for (const link of this.#links) if (by === "peer" && link?.owesDetach) link.detach();
    this.#outbox.farewell(this.channel, { type: "end", error: by === "peer" ? undefined : error });
    this.lost(by, error);
  }

  /** The session is over, and only the host is left to be told. */
  lost(by: EndedBy, error: ErrorInput | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#incoming.remove(() => true);
    const unsettled = byLink<OutgoingDelivery, Link>([
      ...this.#outgoing.remove(() => true),
      ...this.#transmission.drop(),
    ]);
    for (const link of this.links) {
      link.lost(by, error, unsettled.get(link) ?? [], { closed: false });
    }
    this.#connection.links -= this.#peerLinks.filter((link) => link !== undefined).length;
    this.#connection.links -= this.#links.filter((link) => link?.owesDetach).length;
    this.#connection.held.delete(this);
    this.#peerLinks.length = 0;
    this.#links.length = 0;
    this.emit({ type: "end", session: this, by, error });
    this.#settled();
  }

  // --- for its links ---

  get limits(): Limits {
    return this.#connection.limits;
  }

  get peerContainer(): string {
    return this.#connection.peer?.containerId ?? "";
  }

  get initialSerial(): number {
    return this.#connection.initialSerial;
  }

  get room(): number {
    return this.#held ? 0 : this.limits.unsettled - this.#connection.outgoing.count;
  }

  get isEnding(): boolean {
    return this.#isEnding || this.#connection.isEnding;
  }

  get outbox(): Outbox {
    return this.#outbox;
  }

  get partial(): Map<Receiver, Uint8Array> {
    return this.#connection.partial;
  }

  fitsWindow(bytes: number): boolean {
    return this.#transmission.fits(bytes);
  }

  discarded(state: DeliveryState | undefined, reason: string): void {
    if (state?.type === "transactional-state") this.#connection.transactionFailed(state.txnId, reason);
  }

  emit(event: Event): void {
    this.#outbox.emit(event);
  }

  write(frame: PerformativeInput): boolean {
    return !this.#ended && this.#outbox.frame(this.channel, frame);
  }

  farewell(detach: Input<"detach">): void {
    this.#outbox.farewell(this.channel, detach);
  }

  transmit(delivery: OutgoingDelivery, message: Payload, settled: boolean, options: SendOptions): void {
    if (!settled) delivery.link.unsettled++;
    this.#transmission.send(delivery, message, settled, options);
    if (this.#held || (this.#transmission.waiting === 0 && this.room > 0)) return;
    this.#held = true;
    this.#connection.held.add(this);
  }

  transmitFlow(flow: LinkFlow): void {
    this.#transmission.flow(flow);
  }

  assemble(octets: number): boolean {
    const connection = this.#connection;
    if (octets > 0 && connection.assembling + octets > this.limits.assembling) return false;
    connection.assembling += octets;
    return true;
  }

  deferFlow(link: FlowDue): void {
    this.#flowsDue.add(link);
    this.#defer();
  }

  writeFlow(link: Receiver, deliveryCount: number, credit: number, drain: boolean): void {
    this.#transmission.writeFlow(link.handle, deliveryCount, credit, undefined, drain);
    this.#windowDue = false;
  }

  /** Writes the frames that were deferred to the end of the turn: settlements, credit, and the renewed window. */
  writeDeferred(): void {
    this.#deferred = false;
    if (this.#ended) return;
    this.#settlements.flush();
    for (const link of this.#flowsDue) link.writeFlow();
    this.#flowsDue.clear();
    if (this.#windowDue) this.#transmission.writeFlow();
    this.#windowDue = false;
  }

  /**
   * Resumes a blocked session: reopens its window, and restores its senders' credit once unsettled deliveries are at
   * half the limit.
   */
  relieve(): void {
    const { held, outgoing } = this.#connection;
    held.delete(this);
    this.#renewWindow();
    if (!this.#held) return;
    if (this.#transmission.waiting > 0 || outgoing.count * 2 > this.limits.unsettled) {
      held.add(this);
      return;
    }
    this.#held = false;
    for (const link of this.links) {
      if (link.role === Role.SENDER && link.credit > 0) this.emit({ type: "credit", link });
    }
  }

  settleIncoming(delivery: IncomingDelivery, state: StateInput): void {
    if (delivery.second) {
      if (this.#incoming.get(delivery.id) !== delivery) return;
    } else {
      if (!this.#incoming.settle(delivery.id, delivery)) return;
      delivery.link.unsettled--;
      this.#settled();
      const outcome = state.type === "transactional-state" ? state.outcome : state;
      if (delivery.link.announcesOutcomes && outcome?.type !== "accepted")
        this.#settlements.add(Role.RECEIVER, delivery.id, state, { settled: false });
    }
    this.#settlements.add(Role.RECEIVER, delivery.id, state, { settled: !delivery.second });
    this.#defer();
  }

  updateOutgoing(delivery: OutgoingDelivery, state: StateInput): void {
    if (delivery.id === undefined || this.#outgoing.get(delivery.id) !== delivery) return;
    this.#settlements.add(Role.SENDER, delivery.id, state, { settled: false });
    this.#defer();
  }

  settleOutgoing(delivery: OutgoingDelivery, state: StateInput | undefined): void {
    if (delivery.id === undefined || !this.#outgoing.settle(delivery.id, delivery)) return;
    delivery.link.unsettled--;
    this.#settlements.add(Role.SENDER, delivery.id, state, { settled: true });
    this.#defer();
    this.#settled();
  }

  forget(link: Link): readonly OutgoingDelivery[] {
    let lost = this.#transmission.drop(link);
    if (link.unsettled > 0) {
      link.unsettled = 0;
      this.#incoming.remove((delivery) => delivery.link === link);
      lost = [...this.#outgoing.remove((delivery) => delivery.link === link), ...lost];
    }
    for (const { id } of lost) if (id !== undefined) this.#orphans.add(id);
    this.#settled();
    return lost;
  }

  forgetQueued(link: Link): readonly OutgoingDelivery[] {
    const queued = this.#transmission.drop(link);
    link.unsettled -= queued.length;
    return queued;
  }

  answerDetach(detach: Input<"detach">): void {
    if (this.#ended) return;
    this.#free(detach.handle);
    this.farewell(detach);
  }

  // --- frames ---

  #attached(peer: Attach): void {
    const { name, handle } = peer;
    const { links } = this.limits;
    if (handle >= links) {
      this.#connection.fail(ErrorCondition.FRAMING_ERROR, `handle ${handle} where handle-max is ${links - 1}`);
      return;
    }
    // RabbitMQ frees a handle when it detaches, so its clients use one again without answering that detach.
    if (this.#peerLinks[handle]?.detached === true)
      this.#detached({ type: "detach", handle, closed: true, error: undefined });
    if (this.#peerLinks[handle] !== undefined) {
      this.#fail(ErrorCondition.HANDLE_IN_USE, `handle ${handle} is attached already`);
      return;
    }
    const handleMax = this.peer?.handleMax ?? 0;
    const asked = [...this.#asked].find((link) => link.name === name && link.role !== peer.role);
    const free = asked?.handle ?? freeNumber(this.#links, handle, handleMax);
    if (free > handleMax) {
      this.#fail(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, "more links than your handle-max lets this side answer");
      return;
    }
    if (this.#connection.links >= links) {
      this.#fail(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, `more than ${links} links on your connection`);
      return;
    }
    this.#connection.links++;
    const link =
      asked ??
      (peer.role === Role.SENDER ? new ReceiverEndpoint(this, name, free) : new SenderEndpoint(this, name, free));
    this.#links[free] = link;
    this.#peerLinks[handle] = link;
    if (asked !== undefined) this.#asked.delete(asked);
    link.peerAttached(peer);
    this.emit({ type: asked === undefined ? "attach" : "attached", link });
  }

  #detached(detach: Detach): void {
    const link = this.#linkOf(detach.handle);
    if (link === undefined) return;
    this.#peerLinks[detach.handle] = undefined;
    link.afterTransfers(() => {
      if (!this.#ended) link.peerDetached(detach);
      if (!link.owesDetach) this.#free(link.handle);
    });
  }

  #flowed(flow: Flow): void {
    this.#windows.update(flow);
    const { handle, deliveryCount, linkCredit, available, drain, echo } = flow;
    if (handle === undefined) {
      if (echo) this.#transmission.writeFlow();
    } else {
      const link = this.#linkOf(handle);
      if (link === undefined) return;
      // A link that this side has detached is passed over; the session's window counts all the same.
      if (!link.detached) {
        if (link.role === Role.SENDER) link.flowed(deliveryCount, linkCredit, drain, echo);
        else link.flowed(deliveryCount, available, echo);
      }
    }
    this.#transmission.resume();
    if (this.#held) this.relieve();
  }

  #transferred(transfer: Transfer, payload: Uint8Array): void {
    if (!this.#windows.received()) {
      this.#fail(ErrorCondition.WINDOW_VIOLATION, "a transfer where the incoming window is 0: wait for a flow");
      return;
    }
    const link = this.#linkOf(transfer.handle);
    if (link === undefined) return;
    this.#renewWindow();
    if (link.detached) return;
    if (link.role === Role.SENDER) {
      link.fail(ErrorCondition.NOT_ALLOWED, "a transfer on a link on which you receive");
      return;
    }
    const delivery = link.transferred(transfer, payload);
    if (delivery === undefined) return;
    if (!delivery.settled) {
      if (this.#incoming.get(delivery.id) !== undefined) {
        link.fail(ErrorCondition.NOT_ALLOWED, `delivery-id ${delivery.id} is in use by an unsettled delivery`);
        return;
      }
      this.#incoming.add(delivery.id, delivery);
      link.unsettled++;
    }
    this.emit(delivery);
  }

  #disposed({ role, first, last = first, settled, state }: Disposition): void {
    if (!inOrder(first, last)) {
      this.discarded(state, "a disposition had an invalid range");
      this.#fail(ErrorCondition.INVALID_FIELD, `a disposition from ${first} to ${last}, which comes before it`);
      return;
    }
    if (role === Role.RECEIVER) {
      const live = this.#outgoing.range(first, last, { settled });
      if (state?.type === "transactional-state" && this.#orphans.overlaps(first, last, live.length)) {
        this.discarded(state, "a message was settled after its link had ended");
      }
      for (const [link, deliveries] of byLink(live)) {
        if (settled) link.unsettled -= deliveries.length;
        const isOpen = state === undefined || state.type === "received";
        const known = settled && isOpen ? (link.peer?.source?.defaultOutcome ?? RELEASED) : state;
        if (known !== undefined) this.emit({ type: "outcome", link, deliveries, state: known, settled });
      }
    } else {
      for (const [link, deliveries] of byLink(this.#incoming.range(first, last, { settled }))) {
        if (settled) link.unsettled -= deliveries.length;
        this.emit({ type: "settled", link, deliveries, state, settled });
      }
    }
    if (settled) this.#settled();
  }

  // --- the rest ---

  /** Both sides have detached. */
  #free(handle: number): void {
    this.#links[handle] = undefined;
    this.#connection.links--;
  }

  /** The link of a peer's handle; where there is none, the session ends. */
  #linkOf(handle: number): AnyLink | undefined {
    const link = this.#peerLinks[handle];
    if (link === undefined) this.#fail(ErrorCondition.UNATTACHED_HANDLE, `handle ${handle} is not attached`);
    return link;
  }

  #ask<L extends AnyLink>(link: L, fields: AttachFields): L {
    this.#links[link.handle] = link;
    const { handleMax = link.handle } = this.peer ?? {};
    if (link.handle <= handleMax && link.attach(fields)) this.#asked.add(link);
    else
      link.lost("engine", errorOf(ErrorCondition.ILLEGAL_STATE, "the attach could not be sent"), [], { closed: true });
    return link;
  }

  #fail(condition: string, description: string): void {
    this.finish("engine", errorOf(condition, description));
  }

  /** Opens the window again where it is half used up, unless peers leave too much unsettled. */
  #renewWindow(): void {
    if (!this.#windows.low) return;
    if (this.#connection.incoming.count >= this.limits.unsettled) {
      this.#connection.held.add(this);
      return;
    }
    this.#windows.renew();
    this.#windowDue = true;
    this.#defer();
  }

  /** After a settlement, resumes the sessions that the limit of unsettled deliveries had blocked. */
  #settled(): void {
    const { held } = this.#connection;
    if (held.size > 0) for (const session of [...held]) session.relieve();
  }

  #defer(): void {
    if (this.#deferred) return;
    this.#deferred = true;
    this.#outbox.defer(this);
  }
}

/** Deliveries by their links, nearly always one. */
function byLink<D extends { readonly link: L }, L = D["link"]>(deliveries: readonly D[]): Map<L, D[]> {
  const links = new Map<L, D[]>();
  for (const delivery of deliveries) {
    const others = links.get(delivery.link);
    if (others === undefined) links.set(delivery.link, [delivery]);
    else others.push(delivery);
  }
  return links;
}
