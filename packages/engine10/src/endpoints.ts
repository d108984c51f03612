// Sessions, links and deliveries as the host uses them. They lead to each other, so their interfaces stand together;
// session.ts, sender.ts and receiver.ts implement them.
import type { Attach, Begin, DeliveryState, Entries, Input, Payload, Role } from "@amqp/codec10";
import type { ErrorInput, StateInput } from "./inputs.ts";
import type { LinkRegistry } from "./registry.ts";

/** The attach fields that the host sets. The engine sets the others. */
export type AttachFields = Partial<Omit<Input<"attach">, "type" | "name" | "handle" | "role" | "initialDeliveryCount">>;

/** How a message is sent, where it is not the usual way. */
export interface SendOptions {
  /** Settled by being sent: there will be no outcome. Without it the link's snd-settle-mode decides. */
  readonly settled?: boolean;
  readonly messageFormat?: number;
  /** Its credit was taken by {@link Sender.reserve}. */
  readonly isReserved?: boolean;
  /**
   * Called when the message's last frame is in the output, which may wait for the session's window. Must not call the
   * engine.
   */
  readonly onWritten?: () => void;
  /** The transactional state, where a client sends in a transaction. */
  readonly state?: Input<"transactional-state">;
}

/** A session of the connection. */
export interface Session {
  /** Holds the host's own data about the session. */
  context: unknown;
  /** The channel on which this side sends. */
  readonly channel: number;
  /** The peer's begin; undefined until it has answered this side's. */
  readonly peer: Begin | undefined;
  /** The peer's container-id. */
  readonly peerContainer: string;
  readonly ended: boolean;
  /** The ids of the transactions in which a message has arrived only in part, on any session of the connection. */
  readonly partialTransactions: readonly Uint8Array[];
  /** The links of the session that are not over. */
  readonly links: readonly Link[];
  /** Asks the peer for a link on which this side sends; an `attached` event answers. */
  sender(name: string, fields?: AttachFields): Sender;
  /** Asks the peer for a link on which this side receives; an `attached` event answers. */
  receiver(name: string, fields?: AttachFields): Receiver;
  /** Ends the session and its links. */
  end(error?: ErrorInput): void;
}

/** An end of a link. */
export type Link = Sender | Receiver;

/** The members that both ends of a link have in common. */
export interface LinkBase {
  /** Holds the host's own data about the link. */
  context: unknown;
  readonly session: Session;
  readonly name: string;
  /** The handle of this side. */
  readonly handle: number;
  /** The peer's attach: what it asks for, or how it answered. */
  readonly peer: Attach | undefined;
  /** This side's attach. The sender decides on snd-settle-mode, the receiver on rcv-settle-mode (AMQP 2.7.3). */
  readonly own: AttachFields;
  /** Where the link holds its name, if it was claimed. */
  registry: LinkRegistry | undefined;
  /**
   * The host answers the peer's detach itself, with {@link LinkBase.detach}, after its own cleanup. Set it before the
   * peer detaches.
   */
  answersDetach: boolean;
  /**
   * After the host has detached a sender, the outcomes of its sent deliveries are still reported until the peer has
   * detached too. They count as {@link unsettled} until then.
   */
  awaitsOutcomes: boolean;
  /** How many deliveries are not settled. */
  unsettled: number;
  /** Both sides are attached: deliveries may flow. */
  readonly attached: boolean;
  /** This side has detached: nothing more comes of it. */
  readonly detached: boolean;
  /**
   * Accepts the peer's attach. Omitted fields echo the peer's request, so pass the actual terminus. Has no effect if
   * the link has ended.
   */
  accept(fields?: AttachFields): void;
  /** Answers the peer's attach by a refusal: an attach without a terminus, then a detach (AMQP 2.6.3). */
  refuse(error: ErrorInput): void;
  /** Ends the link. Closed: the terminus is given up; otherwise a side may come back to it. */
  detach(error?: ErrorInput, closed?: boolean): void;
  /** Called by the registry when the link's name was attached again elsewhere. */
  stolen(): void;
}

/** A link on which this side sends. */
export interface Sender extends LinkBase {
  readonly role: typeof Role.SENDER;
  /** Messages that wait to be sent, as far as the host knows; each flow tells the peer. */
  available: number;
  /**
   * How many messages should be sent now: the peer's credit, less where the session is held up. A `credit` event tells
   * when there is more. Ask before each message, since the links of a session share its windows and limits.
   */
  readonly credit: number;
  /** The peer waits until its credit is used up or given back by {@link Sender.drained}. */
  readonly draining: boolean;
  /** Messages are settled by being sent: there are no outcomes. */
  readonly presettled: boolean;
  /**
   * Sends a message, whose octets nobody writes to again. The tag has up to 32 octets and is unique among what is
   * unsettled on the link. Undefined where the peer has given no credit for it. The host must enforce the peer's
   * max-message-size.
   */
  send(tag: Uint8Array, message: Payload, context?: unknown, options?: SendOptions): OutgoingDelivery | undefined;
  /**
   * Takes the credit of a message that is sent later on. A peer that lowers its credit in between gets it nevertheless,
   * as if it had been on its way. The answer to a drain follows all reserved messages. False where there is no credit.
   */
  reserve(): boolean;
  /** A reserved message will not be sent. Its credit stays used. */
  cancelReservation(): void;
  /**
   * A detach, and the answer to the peer's end or close, wait until every reservation is sent or cancelled; the link
   * has no credit meanwhile. For a host that cannot take a reserved message back.
   */
  awaitsReserved: boolean;
  /** Whether a message of this size would be written at once, without waiting for the session's window. */
  fitsWindow(bytes: number): boolean;
  /** There is nothing more to send for now: gives the credit back to a peer that drains the link. */
  drained(): void;
  /** Sends a flow with these link state properties (AMQP 2.7.4). */
  announce(properties: Entries): void;
}

/** A link on which this side receives. */
export interface Receiver extends LinkBase {
  readonly role: typeof Role.RECEIVER;
  /**
   * The host answers messages that are larger than the link's max-message-size itself: they come without their octets,
   * and the link goes on. Otherwise it ends, as the specification has it (AMQP 2.7.3). Set it before you give credit.
   */
  answersOversized: boolean;
  /**
   * Every outcome but `accepted` is sent in an unsettled disposition first, and then in the settled one. This is for a
   * peer that can mistake a delivery which is settled very soon for an accepted one.
   */
  announcesOutcomes: boolean;
  /** Messages that wait at the peer, as far as it has told. */
  readonly available: number;
  /** How many messages the peer may still send. */
  readonly credit: number;
  /** Lets the peer send `count` more messages. All grants of one turn go out in one flow. */
  grant(count: number): void;
  /** Asks the peer to use up its credit at once or to give it back; a `drained` event follows. */
  drain(): void;
}

/** A message that was sent. */
export interface OutgoingDelivery {
  readonly link: Sender;
  readonly tag: Uint8Array;
  /** The host's own data, for when the outcome arrives. */
  readonly context: unknown;
  /** The delivery-id; undefined until the first octets go out. */
  id: number | undefined;
  /**
   * Settles a delivery whose outcome arrived unsettled (rcv-settle-mode second). `state` is the final outcome if it
   * differs from the peer's, for example after a lost lock.
   */
  settle(state?: StateInput): void;
  /**
   * Reports a provisional state and leaves the delivery unsettled, as a transaction needs until its discharge (AMQP
   * 4.4.2).
   */
  update(state: StateInput): void;
}

/** A received message. It is both the event and the delivery that the host settles. */
export interface IncomingDelivery {
  readonly type: "delivery";
  readonly link: Receiver;
  readonly id: number;
  readonly tag: Uint8Array;
  readonly messageFormat: number;
  /** Settled by being sent: the peer wants no outcome. */
  readonly settled: boolean;
  /** The peer settles second (rcv-settle-mode): what the host says is an outcome until then. */
  readonly second: boolean;
  /** The transactional state, where the message belongs to a transaction. */
  readonly state: DeliveryState | undefined;
  /** The peer resends a delivery that had this tag before the link was resumed. */
  readonly resume: boolean;
  /** How many octets the message has. */
  readonly size: number;
  /**
   * The message's octets. Empty if they exceed the link's limit (see {@link Receiver.answersOversized}), and after the
   * host has sent the outcome to a peer that settles second, since that peer may never settle.
   */
  readonly message: Uint8Array;
  /** Tells the peer the outcome. Without effect where it is settled, or its link is over. */
  settle(state: StateInput): void;
}
