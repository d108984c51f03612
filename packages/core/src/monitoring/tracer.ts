/**
 * The port for distributed tracing, implemented by the program that runs the broker. The trace context travels in the
 * message properties, which core/ passes on unchanged. Without a tracer, a message costs one comparison.
 */
import type { PublishOutcome } from "../ports/jetstream.ts";
import type { Delivery, Properties } from "../ports/message.ts";

/** A message as passed to a {@link Tracer}. */
export interface TracedMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: Properties;
}

/** Observes each publish and delivery, for example for OpenTelemetry. */
export interface Tracer {
  /** Called for each publish. The returned function receives JetStream's outcome. */
  published(message: TracedMessage): (outcome: PublishOutcome) => void;
  /** Called for each delivery to a client. */
  delivered(queue: string, delivery: Delivery): void;
}
