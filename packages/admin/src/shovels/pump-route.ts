/** The source and the destination that a pump connects, and the ways in which a message can be skipped between them. */
import type { Delivery } from "@amqp/core/ports";
import type { DeliveryReceiver, OutgoingMessage, RelayedMessage, RelayReceiver, StoreProgress } from "@amqp/protocols";
import type { Endpoint, LocalEndpoint } from "./endpoint.ts";
import type { Fault } from "./failures.ts";

export interface PumpSource extends Pick<Endpoint, "isAtRisk" | "stopTaking" | "requeueCopy" | "close"> {
  /** The messages that wait at a source that the broker's own lists do not show. */
  readonly backlog?: number;
}

export interface PumpDestination<Outgoing> extends Pick<Endpoint, "close"> {
  /** As in {@link Endpoint}. */
  store(messages: readonly Outgoing[], stored: (index: number) => void): Promise<void>;
}

export interface PumpReceiver extends RelayReceiver {
  /** `reject` is called instead of `acknowledge` for a message that is skipped with a fault. */
  deliver(message: RelayedMessage, acknowledge: () => void, reject?: () => void): void;
  /** Counts messages that the source has given up itself. */
  dropped(fault: Fault, count: number): void;
}

/** A message that is not to be stored. Without a fault, the destination has it already. */
export class Skipped {
  readonly fault: Fault | undefined;

  constructor(fault?: Fault) {
    this.fault = fault;
  }
}

/** Skips a message that this broker can never store, because it would block all later ones. */
export function unlessInvalid(message: OutgoingMessage, destination: LocalEndpoint): OutgoingMessage | Skipped {
  const refusal = destination.checkMessage(message);
  if (refusal === undefined) return message;
  const remedy = refusal.name === "message-too-large" ? "raise max_payload of NATS" : "correct the NATS publisher";
  return new Skipped({ reason: refusal.text, remedy });
}

/** The pump opens each endpoint, has it prepared, and closes it. `lost` is called if an endpoint ends by itself. */
export interface PumpRoute<Source = Endpoint, Destination = Endpoint, Outgoing = OutgoingMessage> {
  openSource(lost: (error: Error) => void, signal: AbortSignal): Promise<Source>;
  /**
   * Starts to consume. Resolves to the number of messages after which the pump is done; only the first answer counts.
   */
  prepareSource(source: Source, receiver: PumpReceiver): Promise<number>;
  openDestination(lost: (error: Error) => void, signal: AbortSignal): Promise<Destination>;
  prepareDestination(destination: Destination): Promise<unknown>;
  address(message: RelayedMessage, progress: StoreProgress, destination: Destination): Outgoing | Skipped;
  /** False if messages keep their exchange or routing key, which a copy in the source queue does not have. */
  readonly mayRequeueCopy: boolean;
}

export type AnyPumpRoute = PumpRoute<PumpSource, PumpDestination<unknown>, unknown>;

/** Passes a queue's deliveries to a pump that may also reject them. */
export function receiveDeliveries(
  receiver: PumpReceiver,
  convert: (delivery: Delivery) => RelayedMessage,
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
