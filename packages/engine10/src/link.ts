// The code that both ends of a link share: attach, detach, and the rule that the host hears of its end once (AMQP 2.6).
// sender.ts and receiver.ts add flow control and deliveries. Each side of a link attaches and detaches for itself; one
// that has detached drops incoming frames until the other has detached too.
import {
  type Attach,
  type DeliveryState,
  type Detach,
  ErrorCondition,
  type Input,
  type Payload,
  type PerformativeInput,
  type Role,
} from "@amqp/codec10";
import type {
  AttachFields,
  IncomingDelivery,
  Link,
  LinkBase,
  OutgoingDelivery,
  Receiver,
  SendOptions,
  Session,
} from "./endpoints.ts";
import type { EndedBy, Event } from "./events.ts";
import { type ErrorInput, errorOf, type StateInput } from "./inputs.ts";
import type { Limits } from "./limits.ts";
import type { Outbox } from "./outbox.ts";
import type { LinkRegistry } from "./registry.ts";
import type { LinkFlow } from "./transmission.ts";

/** Has a flow to write at the end of the turn. */
export interface FlowDue {
  writeFlow(): void;
}

/** The parts of a session that its links need. */
export interface LinkSession extends Session {
  readonly limits: Limits;
  /** Where this side's delivery-counts start. */
  readonly initialSerial: number;
  /** How many messages more may be sent, whatever the credit. */
  readonly room: number;
  emit(event: Event): void;
  /** False where the peer takes no frame as large, or the session has ended. */
  write(frame: PerformativeInput): boolean;
  farewell(detach: Input<"detach">): void;
  /** Writes the frames that were deferred to the end of the turn. */
  writeDeferred(): void;
  /** Removes an ended link, and returns its unsettled outgoing deliveries, sent or still queued. */
  forget(link: Link): readonly OutgoingDelivery[];
  /** Like {@link forget}, but removes and returns only the queued deliveries. */
  forgetQueued(link: Link): readonly OutgoingDelivery[];
  /** Answers a peer's detach late: its handle is free from now on. */
  answerDetach(detach: Input<"detach">): void;

  // --- for senders ---

  /** The session or its connection is about to end. */
  readonly isEnding: boolean;
  readonly outbox: Pick<Outbox, "when" | "recheck">;
  fitsWindow(bytes: number): boolean;
  transmit(delivery: OutgoingDelivery, message: Payload, settled: boolean, options: SendOptions): void;
  transmitFlow(flow: LinkFlow): void;
  updateOutgoing(delivery: OutgoingDelivery, state: StateInput): void;
  settleOutgoing(delivery: OutgoingDelivery, state: StateInput | undefined): void;

  // --- for receivers ---

  /** The transaction ids of the connection's unfinished messages, by link. */
  readonly partial: Map<Receiver, Uint8Array>;
  /** A transfer or disposition with this state never reaches the host. */
  discarded(state: DeliveryState | undefined, reason: string): void;
  /** Counts octets of unfinished messages; false where they are too many, and then they are not counted. */
  assemble(octets: number): boolean;
  /** Has a receiver write its credit at the end of the turn. */
  deferFlow(link: FlowDue): void;
  writeFlow(link: Receiver, deliveryCount: number, credit: number, drain: boolean): void;
  settleIncoming(delivery: IncomingDelivery, state: StateInput): void;
}

type Side = "new" | "attached" | "detached";

export abstract class LinkEndpoint implements LinkBase {
  context: unknown;
  readonly session: LinkSession;
  readonly name: string;
  readonly handle: number;
  abstract readonly role: (typeof Role)[keyof typeof Role];
  peer: Attach | undefined;
  own: AttachFields = {};
  registry: LinkRegistry | undefined;
  answersDetach = false;
  awaitsOutcomes = false;
  unsettled = 0;
  #local: Side = "new";
  #remote: Side = "new";
  #owesDetach = false;
  #isClosedByPeer = true;

  constructor(session: LinkSession, name: string, handle: number) {
    this.session = session;
    this.name = name;
    this.handle = handle;
  }

  get attached(): boolean {
    return this.#local === "attached" && this.#remote === "attached";
  }

  get detached(): boolean {
    return this.#local === "detached";
  }

  accept(fields: AttachFields = {}): void {
    if (this.#local !== "new" || this.peer === undefined) return;
    const { sndSettleMode, rcvSettleMode, source, target } = this.peer;
    if (this.attach({ sndSettleMode, rcvSettleMode, source, target, ...fields })) this.opened();
    else this.fail(ErrorCondition.FRAME_SIZE_TOO_SMALL, "the answer to attach is larger than your max-frame-size");
  }

  refuse(error: ErrorInput): void {
    this.finish("host", error, { closed: true });
  }

  detach(error?: ErrorInput, closed: boolean = this.#isClosedByPeer): void {
    if (!this.#owesDetach) {
      this.finish("host", error, { closed });
      return;
    }
    this.#owesDetach = false;
    this.session.answerDetach({ type: "detach", handle: this.handle, closed, error });
  }

  stolen(): void {
    this.finish("engine", errorOf(ErrorCondition.STOLEN, `${this.name} was attached again elsewhere`), {
      closed: false,
    });
  }

  // --- for the session ---

  /** The peer has detached, and the host has yet to answer. */
  get owesDetach(): boolean {
    return this.#owesDetach;
  }

  /** Writes this side's attach; false where the peer takes no frame as large. */
  attach(fields: AttachFields): boolean {
    const { name, handle, role } = this;
    const written = this.session.write({ type: "attach", name, handle, role, ...this.ownFields(), ...fields });
    if (!written) return false;
    this.#local = "attached";
    this.own = fields;
    return true;
  }

  peerAttached(peer: Attach): void {
    this.peer = peer;
    this.#remote = "attached";
    if (this.#local === "attached") this.opened();
  }

  peerDetached({ error, closed }: Detach): void {
    const wasAttached = this.attached;
    this.#remote = "detached";
    if (this.detached) {
      this.session.forget(this.#link);
      this.session.emit({ type: "detached", link: this.#link });
    } else if (this.answersDetach && wasAttached) {
      this.session.writeDeferred();
      this.#owesDetach = true;
      this.#isClosedByPeer = closed;
      this.lost("peer", error, this.session.forget(this.#link), { closed });
    } else this.finish("peer", error, { closed });
  }

  /** The peer broke a rule of the link: an error of the smallest scope. */
  fail(condition: string, description: string): void {
    this.finish("engine", errorOf(condition, description), { closed: true });
  }

  /** Detaches this side, if it has not detached yet. */
  finish(by: EndedBy, error: ErrorInput | undefined, { closed }: { closed: boolean }): void {
    if (this.detached) return;
    this.session.writeDeferred();
    if (this.#local === "new") this.attach({});
    this.session.farewell({ type: "detach", handle: this.handle, closed, error: by === "peer" ? undefined : error });
    const keepsSent = this.awaitsOutcomes && by === "host" && this.#remote === "attached";
    this.lost(by, error, keepsSent ? this.session.forgetQueued(this.#link) : this.session.forget(this.#link), {
      closed,
    });
  }

  /** The link is over, and only the host is left to be told. */
  lost(
    by: EndedBy,
    error: ErrorInput | undefined,
    unsettled: readonly OutgoingDelivery[],
    { closed }: { closed: boolean },
  ): void {
    if (this.detached) return;
    this.#local = "detached";
    this.drop();
    this.registry?.release(this);
    this.session.emit({ type: "detach", link: this.#link, by, closed, error, unsettled });
  }

  /** Runs `detach` when the link owes its peer no more transfers. */
  afterTransfers(detach: () => void): void {
    detach();
  }

  /** Discards a partly received message. */
  drop(): void {}

  /** The attach fields that depend on the role. */
  protected abstract ownFields(): AttachFields & { readonly initialDeliveryCount?: number };

  /** Both sides have attached. */
  protected abstract opened(): void;

  /** Every endpoint is a sender or a receiver. */
  get #link(): Link {
    return this as LinkBase as Link;
  }
}
