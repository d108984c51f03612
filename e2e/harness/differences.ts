// What our gateway does otherwise than RabbitMQ, on purpose: one row each, with the clause that asks for it.
// Tests ask `differs("…")` to choose what to expect of the target; differences.test.ts fails for a row no test asks
// about.
import { hasProfile, isReference } from "./gateways/reference.ts";

interface Difference {
  /** What RabbitMQ 4 does. */
  readonly rabbitmq: string;
  /** What the gateway does. */
  readonly here: string;
  /** Where that is decided: HIP-1326, the AMQP 0-9-1 specification, or this project's issue. */
  readonly clause: string;
}

export const DIFFERENCES = {
  "multiple-on-nothing": {
    rabbitmq: "answers an ack or nack with multiple=true that matches no delivery with 406 (unknown delivery tag)",
    here: "ignores it; under the RabbitMQ profile, answers as RabbitMQ does",
    clause: "HIP §3",
  },
  "recover-without-requeue": {
    rabbitmq: "closes the connection with 540 for basic.recover with requeue=false",
    here: "requeues, as with requeue=true; under the RabbitMQ profile, closes the channel with 540",
    clause: "HIP §3",
  },
  "recover-async": { rabbitmq: "requeues", here: "540 on the channel, naming basic.recover", clause: "HIP §4" },
  "global-prefetch": {
    rabbitmq: "since 4.3 basic.qos with global=true applies to each consumer, unless the operator permits global_qos",
    here: "it applies to the whole channel",
    clause: "HIP §3",
  },
  "prefetch-size": { rabbitmq: "540 on the connection", here: "540 on the channel", clause: "HIP §4" },
  immediate: { rabbitmq: "540 on the connection", here: "540 on the channel, naming mandatory", clause: "HIP §4" },
  "flow-false": { rabbitmq: "540 on the connection", here: "540 on the channel", clause: "HIP §4" },
  transactions: { rabbitmq: "tx.select-ok", here: "540 on the channel, naming confirm.select", clause: "HIP §4" },
  "headers-exchange": { rabbitmq: "a headers exchange", here: "540 on the channel", clause: "HIP §2, §4" },
  "exchange-to-exchange": { rabbitmq: "exchange.bind-ok", here: "540 on the channel", clause: "HIP §4" },
  "hash-before-the-end": {
    rabbitmq: "# matches zero or more words anywhere in a binding key",
    here: "540 on the channel",
    clause: "HIP §2.1",
  },
  "partial-wildcard": {
    rabbitmq: "an ordinary character",
    here: "540 on the channel, except with AMQP_NAMES=escaped",
    clause: "HIP §2.1",
  },
  "direct-wildcard": {
    rabbitmq: "matches literally",
    here: "540 on the channel, except with AMQP_NAMES=escaped",
    clause: "HIP §2.1",
  },
  names: {
    rabbitmq: "any name of at most 255 octets",
    here: "406 on the channel unless it has 1 to 128 characters A-Z a-z 0-9 _ -; any with AMQP_NAMES=escaped",
    clause: "HIP §2",
  },
  "publish-keys": {
    rabbitmq: "any routing key",
    here: "406 on the channel for an empty token, a wildcard or whitespace, except with AMQP_NAMES=escaped",
    clause: "HIP §2",
  },
  "control-characters": {
    rabbitmq: "accepted in names",
    here: "406 on the channel",
    clause: "HIP §2: the NATS protocol uses them as delimiters",
  },
  "predeclared-exchanges": {
    rabbitmq: "amq.headers and amq.match exist, in addition to amq.direct, amq.fanout and amq.topic",
    here: "540 on the channel where they are used",
    clause: "HIP §2, §4",
  },
  "server-names": { rabbitmq: "amq.gen-…", here: "amq-gen-…, except with AMQP_NAMES=escaped", clause: "HIP §2" },
  "queue-arguments": {
    rabbitmq: "x-max-length, x-max-length-bytes and x-max-priority are honoured, unknown ones ignored",
    here: "540 on the channel, naming the argument",
    clause: "a choice of this broker",
  },
  "confirms-in-order": {
    rabbitmq: "combines confirms with multiple=true, and confirms unroutable messages first",
    here: "one basic.ack for each message, in order",
    clause: "HIP §4.1",
  },
  "empty-vhost": { rabbitmq: "530 for vhost ''", here: "the same as vhost /", clause: "a choice of this broker" },
  "tune-refusal": {
    rabbitmq: "closes the socket after some seconds if the client's channel-max or frame-max is too large",
    here: "closes the connection with 530 before it closes the socket",
    clause: "a choice of this broker",
  },
  "content-too-large": {
    rabbitmq: "closes the channel with 406 after it has received the whole body",
    here: "does the same with 311, or with 406 under the RabbitMQ profile",
    clause: "HIP Security Considerations",
  },
  "large-properties": {
    rabbitmq: "accepts properties up to the size of a frame",
    here: "closes the channel with 311 above 48,750 bytes, or above 131,052 bytes under the RabbitMQ profile",
    clause: "HIP §2.2: properties are stored in a NATS header, and NATS allows 64 KiB of headers",
  },
  "syntax-errors": {
    rabbitmq: "answers undecodable arguments with 501, and closes the socket for an unknown method or field type",
    here: "answers such arguments with 502, and an unknown method with 503",
    clause: "AMQP 0-9-1, reply codes syntax-error and command-invalid",
  },
  "small-frames": {
    rabbitmq: "requires a frame-max of at least 8192",
    here: "requires a frame-max of at least 4096",
    clause: "AMQP 4.2.3: frame-min-size is 4096",
  },
  "malformed-properties": {
    rabbitmq: "closes the connection with 541, or reports no error",
    here: "closes the connection with 502",
    clause: "AMQP 4.2.6.1",
  },
  "foreign-header": {
    rabbitmq: "answers an unknown protocol header with AMQP 3 1 0 0 (AMQP 1.0 with SASL)",
    here: "answers it with AMQP 0 0 9 1",
    clause: "AMQP 4.2.2",
  },
  "refusal-remedies": {
    rabbitmq: "the reply text says what is wrong",
    here: "it also says what to do instead",
    clause: "HIP §4",
  },
} as const satisfies Record<string, Difference>;

/** The id of a row. */
export type DifferenceId = keyof typeof DIFFERENCES;

/** In these, a gateway under the RabbitMQ profile behaves as RabbitMQ does. */
const ENDED_BY_PROFILE: readonly DifferenceId[] = [
  "multiple-on-nothing",
  "recover-without-requeue",
  "recover-async",
  "transactions",
  "headers-exchange",
  "exchange-to-exchange",
  "hash-before-the-end",
  "partial-wildcard",
  "direct-wildcard",
  "names",
  "publish-keys",
  "predeclared-exchanges",
  "server-names",
  "queue-arguments",
  "content-too-large",
  "large-properties",
];

/** Whether the target differs from RabbitMQ in this. */
export function differs(id: DifferenceId): boolean {
  return !isReference && !(hasProfile() && ENDED_BY_PROFILE.includes(id));
}
