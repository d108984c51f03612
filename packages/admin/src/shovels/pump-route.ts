/** The source and the destination that a pump connects, and the ways in which a message can be skipped between them. */
import type { Delivery } from "@amqp/core/ports";
import type { DeliveryReceiver, RelayedMessage, RelayReceiver, StoreProgress } from "@amqp/protocols";
import type { Endpoint, LocalEndpoint, SourceMessage } from "./endpoint.ts";
import type { Fault } from "./failures.ts";
import type { ShovelledMessage, Stored } from "./unroutable.ts";

type Observed = "trouble" | "check" | "close";

export type PumpSource = Pick<
  Endpoint,
  Observed | "backlog" | "loss" | "isUnbound" | "stopTaking" | "isRelieved" | "isExhausted"
>;

export interface PumpDestination<Outgoing> extends Pick<Endpoint, Observed> {
  /** As in {@link Endpoint}. */
  store(messages: readonly Outgoing[], stored: Stored): Promise<void>;
}

export interface PumpedMessage extends SourceMessage {
  /** How long the message waits before it is forwarded, because it circles. Later messages overtake it. */
  readonly restMs?: number | undefined;
}

export interface PumpReceiver extends RelayReceiver {
  /** `reject` is called instead of `acknowledge` for a message that is skipped with a fault. */
  deliver(message: PumpedMessage, acknowledge: () => void, reject?: () => void): void;
  /** Counts messages that the source has skipped itself. */
  skipped(why: Skipped, count: number): void;
}

/** A message that is not to be stored. Without a fault, it is an echo: the destination has it already. */
export class Skipped {
  readonly fault: Fault | undefined;

  constructor(fault?: Fault) {
    this.fault = fault;
  }
}

/** Skips a message that this broker can never store, because it would block all later ones. */
export function unlessInvalid(message: ShovelledMessage, destination: LocalEndpoint): ShovelledMessage | Skipped {
  const refusal = destination.checkMessage(message);
  if (refusal === undefined) return message;
  const remedy = refusal.name === "message-too-large" ? "raise max_payload of NATS" : "correct the NATS publisher";
  return new Skipped({ reason: refusal.text, remedy });
}

/** The pump opens each endpoint, has it prepared, and closes it. `lost` is called if an endpoint ends by itself. */
export interface PumpRoute<Source = Endpoint, Destination = Endpoint, Outgoing = ShovelledMessage> {
  openSource(lost: (error: Error) => void, signal: AbortSignal): Promise<Source>;
  /**
   * Makes the source collect messages, and takes none out of a queue or a stream. It is repeated while the pump waits,
   * and when the source has lost its binding.
   */
  prepareSource(source: Source, receiver: PumpReceiver): Promise<unknown>;
  /** Resolves to the number of messages after which the pump is done, which is the same at each call. */
  consume(source: Source, receiver: PumpReceiver): Promise<number>;
  openDestination(lost: (error: Error) => void, signal: AbortSignal): Promise<Destination>;
  prepareDestination(destination: Destination): Promise<unknown>;
  address(message: RelayedMessage, progress: StoreProgress, destination: Destination): Outgoing | Skipped;
}

export type AnyPumpRoute = PumpRoute<PumpSource, PumpDestination<unknown>, unknown>;

/** Passes a queue's deliveries to a pump that may also reject them. */
export function receiveDeliveries(
  receiver: PumpReceiver,
  convert: (delivery: Delivery) => PumpedMessage,
): DeliveryReceiver {
  return {
    deliver: (delivery, settle) =>
      receiver.deliver(
        convert(delivery),
        () => settle("complete"),
        () => settle("discard"),
      ),
    failed: (error) => receiver.failed(error),
  };
}
