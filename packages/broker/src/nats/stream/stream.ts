/**
 * Reads, searches and purges a stream. ../provision/ creates and updates it.
 */
import { type LeaseCheck, mayHaveDeposedLeader, type StreamLeadership, type StreamSettings } from "@amqp/topology";
import type { StreamState, WholeMessage } from "../../core/ports/jetstream.ts";
import { Code, hasCode, type Requests } from "../api/api.ts";
import { readAllPages } from "../api/paging.ts";
import { canPurge } from "../api/servers.ts";
import { formatOf, NO_PROPERTIES, readProps, readRouted, readSpilled } from "../consume/message.ts";

interface StreamInfo extends StreamLeadership {
  readonly created: string;
  readonly config: StreamSettings;
  readonly state: {
    readonly messages: number;
    readonly bytes: number;
    readonly first_seq: number;
    readonly first_ts: string;
    readonly last_seq: number;
    readonly last_ts: string;
    readonly num_subjects?: number;
  };
}

interface SubjectsPage {
  readonly total?: number;
  readonly state: { readonly subjects?: Readonly<Record<string, number>> };
}

export async function streamExists(requests: Requests, stream: string): Promise<boolean> {
  return (await readInfo(requests, stream)) !== undefined;
}

export async function readStreamState(requests: Requests, stream: string): Promise<StreamState> {
  const info = await requests.read<StreamInfo>(`STREAM.INFO.${stream}`);
  const { state, config, created } = info;
  const maxBytes = Number(config.max_bytes ?? -1);
  return {
    messages: state.messages,
    bytes: state.bytes,
    firstSequence: state.first_seq,
    lastSequence: state.last_seq,
    subjects: state.num_subjects ?? 0,
    created,
    canPurge: canPurge(config.metadata),
    maxBytes: maxBytes <= 0 ? Number.POSITIVE_INFINITY : maxBytes,
    oldest: state.messages === 0 ? undefined : Date.parse(state.first_ts),
    newest: state.messages === 0 ? undefined : Date.parse(state.last_ts),
    mayHaveDeposedLeader: mayHaveDeposedLeader(info),
  };
}

/** Every subject in the stream that matches the filter, with its number of messages. */
export async function readSubjects(
  requests: Requests,
  stream: string,
  filter: string = ">",
): Promise<ReadonlyMap<string, number>> {
  return await readAllPages(async (offset) => {
    const page = await requests.read<SubjectsPage>(`STREAM.INFO.${stream}`, { subjects_filter: filter, offset });
    return { entries: Object.entries(page.state.subjects ?? {}), total: page.total ?? 0 };
  });
}

/** Removes every message up to that sequence, in one request. */
export async function purgeTo(
  requests: Requests,
  stream: string,
  sequence: number,
  leaseCheck: LeaseCheck,
): Promise<void> {
  // Without a sequence, or with 0, everything would be removed.
  if (!(Number.isSafeInteger(sequence) && sequence > 0)) throw new RangeError(`nothing lies up to ${sequence}`);
  await requests.write(`STREAM.PURGE.${stream}`, { seq: sequence + 1 }, leaseCheck);
}

/** Removes the messages that match the filter below that sequence, in one request; resolves to their number. */
export async function purgeBelow(
  requests: Requests,
  stream: string,
  { filter, below }: { readonly filter: string; readonly below: number },
  leaseCheck: LeaseCheck,
): Promise<number> {
  // Without a sequence, or with 0, everything on the filter would be removed.
  if (!(Number.isSafeInteger(below) && below > 1)) throw new RangeError(`nothing lies below ${below}`);
  return (await requests.write<{ purged: number }>(`STREAM.PURGE.${stream}`, { filter, seq: below }, leaseCheck))
    .purged;
}

/** Messages removed at once. */
const REMOVE_CONCURRENCY = 200;

/**
 * Removes single messages, and ignores those that are gone already. The requests of a tick are sent together: a late request
 * removes no needed message either.
 */
export async function removeMessages(
  requests: Requests,
  stream: string,
  sequences: readonly number[],
  leaseCheck: LeaseCheck,
): Promise<void> {
  const remove = async (seq: number): Promise<void> => {
    try {
      await requests.write(`STREAM.MSG.DELETE.${stream}`, { seq, no_erase: true });
    } catch (error) {
      if (!hasCode(error, Code.sequenceNotFound, Code.messageDeleteFailed)) throw error;
    }
  };
  for (let at = 0; at < sequences.length; at += REMOVE_CONCURRENCY) {
    leaseCheck();
    await Promise.all(sequences.slice(at, at + REMOVE_CONCURRENCY).map(remove));
  }
}

async function readInfo(requests: Requests, stream: string): Promise<StreamInfo | undefined> {
  try {
    return await requests.read<StreamInfo>(`STREAM.INFO.${stream}`);
  } catch (error) {
    if (hasCode(error, Code.streamNotFound)) return undefined;
    throw error;
  }
}

/** When that message was published; undefined if it was removed. */
export async function publishedAt(requests: Requests, stream: string, sequence: number): Promise<number | undefined> {
  const message = await requests.readMessage<RawMessage>(stream, { seq: sequence });
  return message && Date.parse(message.time);
}

export async function firstSince(requests: Requests, stream: string, time: number): Promise<number | undefined> {
  const search = { start_time: new Date(time).toISOString(), next_by_subj: ">" };
  return (await requests.readMessage<RawMessage>(stream, search))?.seq;
}

/** The sequence of the first message above `above` on this filter; undefined if there is none. */
export async function nextAbove(
  requests: Requests,
  stream: string,
  filter: string,
  above: number,
): Promise<number | undefined> {
  return (await readAbove(requests, stream, filter, above))?.seq;
}

/** As {@link nextAbove}, with its properties and its time. */
export async function messageAbove(
  requests: Requests,
  stream: string,
  filter: string,
  above: number,
): Promise<WholeMessage | undefined> {
  const message = await readAbove(requests, stream, filter, above);
  return message && toWholeMessage(message);
}

export async function readMessage(requests: Requests, stream: string, seq: number): Promise<WholeMessage | undefined> {
  const message = await requests.readMessage<RawMessage>(stream, { seq });
  return message && toWholeMessage(message);
}

function toWholeMessage({ seq: sequence, subject, time, hdrs = "", data = "" }: RawMessage): WholeMessage {
  const head = Buffer.from(hdrs, "base64");
  const payload = Buffer.from(data, "base64");
  const format = formatOf(head);
  const content = readSpilled(head, payload) ?? { properties: readProps(head, format) ?? NO_PROPERTIES, body: payload };
  return { sequence, subject, time: Date.parse(time), ...content, format, routed: readRouted(head) };
}

interface RawMessage {
  readonly seq: number;
  readonly subject: string;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}

function readAbove(requests: Requests, stream: string, filter: string, above: number): Promise<RawMessage | undefined> {
  return requests.readMessage<RawMessage>(stream, { seq: above + 1, next_by_subj: filter });
}

export class StreamInfoCache {
  readonly #read: () => Promise<StreamState>;
  #latest: StreamState | undefined;
  /** When the latest state was requested, by the monotonic clock. */
  #asked = 0;
  #last: Promise<number> | undefined;

  constructor(read: () => Promise<StreamState>) {
    this.#read = read;
  }

  /** @param age how old a cached answer may be, in milliseconds */
  async state(age = 0): Promise<StreamState> {
    const now = performance.now();
    if (this.#latest !== undefined && now - this.#asked < age) return this.#latest;
    const read = await this.#read();
    this.#latest = read;
    this.#asked = now;
    return read;
  }

  /** All calls of one tick share one request, which is sent after them. */
  last(): Promise<number> {
    this.#last ??= Promise.resolve().then(async () => {
      this.#last = undefined;
      return (await this.state()).lastSequence;
    });
    return this.#last;
  }
}
