/**
 * The parts of JetStream's answers that are read. The client's own types lack some of these fields, and misdeclare
 * others.
 */
import type { StreamSettings, StreamSnapshot } from "../provision/rules.ts";
import type { StreamLeadership } from "./quorum.ts";

/** The configuration of a stream that exists. */
export interface StreamConfig extends StreamSettings {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly num_replicas: number;
}

/** The answer to `STREAM.INFO`. */
export interface StreamInfo extends StreamSnapshot, StreamLeadership {
  readonly created: string;
  /** The JetStream domain of its servers, if they have one. */
  readonly domain?: string;
  readonly config: StreamConfig;
  readonly state: StreamSnapshot["state"] & {
    readonly first_seq: number;
    readonly first_ts: string;
    readonly last_ts: string;
    readonly consumer_count: number;
    readonly num_subjects?: number;
  };
}

/** A consumer's configuration. */
export interface ConsumerConfig {
  readonly [setting: string]: unknown;
  readonly name: string;
  readonly durable_name?: string;
  readonly ack_wait?: number;
  readonly inactive_threshold?: number;
  readonly opt_start_seq?: number;
  readonly mem_storage?: boolean;
  readonly filter_subject?: string;
  readonly filter_subjects?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
}

/** The answer to `CONSUMER.INFO`. */
export interface ConsumerInfo extends StreamLeadership {
  readonly name: string;
  readonly created: string;
  readonly config: ConsumerConfig;
  readonly delivered: { readonly consumer_seq: number; readonly stream_seq: number; readonly last_active?: string };
  readonly ack_floor: { readonly consumer_seq: number; readonly stream_seq: number };
  /** Messages delivered and not settled. */
  readonly num_ack_pending: number;
  /** Messages not yet delivered, as far as the consumer's leader knows the stream. */
  readonly num_pending: number;
  /** The pull requests that wait for messages. */
  readonly num_waiting?: number;
  /** A subscriber listens to the subject of a push consumer. */
  readonly push_bound?: boolean;
}

/** A message in the answer to `STREAM.MSG.GET`, with its headers and payload in base64. */
export interface RawMessage {
  readonly seq: number;
  readonly subject: string;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}
