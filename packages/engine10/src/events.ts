// The events of an engine. The host takes events one by one with `Engine.next`, and answers by calls on the objects
// that they carry, at once or later. Each link that the host was told of ends with one `detach`, each session with one
// `end` and the connection with one `close`, which is the last event, whoever ended them: so there is one place each to
// clean up.
import type { Begin, DeliveryState, Open } from "@amqp/codec10";
import type { IncomingDelivery, OutgoingDelivery, Receiver, Sender, Session } from "./endpoints.ts";
import type { ErrorInput } from "./inputs.ts";

/** Who ended something: the peer, the host by a call, the engine for an error that it found, or the transport. */
export type EndedBy = "peer" | "host" | "engine" | "transport";

/** A client wants to log in: answer with `engine.challenge` or `engine.authenticated`. */
export interface SaslInitEvent {
  readonly type: "sasl-init";
  readonly mechanism: string;
  readonly response: Uint8Array | undefined;
  readonly hostname: string | undefined;
}

/** The client's answer to a challenge: answer it likewise. */
export interface SaslResponseEvent {
  readonly type: "sasl-response";
  readonly response: Uint8Array;
}

/** Only a client gets this event. It answers with `engine.respond`. */
export interface SaslChallengeEvent {
  readonly type: "sasl-challenge";
  readonly challenge: Uint8Array;
}

/**
 * The peer has opened the connection. A server answers with `engine.open` or `engine.close`; until then nothing more is
 * read.
 */
export interface OpenEvent {
  readonly type: "open";
  readonly open: Open;
}

/** A session has begun, the peer's (which is answered already) or one that this side asked for. */
export interface BeginEvent {
  readonly type: "begin";
  readonly session: Session;
  readonly begin: Begin;
}

/** The peer asks for a link, described by `link.peer`: answer with `link.accept` or `link.refuse`. */
export interface AttachEvent {
  readonly type: "attach";
  readonly link: Sender | Receiver;
}

/**
 * The peer has answered a link that this side asked for; a terminus that is missing in the answer announces a refusal.
 */
export interface AttachedEvent {
  readonly type: "attached";
  readonly link: Sender | Receiver;
}

/** The credit of a sender has changed, or its peer asks to drain it: see `link.credit` and `link.draining`. */
export interface CreditEvent {
  readonly type: "credit";
  readonly link: Sender;
}

/** The peer has used up or given back the credit of a receiver that was told to drain. */
export interface DrainedEvent {
  readonly type: "drained";
  readonly link: Receiver;
}

/** The outcome of sent deliveries. If it does not settle them, the peer waits for {@link OutgoingDelivery.settle}. */
export interface OutcomeEvent {
  readonly type: "outcome";
  readonly link: Sender;
  readonly deliveries: readonly OutgoingDelivery[];
  readonly state: DeliveryState;
  readonly settled: boolean;
}

/** The peer has settled deliveries that it sent, or tells their state. */
export interface SettledEvent {
  readonly type: "settled";
  readonly link: Receiver;
  readonly deliveries: readonly IncomingDelivery[];
  readonly state: DeliveryState | undefined;
  readonly settled: boolean;
}

/** A link has ended. Its unsettled outgoing deliveries return to the host, and the source's default outcome applies. */
export interface DetachEvent {
  readonly type: "detach";
  readonly link: Sender | Receiver;
  readonly by: EndedBy;
  /** The terminus is given up too; otherwise the peer may come back to it. */
  readonly closed: boolean;
  readonly error: ErrorInput | undefined;
  readonly unsettled: readonly OutgoingDelivery[];
}

/** The peer has answered a detach of this side. */
export interface DetachedEvent {
  readonly type: "detached";
  readonly link: Sender | Receiver;
}

/** A session is over; its links are, by events before this one. */
export interface EndEvent {
  readonly type: "end";
  readonly session: Session;
  readonly by: EndedBy;
  readonly error: ErrorInput | undefined;
}

/** The connection is over: take the output and end the transport. */
export interface CloseEvent {
  readonly type: "close";
  readonly by: EndedBy;
  readonly error: ErrorInput | undefined;
  /** The exception, if the error is a bug in the engine. */
  readonly cause?: unknown;
}

export type Event =
  | SaslInitEvent
  | SaslResponseEvent
  | SaslChallengeEvent
  | OpenEvent
  | BeginEvent
  | AttachEvent
  | AttachedEvent
  | IncomingDelivery
  | CreditEvent
  | DrainedEvent
  | OutcomeEvent
  | SettledEvent
  | DetachEvent
  | DetachedEvent
  | EndEvent
  | CloseEvent;
