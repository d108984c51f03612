/** Exchanges, queues and bindings as clients declare them, with the names that clients use. */
import type { QueuePolicy, QueueRecord, RoutedPlace } from "@amqp/topology";
import { type Refusal, refuse } from "../refusals.ts";

/** An exchange as a client declares it. */
export interface ExchangeSpec {
  readonly name: string;
  /** The exchange type as the client sent it. An unknown type is refused. */
  readonly kind: string;
  readonly durable: boolean;
  readonly autoDelete: boolean;
  readonly internal: boolean;
  /** Canonical arguments: compared for equivalence, otherwise not read. */
  readonly arguments: string;
  /** The exchange that gets the messages which no queue of this exchange takes. */
  readonly alternate?: string | undefined;
  /** The arguments would be refused for a new exchange. RabbitMQ does not check them for one that exists. */
  readonly faultIfNew?: Refusal | undefined;
}

/** A queue as a client declares it. */
export interface QueueSpec {
  /** Empty: a name is generated. */
  readonly name: string;
  /** The start of the generated name, instead of the broker's own. A hyphen follows it. */
  readonly namePrefix?: string | undefined;
  /** The end of the generated name, instead of a random one. A repeated declaration then finds the same queue. */
  readonly nameSuffix?: string | undefined;
  readonly durable: boolean;
  readonly exclusive: boolean;
  readonly autoDelete: boolean;
  readonly type: "classic" | "quorum" | "stream";
  readonly arguments: string;
  /** The settings that the arguments ask for. */
  readonly policy?: QueuePolicy | undefined;
}

/** A declaration or a record, as far as it decides how the queue's consumer is stored. */
export interface QueueKind extends Pick<QueueRecord, "type" | "durable"> {
  readonly exclusive: boolean | QueueRecord["exclusive"];
}

/** A binding as clients declare it; `arguments` in their canonical form. */
export interface BindingSpec {
  readonly queue: string;
  readonly exchange: string;
  readonly key: string;
  readonly arguments: string;
}

/** A binding from one exchange to another; `arguments` in their canonical form. */
export interface ExchangeBindingSpec {
  readonly source: string;
  readonly destination: string;
  readonly key: string;
  readonly arguments: string;
}

export function toRoutedPlace(spec: BindingSpec | ExchangeBindingSpec): RoutedPlace {
  const common = { key: spec.key, arguments: spec.arguments };
  return "queue" in spec
    ? { ...common, source: spec.exchange, destinationType: "queue", destination: spec.queue }
    : { ...common, source: spec.source, destinationType: "exchange", destination: spec.destination };
}

/** As in RabbitMQ, a quorum queue or a stream queue is durable, and neither exclusive nor auto-delete. */
export function checkQuorum({ name, type, durable, exclusive, autoDelete }: QueueSpec): Refusal | undefined {
  if (type === "classic") return undefined;
  const unfit = !durable ? "non-durable" : exclusive ? "exclusive-owner" : autoDelete ? "auto-delete" : undefined;
  return unfit === undefined ? undefined : refuse("quorum-property", { queue: name, argument: unfit });
}

/**
 * Whether the queue ends with its connection or with the broker, so that its consumer needs no files and no gateways.
 */
export function endsWithBroker({ durable, exclusive }: QueueKind): boolean {
  return !durable || Boolean(exclusive);
}
