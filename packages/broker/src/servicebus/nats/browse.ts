// Reads a run of stored messages without a consumer. A direct get is fast, but any replica may answer it, also one that lags,
// and its answer may break off. So it only supplies the start of the run: the stream's leader decides where the run ends.
import type { Msg, NatsConnection } from "@nats-io/nats-core";

/** A message as it is stored in the stream. */
export interface StoredMessage {
  readonly subject: string;
  readonly sequence: number;
  /** When it was stored, milliseconds since the epoch. */
  readonly time: number;
  readonly payload: Uint8Array;
}

/** A filter that matched many subjects at its last batch, as it does with many scheduled messages or sessions. */
export interface WideFilter {
  /** An estimate. */
  readonly subjects: number;
  /** No earlier message matches. A read that starts here spares NATS a search of all subjects for the first one. */
  readonly first: number;
}

export interface BrowseSource {
  /** Kept between calls, by filter. */
  readonly wideFilters: Map<string, WideFilter>;
  readonly client: NatsConnection;
  readonly directSubject: string;
  /** The first matching message from a sequence on, according to the stream's leader. Rejects if that is unreachable. */
  nextOnLeader(from: number): Promise<StoredMessage | undefined>;
}

export const MAX_BATCH_BYTES: number = 8 * 1024 * 1024;
const DIRECT_GET_TIMEOUT_MS = 2_500;
/** For each batch, NATS visits every matching subject. This many cost as much as a single read. */
const SUBJECTS_PER_READ = 2_000;

/** Returns fewer than `count` messages only at the end of the stream, or after {@link MAX_BATCH_BYTES}. */
export async function browse(
  source: BrowseSource,
  filter: string,
  from: number,
  count: number,
): Promise<readonly StoredMessage[]> {
  const stepBytes = stepBytesOf(source);
  const wide = source.wideFilters.get(filter) ?? { subjects: 0, first: 1 };
  const readsSingly = wide.subjects >= count * SUBJECTS_PER_READ;
  const start = readsSingly ? Math.max(from, wide.first) : from;
  const found: StoredMessage[] = [];
  let [bytes, pending] = [0, 0];
  for (let hasMore = !readsSingly; hasMore && found.length < count && bytes < MAX_BATCH_BYTES; ) {
    const next = (found.at(-1)?.sequence ?? start - 1) + 1;
    const step = await readDirect(
      source,
      filter,
      next,
      count - found.length,
      Math.min(stepBytes, MAX_BATCH_BYTES - bytes),
    );
    for (const message of step.found) {
      found.push(message);
      bytes += message.payload.length;
    }
    pending = step.pending ?? 0;
    hasMore = step.found.length > 0 && pending > 0;
  }
  while (found.length < count && bytes < MAX_BATCH_BYTES) {
    const last = found.at(-1);
    const next = await source.nextOnLeader(last === undefined ? start : last.sequence + 1);
    if (next === undefined) break;
    found.push(next);
    bytes += next.payload.length;
  }
  const subjects = readsSingly ? wide.subjects : estimateSubjects(found, pending);
  const [head] = found;
  if (head === undefined || found.length < count || subjects < SUBJECTS_PER_READ) source.wideFilters.delete(filter);
  else source.wideFilters.set(filter, { subjects, first: from <= wide.first ? head.sequence : wide.first });
  return found;
}

/** The subjects of the `pending` later messages, if as many of them differ as of those found. */
function estimateSubjects(found: readonly StoredMessage[], pending: number): number {
  if (pending < SUBJECTS_PER_READ) return 0;
  const { size } = new Set(found.map(({ subject }) => subject));
  return size === 1 && found.length > 1 ? 1 : (pending * size) / found.length;
}

/** The first messages on a filter and the number of all, according to any replica. Undefined if none answers with a message. */
export async function sampleDirect(
  source: Pick<BrowseSource, "client" | "directSubject">,
  filter: string,
  count: number,
): Promise<{ readonly sample: readonly StoredMessage[]; readonly total: number } | undefined> {
  const { found, pending } = await readDirect(source, filter, 1, count, stepBytesOf(source));
  return found.length === 0 || pending === undefined ? undefined : { sample: found, total: found.length + pending };
}

/** The server's max_pending is unknown, but at least its max_payload. */
function stepBytesOf({ client }: Pick<BrowseSource, "client">): number {
  return Math.ceil((client.info?.max_payload ?? MAX_BATCH_BYTES) / 2);
}

/** The messages that arrive before the first status, gap or failure, and the number of later ones if the server has told it. */
async function readDirect(
  { client, directSubject }: Pick<BrowseSource, "client" | "directSubject">,
  filter: string,
  from: number,
  count: number,
  maxBytes: number,
): Promise<{ readonly found: readonly StoredMessage[]; readonly pending: number | undefined }> {
  const found: StoredMessage[] = [];
  const request = JSON.stringify({ seq: from, next_by_subj: filter, batch: count, max_bytes: maxBytes });
  const options = { strategy: "count", maxMessages: count + 1, maxWait: DIRECT_GET_TIMEOUT_MS, noMux: true } as const;
  try {
    for await (const message of await client.requestMany(directSubject, request, options)) {
      if (message.headers?.code !== 0) {
        const pending = message.headers?.last("Nats-Num-Pending");
        return { found, pending: pending ? Number(pending) : undefined };
      }
      if (Number(message.headers.last("Nats-Last-Sequence")) !== (found.at(-1)?.sequence ?? 0)) break;
      found.push(toStored(message));
    }
  } catch {
    // The request to the leader reports a failure that persists.
  }
  return { found, pending: undefined };
}

function toStored({ headers, data: payload }: Msg): StoredMessage {
  return {
    subject: headers?.get("Nats-Subject") ?? "",
    sequence: Number(headers?.get("Nats-Sequence")),
    time: Date.parse(headers?.get("Nats-Time-Stamp") ?? ""),
    payload,
  };
}
