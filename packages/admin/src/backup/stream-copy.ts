/**
 * Copies a stream that is in use to a spool file. A copy that has reached the stream's end has every message that was
 * stored at that instant, and may have others that were deleted after it had read them.
 */
import { appendFile, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { isCheckpointSubject } from "@amqp/core";
import type { ArchivedMessage, MessageRun, StreamConfig, StreamInfo } from "@amqp/jetstream/internal";
import { mayHaveDeposedLeader } from "@amqp/jetstream/internal";
import { retry } from "@amqp/util";
import { type ArchivedStream, writeSnapshot } from "./archive.ts";
import type { ArchivedConsumer } from "./consumer-states.ts";
import { type Job, mustExist, POLL_INTERVAL_MS, tracked } from "./job.ts";
import { decodeEntries, type Entry, encodeEntry, encodeSnapshot } from "./snapshot-format.ts";

/** Outlasts an election, and the restart of a server. */
const RETRY_TIMEOUT_MS = 60_000;
/** How long a copy may get no closer to the stream's end. */
const CATCH_UP_TIMEOUT_MS = 60_000;
const ROLLUP_HEADER = Buffer.from("\r\nNats-Rollup: sub\r\n");

/** Repeats a read that an election or a reconnect can fail. */
export function patiently<T>({ signal }: Job, read: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  return retry(read, { delayMs: POLL_INTERVAL_MS, timeoutMs: RETRY_TIMEOUT_MS, signal });
}

export class StreamCopy {
  readonly name: string;
  /** The stream as last listed. Messages below its first sequence are left out of the snapshot. */
  listed: StreamInfo;
  /** The durable consumers, once they have been read. */
  consumers: readonly ArchivedConsumer[] | undefined;
  /** A later checkpoint may settle a message that has moved to a stream which was read before, so it is left out. */
  checkpointsUpTo: number = 0;
  readonly #job: Job;
  readonly #spool: string;
  readonly #initialEnd: number;
  readonly #batchSizes: number[] = [];
  /** Subject → the sequence of the message that has replaced the subject's earlier ones since the copy began. */
  readonly #rollups: Map<string, number> = new Map();
  #position: number = 0;
  #bytes: number = 0;

  constructor(job: Job, listed: StreamInfo) {
    this.name = listed.config.name;
    this.listed = listed;
    this.#job = job;
    this.#spool = join(job.folder, `${encodeURIComponent(this.name)}.spool`);
    this.#initialEnd = listed.state.last_seq;
  }

  get position(): number {
    return this.#position;
  }

  /** Reads up to the stream's end. Resolves to false if a message was deleted before it was read. */
  async catchUp(): Promise<boolean> {
    const { api } = this.#job;
    let isGapless = true;
    let [closest, closestAt] = [Number.POSITIVE_INFINITY, performance.now()];
    for (;;) {
      const read = await patiently(this.#job, async () => {
        const info = await api.stream(this.name).find();
        if (info?.created !== this.listed.created) return undefined;
        return { end: info.state.last_seq, ...(await this.#readBatch(info)) };
      });
      if (read === undefined) return false;
      const { end, messages, isLast } = read;
      const position = messages.at(-1)?.sequence ?? Math.max(end, this.#position);
      isGapless &&= position - this.#position === messages.length;
      await this.#append(messages);
      this.#position = position;
      // A follower that lags behind its leader reports an end too.
      if (isLast && position >= end) return isGapless;
      if (end - position < closest) [closest, closestAt] = [end - position, performance.now()];
      else if (performance.now() - closestAt > CATCH_UP_TIMEOUT_MS)
        throw new Error(
          `${this.name} grows faster than it can be copied; try again under less load, or closer to NATS`,
        );
    }
  }

  /** Turns the spool file into a snapshot. */
  async archive(): Promise<ArchivedStream> {
    const { consumers = [], listed } = this;
    const first = Math.max(listed.state.first_seq, 1);
    const state = { messages: 0, bytes: 0, first_seq: first, last_seq: this.#position };
    for await (const entries of this.#readSpool()) {
      state.messages += entries.length;
      for (const { storedBytes } of entries) state.bytes += storedBytes;
    }
    const spooled = this.#readSpool();
    async function* messages(): AsyncIterable<Buffer> {
      for await (const entries of spooled) yield Buffer.concat(entries.map(({ encoded }) => encoded));
    }
    const chunks = tracked(this.#job, this.name, encodeSnapshot(state, consumers, messages()));
    const sha256 = await writeSnapshot(this.#job.folder, this.name, chunks);
    await this.discard();
    return { config: withRoomFor(listed.config, state), state, consumers: mustExist(consumers), sha256 };
  }

  async discard(): Promise<void> {
    await rm(this.#spool, { force: true });
  }

  async #readBatch(info: StreamInfo): Promise<MessageRun> {
    const { api } = this.#job;
    const { config, state } = info;
    if (this.#position >= state.last_seq) return { messages: [], isLast: true };
    const batch = config.allow_direct === true ? await api.readBatch(this.name, this.#position) : undefined;
    if (batch !== undefined) return batch;
    // Only the leader knows that there is no further message.
    if (mayHaveDeposedLeader(info)) throw new Error(`a deposed leader of ${this.name} may still answer`);
    const message = await api.readNext(this.name, this.#position, state.last_seq);
    return message === undefined ? { messages: [], isLast: true } : { messages: [message], isLast: false };
  }

  async #append(messages: readonly ArchivedMessage[]): Promise<void> {
    if (messages.length === 0) return;
    const keepsLastOnly = this.listed.config.max_msgs_per_subject === 1;
    for (const { subject, sequence, headers } of messages) {
      if (sequence > this.#initialEnd && (keepsLastOnly || headers.includes(ROLLUP_HEADER)))
        this.#rollups.set(subject, sequence);
    }
    const entries = Buffer.concat(messages.flatMap(encodeEntry));
    await appendFile(this.#spool, entries, { mode: 0o600 });
    this.#batchSizes.push(entries.length);
    this.#bytes += entries.length;
    this.#job.progress(`${this.name}: ${Math.round(this.#bytes / 2 ** 20)} MiB`);
  }

  /**
   * A restore applies no rollups, and skips a deletion marker that has expired. So replaced messages are left out here.
   */
  async *#readSpool(): AsyncIterable<readonly Entry[]> {
    if (this.#batchSizes.length === 0) return;
    const isKept = ({ subject, sequence }: Entry): boolean =>
      sequence >= Math.max(this.listed.state.first_seq, this.#rollups.get(subject) ?? 0) &&
      (sequence <= this.checkpointsUpTo || !isCheckpointSubject(subject));
    await using file = await open(this.#spool);
    for (const size of this.#batchSizes) {
      this.#job.signal.throwIfAborted();
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size));
      if (bytesRead < size) throw new Error(`${this.#spool} is truncated`);
      yield [...decodeEntries(buffer)].filter(isKept);
    }
  }
}

/** A copy can exceed its stream's limits, to which a restore would cut it down by dropping the oldest messages. */
function withRoomFor(config: StreamConfig, { messages, bytes }: ArchivedStream["state"]): StreamConfig {
  const raised = (setting: string, needed: number): object | false =>
    Number(config[setting]) > 0 && Number(config[setting]) < needed && { [setting]: needed };
  return { ...config, ...raised("max_bytes", bytes), ...raised("max_msgs", messages) };
}
