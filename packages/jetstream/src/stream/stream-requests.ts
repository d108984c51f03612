/** The requests about one stream: its state, its messages, their removal, and its consumers. */

import { Buffer } from "node:buffer";
import type { StreamInfo } from "../api/answers.ts";
import { Code, isGone, JetStreamError, unless } from "../api/errors.ts";
import { readAllPages } from "../api/paging.ts";
import { mayHaveDeposedLeader } from "../api/quorum.ts";
import type { LeaseCheck, Requests } from "../api/requests.ts";
import { canPurge } from "../api/servers.ts";
import type { ConnectionGuard } from "../connection/connection.ts";
import { Consumers } from "../consume/consumers.ts";
import type { StreamSettings } from "../provision/rules.ts";
import { StreamClock } from "../util/nats-time.ts";
import { withSharedCreation } from "./identity.ts";
import { orUnlimited } from "./room.ts";

/** A stream's size and position. */
export interface StreamState {
  readonly messages: number;
  readonly bytes: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** How many different subjects its messages have. */
  readonly subjects: number;
  /** How many consumers it has, durable or not. */
  readonly consumers?: number;
  /** When it was created: a new stream of the same name starts at sequence 1. */
  readonly created: string;
  /** Whether a purge by filter leaves consumers with other filters alone: since nats-server 2.15.1. */
  readonly canPurge: boolean;
  /** Its size limit; infinite without one. */
  readonly maxBytes: number;
  /** When its first message was stored, milliseconds since the epoch; undefined while it is empty. */
  readonly oldest?: number | undefined;
  /** When its last message was stored, in the same way. */
  readonly newest?: number | undefined;
  /**
   * The previous leader may still answer searches and miss the latest messages, so an empty result justifies no
   * deletion.
   */
  readonly mayHaveDeposedLeader?: boolean;
}

/** A message as it is stored in the stream. */
export interface StoredMessage {
  readonly subject: string;
  readonly sequence: number;
  /** When it was stored, milliseconds since the epoch. */
  readonly time: number;
  readonly payload: Uint8Array;
}

/** The first message from a sequence or time on, the message at a sequence, or the last one of a subject. */
export type MessageQuery =
  | { readonly seq: number; readonly next_by_subj?: string }
  | { readonly start_time: string; readonly next_by_subj: string }
  | { readonly last_by_subj: string };

/** The part of `RollbackGuard` that reads report to. */
export interface SequenceGuard extends ConnectionGuard {
  sawSequence(sequence: number): void;
  sawEnd(end: number, known: number): Promise<void>;
  isReplaced(created: string): boolean;
}

/** Messages removed at once. */
const REMOVE_CONCURRENCY = 200;

/** Costs nothing while it is not used. Reads are answered by the stream's leader. */
export class StreamRequests {
  readonly requests: Requests;
  readonly name: string;
  readonly consumers: Consumers;
  /** The clock by which the age of its messages is judged. */
  readonly clock: StreamClock = new StreamClock();
  /** Sees the sequences that are read and delivered. */
  readonly rollback: SequenceGuard | undefined;
  /** Its JetStream domain at the latest {@link info}, which the requests need not name. Empty if it has none. */
  domain?: string | undefined;

  constructor(requests: Requests, name: string, rollback?: SequenceGuard) {
    // The name is a token of the requests' subjects, and NATS does not answer a request with another number of tokens.
    if (!/^[^\s.*>]+$/.test(name))
      throw new RangeError(`${JSON.stringify(name)} is not a valid stream name: omit spaces, ".", "*" and ">"`);
    this.requests = requests;
    this.name = name;
    this.consumers = new Consumers(requests, name);
    this.rollback = rollback;
  }

  async info(timeoutMs?: number): Promise<StreamInfo> {
    const info = await this.requests.read<StreamInfo>(`STREAM.INFO.${this.name}`, undefined, timeoutMs);
    this.clock.sawInfo(info, info.state.last_seq);
    this.domain = info.domain ?? "";
    return withSharedCreation(info);
  }

  /** Like {@link info}, but resolves to undefined if there is no such stream. */
  find(): Promise<StreamInfo | undefined> {
    return unless(this.info(), Code.streamNotFound);
  }

  /** Reads the stream's state, and checks it against what this process has seen. */
  async state(): Promise<StreamState> {
    const known = this.rollback?.highest ?? 0;
    let info = await this.info();
    if (this.rollback?.isReplaced(info.created) !== true) {
      await this.rollback?.sawEnd(info.state.last_seq, known);
      // The check may have found the missing messages on the next leader. An unbind at the lower end would drop them.
      if (info.state.last_seq < known && this.requests.isClustered) info = await this.info();
    }
    const { state, config, created } = info;
    return {
      messages: state.messages,
      bytes: state.bytes,
      firstSequence: state.first_seq,
      lastSequence: state.last_seq,
      subjects: state.num_subjects ?? 0,
      consumers: state.consumer_count,
      created,
      canPurge: canPurge(config.metadata),
      maxBytes: orUnlimited(config.max_bytes),
      oldest: state.messages === 0 ? undefined : Date.parse(state.first_ts),
      newest: state.messages === 0 ? undefined : Date.parse(state.last_ts),
      mayHaveDeposedLeader: mayHaveDeposedLeader(info),
    };
  }

  async isBeyondEnd(sequence: number): Promise<boolean> {
    return sequence > (this.rollback?.highest ?? 0) && sequence > (await this.state()).lastSequence;
  }

  /** Every subject in the stream that matches the filter, with its number of messages. */
  subjects(filter: string = ">"): Promise<ReadonlyMap<string, number>> {
    type Page = { total?: number; state: { subjects?: Record<string, number> } };
    return readAllPages(async (offset) => {
      const page = await this.requests.read<Page>(`STREAM.INFO.${this.name}`, { subjects_filter: filter, offset });
      return { entries: Object.entries(page.state.subjects ?? {}), total: page.total ?? 0 };
    });
  }

  /** The number of stored subjects that match the filter. */
  async countSubjects(filter: string): Promise<number> {
    return (await this.#infoWithTotal(filter)).total ?? 0;
  }

  /** With this offset, NATS counts the filter's subjects and does not list them. */
  #infoWithTotal(filter: string): Promise<StreamInfo & { readonly total?: number }> {
    return this.requests.read(`STREAM.INFO.${this.name}`, { subjects_filter: filter, offset: 2 ** 31 - 1 });
  }

  /**
   * Whether no message on this filter is left up to a sequence. A deposed leader also misses recent messages, so only
   * an answer that shows this sequence or a later one is a proof.
   */
  async isPurged(filter: string, last: number): Promise<boolean> {
    const first = await this.nextAbove(filter, 0);
    if (first !== undefined) return first > last;
    const { state, total = 0 } = await this.#infoWithTotal(filter);
    return total === 0 && state.last_seq >= last;
  }

  /** One message with its header block; undefined if there is none. */
  async get(query: MessageQuery): Promise<(StoredMessage & { readonly head: Buffer }) | undefined> {
    const found = await this.requests.readMessage(this.name, query);
    if (found === undefined) return undefined;
    const { subject, seq: sequence, time, hdrs = "", data = "" } = found;
    this.rollback?.sawSequence(sequence);
    return {
      subject,
      sequence,
      time: Date.parse(time),
      head: Buffer.from(hdrs, "base64"),
      payload: Buffer.from(data, "base64"),
    };
  }

  /**
   * The sequence of the first message on this filter above a sequence, or stored since a time; undefined if there is
   * none.
   */
  async nextAbove(filter: string, above: number | Date): Promise<number | undefined> {
    const start = typeof above === "number" ? { seq: above + 1 } : { start_time: above.toISOString() };
    return (await this.requests.readMessage(this.name, { ...start, next_by_subj: filter }))?.seq;
  }

  /**
   * Removes the messages below a sequence, by default the present ones, and resolves to their number, or to 0 if NATS
   * has hidden its answer. The request always names a sequence, so that it spares newer messages if it arrives late.
   */
  async purge(
    range: { readonly filter?: string; readonly below?: number | undefined } = {},
    leaseCheck?: LeaseCheck,
  ): Promise<number> {
    const { filter, below: seq = (await this.state()).lastSequence + 1 } = range;
    // NATS would remove everything.
    if (!(Number.isSafeInteger(seq) && seq > 0)) throw new RangeError(`nothing lies below ${seq}`);
    if (seq === 1) return 0;
    const verb = `STREAM.PURGE.${this.name}`;
    const isDone = (): Promise<boolean> => this.isPurged(filter ?? ">", seq - 1);
    const answer = await (leaseCheck === undefined
      ? this.requests.changeUntil<{ purged: number }>(verb, { filter, seq }, isDone)
      : this.requests.write<{ purged: number }>(verb, { filter, seq }, { leaseCheck }));
    return answer?.purged ?? 0;
  }

  /**
   * Removes single messages, and ignores those that are gone already. The requests of a tick are sent together: a late
   * request removes no needed message either.
   */
  async remove(sequences: readonly number[], leaseCheck: LeaseCheck): Promise<void> {
    const remove = (seq: number): Promise<unknown> =>
      this.requests.write(`STREAM.MSG.DELETE.${this.name}`, { seq, no_erase: true }).catch((error: unknown) => {
        if (!(error instanceof JetStreamError && isGone(error.code, error.message))) throw error;
      });
    for (let at = 0; at < sequences.length; at += REMOVE_CONCURRENCY) {
      leaseCheck();
      await Promise.all(sequences.slice(at, at + REMOVE_CONCURRENCY).map(remove));
    }
  }

  /** Creates the stream with exactly these settings. A `Provisioner` also checks and updates an existing one. */
  async create(settings: StreamSettings): Promise<void> {
    await this.requests.write(`STREAM.CREATE.${this.name}`, { ...settings, name: this.name });
  }

  /** Replaces the stream's settings. */
  async update(settings: StreamSettings): Promise<void> {
    await this.requests.toStreamApi()(`STREAM.UPDATE.${this.name}`, settings);
  }

  /** Deletes the stream, if it exists. */
  async delete(leaseCheck?: LeaseCheck): Promise<void> {
    await unless(this.requests.write(`STREAM.DELETE.${this.name}`, undefined, { leaseCheck }), Code.streamNotFound);
  }
}
