// Reads a run of stored messages without a consumer. A direct get is fast, but any replica may answer it, also one that
// lags, and its answer may break off. So it only supplies the start of the run: the stream's leader decides where the
// run ends.

import { atMost, sleep } from "@amqp/util";
import { ATTEMPTS_BESIDE_MIRROR, type DirectBatch, type DirectMessage, getDirectBatch } from "../api/direct.ts";
import { JetStreamError } from "../api/errors.ts";
import type { StoredMessage, StreamRequests } from "./stream-requests.ts";

/** A stored message with its header block. */
export type BrowsedMessage = StoredMessage & { readonly head: Buffer };

/** A filter that matched many subjects at its last batch. */
interface WideFilter {
  /** The estimated number of subjects that it matches. */
  readonly subjects: number;
  /** No earlier message matches. A read that starts here spares NATS a search of all subjects for the first one. */
  readonly first: number;
}

/** The size at which a run of browsed messages ends. */
export const MAX_BROWSED_BYTES: number = 8 * 1024 * 1024;
const DIRECT_GET_TIMEOUT_MS = 2_500;
/** For each batch, NATS visits every matching subject. This many cost as much as a single read. */
const SUBJECTS_PER_READ = 2_000;

/** With one outdated replica of three, all these answers come from it twice in a million times. */
const DELETION_SAMPLES = 12;
/** The next sample does not wait longer for a silent replica. */
const SAMPLE_WAIT_MS = 50;

const MAX_LISTED_SUBJECTS = 1_000;

/** Reads and counts the messages on a filter. */
export class Browser {
  readonly #stream: StreamRequests;
  readonly #wideFilters: Map<string, WideFilter> = new Map();
  /** The filters that matched too many subjects for a list when they were last counted. */
  readonly #unlistedFilters: Set<string> = new Set();

  constructor(stream: StreamRequests) {
    this.#stream = stream;
    // A server that has lost data uses sequences again.
    stream.requests.connection.follow?.({ up: () => this.#wideFilters.clear() });
  }

  /** Returns fewer than `count` messages only at the end of the stream, or after {@link MAX_BROWSED_BYTES}. */
  async browse(filter: string, from: number, count: number): Promise<readonly BrowsedMessage[]> {
    const wide = this.#wideFilters.get(filter) ?? { subjects: 0, first: 1 };
    const readsSingly = wide.subjects >= count * SUBJECTS_PER_READ;
    const start = readsSingly ? Math.max(from, wide.first) : from;
    const { found, pending } = await this.#readRun(filter, start, count, !readsSingly);
    const subjects = readsSingly ? wide.subjects : estimateSubjects(found, pending);
    const [head] = found;
    if (head === undefined || found.length < count || subjects < SUBJECTS_PER_READ) this.#wideFilters.delete(filter);
    else this.#wideFilters.set(filter, { subjects, first: from <= wide.first ? head.sequence : wide.first });
    return found;
  }

  /**
   * Reads in batches, and asks the leader whenever they end. `pending` is the number of messages behind the last batch.
   */
  async #readRun(
    filter: string,
    start: number,
    count: number,
    mayBatch: boolean,
  ): Promise<{ readonly found: readonly BrowsedMessage[]; readonly pending: number }> {
    const found: BrowsedMessage[] = [];
    let bytes = 0;
    let pending = 0;
    let attempts = mayBatch ? 1 : 0;
    const position = (): number => (found.at(-1)?.sequence ?? start - 1) + 1;
    const hasRoom = (): boolean => found.length < count && bytes < MAX_BROWSED_BYTES;
    const add = (message: BrowsedMessage): void => {
      found.push(message);
      bytes += message.payload.length;
    };
    while (hasRoom()) {
      if (attempts > 0) {
        const limits = { count: count - found.length, maxBytes: MAX_BROWSED_BYTES - bytes, attempts };
        const batch = await readDirect(this.#stream, filter, position(), limits);
        for (const message of batch?.messages ?? []) add(toStored(message));
        pending = batch?.pending ?? 0;
        if (pending > 0 || !hasRoom()) continue;
        // If the leader now has a message, a mirror may have answered, and further attempts can reach the stream.
        attempts = batch === undefined && attempts === 1 ? ATTEMPTS_BESIDE_MIRROR : 0;
      }
      const next = await this.#stream.get({ seq: position(), next_by_subj: filter });
      if (next === undefined) break;
      add(next);
    }
    return { found, pending };
  }

  /**
   * Whether a replica has a later message but not this one. A deposed leader can answer with a message that was deleted
   * since, and NATS passes on only the first reply, which does not name its server. Direct gets reach the replicas at
   * random, so several are compared.
   */
  async isDeleted(sequence: number): Promise<boolean> {
    const deadline = performance.now() + 2 * DIRECT_GET_TIMEOUT_MS;
    const answers: number[] = [];
    const sample = async (): Promise<void> => {
      const next = (await readDirect(this.#stream, ">", sequence))?.messages[0];
      if (next === undefined) await sleep(SAMPLE_WAIT_MS);
      else answers.push(next.sequence);
    };
    while (answers.every((each) => each === sequence)) {
      if (answers.length >= DELETION_SAMPLES) return false;
      if (performance.now() > deadline)
        throw new JetStreamError(`no replica confirms message ${sequence}`, { code: 0, timeout: true });
      await atMost(SAMPLE_WAIT_MS, sample());
    }
    return true;
  }

  /** The number of messages on a filter. */
  async count(filter: string): Promise<number> {
    if (this.#unlistedFilters.has(filter)) {
      const batch = await readDirect(this.#stream, filter, 1, { attempts: ATTEMPTS_BESIDE_MIRROR });
      const count = (batch?.messages.length ?? 0) + (batch?.pending ?? 0);
      if (count > MAX_LISTED_SUBJECTS) return count;
    }
    // The leader's answer is exact, but lists every subject: one for each scheduled message and session.
    const subjects = await this.#stream.subjects(filter);
    if (subjects.size > MAX_LISTED_SUBJECTS) this.#unlistedFilters.add(filter);
    else this.#unlistedFilters.delete(filter);
    return subjects.values().reduce((sum, each) => sum + each, 0);
  }
}

/** The subjects of the `pending` later messages, if as many of them differ as of those found. */
function estimateSubjects(found: readonly BrowsedMessage[], pending: number): number {
  if (pending < SUBJECTS_PER_READ) return 0;
  const { size } = new Set(found.map(({ subject }) => subject));
  return size === 1 && found.length > 1 ? 1 : (pending * size) / found.length;
}

function readDirect(
  stream: StreamRequests,
  filter: string,
  from: number,
  {
    count = 1,
    maxBytes = MAX_BROWSED_BYTES,
    attempts = 1,
  }: { count?: number; maxBytes?: number; attempts?: number } = {},
): Promise<DirectBatch | undefined> {
  // The server's max_pending is unknown, but at least its max_payload.
  const maxPayload = stream.requests.connection.client.info?.max_payload ?? MAX_BROWSED_BYTES;
  const query = {
    seq: from,
    next_by_subj: filter,
    batch: count,
    max_bytes: Math.min(maxBytes, Math.ceil(maxPayload / 2)),
  };
  return getDirectBatch(stream, query, { timeoutMs: DIRECT_GET_TIMEOUT_MS, attempts });
}

function toStored({ subject, sequence, time, headers: head, body: payload }: DirectMessage): BrowsedMessage {
  return { subject, sequence, time: Date.parse(time), head, payload };
}
