/**
 * The port to distributed tracing: who is told of every message that clients publish and receive.
 *
 * The trace's context is in the properties, which core/ carries as they are. Implemented by the program that runs the broker;
 * without one a message costs a comparison. Used by: local-virtual-host, queue/.
 */
import type { PublishOutcome } from "../jetstream.ts";
import type { Delivery, Properties } from "../message.ts";

/** A message as a {@link Tracer} is told of it. */
export interface TracedMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: Properties;
}

/** Is told of each publish and delivery: for OpenTelemetry, or what else follows messages. */
export interface Tracer {
  /** A client publishes it; what this returns is called when JetStream has stored it, or has not. */
  published(message: TracedMessage): (outcome: PublishOutcome) => void;
  /** A client gets it from that queue. */
  delivered(queue: string, delivery: Delivery): void;
}
