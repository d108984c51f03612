/** Implements the port `SideStreams`. A stream that this gateway does not use costs it nothing. */
import {
  type AccountLimits,
  type LeaseCheck,
  Provisioner,
  type Queue,
  type StreamApi,
  type StreamSettings,
  type StreamSnapshot,
  type StreamSpec,
} from "@amqp/topology";
import { nuid } from "@nats-io/nats-core";
import type { DelayStream, PublishSink, QueueStream, SideReader, SideStreams } from "../../core/ports/jetstream.ts";
import { untilDone } from "../../util/background.ts";
import { Code, hasCode, Requests, type RequestsOptions } from "../api/api.ts";
import { withOwnFolder } from "../api/store-names.ts";
import { streamNames } from "../api/streams.ts";
import { Consumers } from "../consume/consumers.ts";
import { PropsHeader, toPayload } from "../consume/message.ts";
import { Pulls, type PullsOptions } from "../consume/pull.ts";
import { isTransient } from "../publish/persistence.ts";
import { RECORD_BYTES } from "../publish/space.ts";
import { GuardedStream } from "../stream/guarded-stream.ts";
import { OverdueSchedules } from "../stream/overdue.ts";
import type { RollbackGuard } from "../stream/rollback.ts";
import { purgeTo, readStreamState, removeMessages, streamExists } from "../stream/stream.ts";
import { delayAddress, delaySpec, queueAddress, queuePrefixes, queueSpec } from "./specs.ts";
import { type SideUse, SideWriter, type WriterOptions } from "./writer.ts";

const IDLE_WRITER_MS = 30_000;
const GUARD_RETRY_MS = 2_000;
/** A new stream answers after its first election. */
const PROVISION_TIMEOUT_MS = 10_000;

export interface SideStreamsOptions extends WriterOptions {
  /** The message stream. */
  readonly stream: string;
  /** The size limit of each side stream. */
  readonly maxBytes?: number | undefined;
  readonly requesting: RequestsOptions;
  readonly pulling: Pick<PullsOptions, "log" | "inboxPrefix" | "expires" | "flowing">;
  isClustered(): boolean;
  /** Of the message stream. */
  readonly rollback?: RollbackGuard | undefined;
  readonly storeDir?: string | undefined;
  readonly visits?: boolean | undefined;
}

interface Side {
  readonly name: string;
  toSpec(parent: StreamSettings): StreamSpec;
  /** Whether `max_bytes` is a queue's retention, at which the oldest messages make room. */
  isRetention(): boolean;
}

export class NatsSideStreams implements SideStreams {
  readonly #options: SideStreamsOptions;
  readonly #requests: Requests;
  readonly #header: PropsHeader = new PropsHeader();
  readonly #writers: Map<string, SideWriter> = new Map();
  readonly #used: Map<string, { readonly guarded: GuardedStream; users: number }> = new Map();
  /** The streams whose `max_bytes` is a queue's retention. */
  readonly #retained: Set<string> = new Set();
  #pulls: Pulls | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed: boolean = false;

  constructor(options: SideStreamsOptions) {
    // A missing side stream does not mean that the message stream was deleted.
    this.#requests = new Requests(options.api, { ...options.requesting, missing: undefined });
    this.#options = options;
  }

  ofQueue(root: string, queue: Pick<Queue, "name" | "id" | "policy">): QueueStream {
    const address = queueAddress(this.#options.stream, root, queue);
    const { name, subject } = address;
    const { maxBytes } = this.#options;
    // A retention above the limit is never reached, and must not reserve the storage of other tenants.
    const { retainedBytes: wanted = Number.POSITIVE_INFINITY, ...policy } = queue.policy ?? {};
    const retainedBytes = wanted > (maxBytes ?? wanted) ? Number.POSITIVE_INFINITY : wanted;
    if (Number.isFinite(retainedBytes)) this.#retained.add(name);
    else this.#retained.delete(name);
    const toSpec = (parent: StreamSettings, account?: AccountLimits): StreamSpec =>
      queueSpec(address, parent, Number.isFinite(retainedBytes) ? queue : { policy }, account);
    const side = { name, toSpec, isRetention: () => this.#retained.has(name) };
    const writers = this.#writers;
    return {
      ...this.#reader(side, subject),
      get isFull() {
        return writers.get(name)?.isFull === true;
      },
      provision: (leaseCheck) => this.#provision(name, toSpec, leaseCheck),
      publish: ({ properties, body, format }, routed, sink, tag) => {
        const head = this.#header.block(properties, format, routed);
        const payload = toPayload(properties, body, routed);
        let bytes = RECORD_BYTES + subject.length + head.length;
        for (const piece of payload) bytes += piece.length;
        // NATS would confirm the message, and then drop it with all others.
        if (bytes > retainedBytes) return queueMicrotask(() => sink.published(tag, "rejected"));
        const writer = writers.get(name) ?? this.#openWriter(side, this.#options);
        writer.publisher.publishBlock(
          subject,
          head,
          payload,
          writer.track(sink),
          tag,
          routed?.isDeadLetter,
          isTransient({ properties, format }, routed),
        );
      },
    };
  }

  async queueIds(root: string): Promise<readonly number[]> {
    const { name: prefix, subject } = queuePrefixes(this.#options.stream, root);
    const names = await streamNames((verb, body) => this.#requests.read(verb, body), `${subject}>`);
    const ids = names.flatMap((name) => (name.startsWith(prefix) ? Number(name.slice(prefix.length)) : []));
    return ids.filter(Number.isSafeInteger);
  }

  async wasUsed(root: string, queueId: number): Promise<boolean> {
    const name = queuePrefixes(this.#options.stream, root).name + queueId;
    return (await readStreamState(this.#requests, name)).lastSequence > 0;
  }

  async delete(root: string, queueId: number, leaseCheck: LeaseCheck): Promise<void> {
    const name = queuePrefixes(this.#options.stream, root).name + queueId;
    this.#retained.delete(name);
    try {
      await this.#requests.write(`STREAM.DELETE.${name}`, undefined, leaseCheck);
    } catch (error) {
      if (!hasCode(error, Code.streamNotFound)) throw error;
    }
  }

  ofDelays(root: string): DelayStream {
    const address = delayAddress(this.#options.stream, root);
    const { name, prefix } = address;
    const due = `${prefix}due`;
    const toSpec = (parent: StreamSettings): StreamSpec => delaySpec(address, parent);
    const side = { name, toSpec, isRetention: () => false };
    const writers = this.#writers;
    return {
      ...this.#reader(side, due),
      waiting: this.#reader(side, address.subject),
      get isFull() {
        return writers.get(name)?.isFull === true;
      },
      provision: (leaseCheck) => this.#provision(name, toSpec, leaseCheck),
      exists: () => streamExists(this.#requests, name),
      schedule: (dueAt, payload, sink, tag, content) => {
        const at = new Date(dueAt).toISOString();
        const head = `NATS/1.0\r\nNats-Schedule: @at ${at}\r\nNats-Schedule-Target: ${due}\r\n`;
        const writer = writers.get(name) ?? this.#openWriter(side, { ...this.#options, groupCommit: false });
        // A subject holds one schedule.
        const subject = `${prefix}at.${nuid.next()}`;
        const bytes = payload.reduce((sum, piece) => sum + piece.length, RECORD_BYTES + subject.length + head.length);
        const transient = content !== undefined && isTransient(content);
        const publish = (lines: string, answered: PublishSink): void =>
          writer.publisher.publishBlock(
            subject,
            Buffer.from(`${head}${lines}\r\n`),
            payload,
            answered,
            tag,
            false,
            transient,
          );
        writer.schedules.store(bytes, publish, writer.track(sink), tag);
      },
      read: async (seq) => {
        const message = await this.#requests.readMessage<{ data?: string }>(name, { seq });
        return message && Buffer.from(message.data ?? "", "base64");
      },
      watchSchedules: () => {
        const { publishing, log } = this.#options;
        const [requests, consumers] = [this.#requests, this.#consumersOf(name)];
        return new OverdueSchedules({ stream: name, filter: `${prefix}at.*`, requests, consumers, publishing, log });
      },
      purge: async () => {
        if (!(await streamExists(this.#requests, name))) return;
        // Without a sequence, a purge that arrives late would remove newer messages.
        const { lastSequence } = await readStreamState(this.#requests, name);
        if (lastSequence > 0) await purgeTo(this.#requests, name, lastSequence, () => undefined);
      },
      remove: (sequences, leaseCheck) => removeMessages(this.#requests, name, sequences, leaseCheck),
    };
  }

  /** A connection of the gateway's login went down or came up. */
  changed(isUp: boolean): void {
    this.#requests.changed();
    if (isUp) for (const { guarded } of this.#used.values()) guarded.reconnected();
    if (isUp) this.#pulls?.up();
    else this.#pulls?.down();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const writer of this.#writers.values()) writer.close();
    this.#writers.clear();
    for (const { guarded } of this.#used.values()) guarded.close();
    await this.#pulls?.close();
  }

  #reader(side: Side, subject: string): SideReader {
    const stream = side.name;
    const guarded = (): GuardedStream | undefined => this.#used.get(stream)?.guarded;
    return {
      follow: () => (this.#isClosed ? () => undefined : this.#use(side).release),
      state: () => guarded()?.state() ?? readStreamState(this.#requests, stream),
      nextAbove: async (above) => {
        const start = typeof above === "number" ? { seq: above + 1 } : { start_time: above.toISOString() };
        return (await this.#requests.readMessage<{ seq: number }>(stream, { ...start, next_by_subj: subject }))?.seq;
      },
      openCursor: async (above) => {
        const consumers = this.#consumersOf(stream);
        const name = await consumers.createCursor([subject], above);
        if (this.#isClosed) throw new Error("the broker is closed");
        const pulls = this.#openPulls();
        return {
          openPull: (sink) => {
            const rollback = guarded()?.rollback;
            return pulls.open(`${stream}.${name}`, {
              message: (message) => {
                rollback?.sawMessage(message);
                sink.message(message);
              },
              ended: (...details) => sink.ended(...details),
            });
          },
          close: () => {
            pulls.forget(`${stream}.${name}`);
            // Not awaited: if this fails, the consumer expires by itself.
            void consumers.delete(name).catch(() => false);
          },
        };
      },
    };
  }

  #consumersOf(stream: string): Consumers {
    return new Consumers(this.#requests, stream, this.#options.isClustered, async () => false);
  }

  /** Its consumers are named `<stream>.<consumer>`. */
  #openPulls(): Pulls {
    this.#pulls ??= new Pulls({
      ...this.#options.pulling,
      connection: this.#options.api,
      // All side streams share these pulls, so each cursor tells its stream's guard itself.
      guard: undefined,
      nextSubject: (cursor) => this.#requests.subject(`CONSUMER.MSG.NEXT.${cursor}`),
      // A reader replaces a cursor that does not answer, which is quicker than asking for its state.
      isDeleted: async () => false,
    });
    return this.#pulls;
  }

  /** Guards the stream until the last of its users has released it. */
  #use({ name, toSpec, isRetention }: Side): SideUse {
    const { rollback, api, log } = this.#options;
    let used = this.#used.get(name);
    if (used === undefined) {
      const own = { stream: name, requests: this.#requests, connection: api.client, rollback: rollback?.addSide(name) };
      const guarded = new GuardedStream({ ...this.#options, ...own, isRetention });
      used = { guarded, users: 0 };
      this.#used.set(name, used);
      const task = { name: "side-stream", failure: `the settings of stream ${name} were not read`, log };
      void untilDone({ ...task, delayMs: GUARD_RETRY_MS, isWanted: () => !guarded.space.isClosed }, async () => {
        const [parent, present] = await Promise.all([
          this.#read(this.#options.stream),
          this.#read(name),
          guarded.state(),
        ]);
        guarded.enforce(toSpec(parent.config), present);
      });
    }
    const entry = used;
    entry.users++;
    return {
      guarded: entry.guarded,
      release: () => {
        if (--entry.users > 0) return;
        this.#used.delete(name);
        entry.guarded.rollback?.release();
        entry.guarded.close();
      },
    };
  }

  #openWriter(side: Side, options: WriterOptions): SideWriter {
    const use = this.#use(side);
    const writer = new SideWriter(side.name, use, options);
    this.#writers.set(side.name, writer);
    this.#timer ??= setInterval(() => {
      for (const [each, open] of this.#writers) if (open.wasIdle() && this.#writers.delete(each)) open.close();
    }, IDLE_WRITER_MS).unref();
    return writer;
  }

  #read(stream: string): Promise<StreamSnapshot> {
    return this.#requests.read(`STREAM.INFO.${stream}`);
  }

  async #provision(
    name: string,
    toSpec: (parent: StreamSettings, account: AccountLimits) => StreamSpec,
    leaseCheck: LeaseCheck,
  ): Promise<boolean> {
    const { stream, log } = this.#options;
    const api: StreamApi = (verb, body) =>
      /^STREAM\.(CREATE|UPDATE)\./.test(verb)
        ? this.#requests.write(verb, body, leaseCheck, PROVISION_TIMEOUT_MS)
        : this.#requests.read(verb, body);
    const [parent, account, exists] = await Promise.all([
      this.#read(stream),
      this.#requests.read<AccountLimits>("INFO"),
      streamExists(this.#requests, name),
    ]);
    const spec = toSpec(parent.config, account);
    const provisioner = new Provisioner(api, (level, line) => log[level]({}, line));
    if (!exists) await withOwnFolder({ storeDir: this.#options.storeDir, name }, () => provisioner.create(spec));
    await provisioner.update(spec);
    // Its guard learns that this is another stream, before the first publish.
    if (!exists) await this.#used.get(name)?.guarded.state();
    return !exists;
  }
}
