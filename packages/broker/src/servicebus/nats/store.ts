// The stream in which the messages of all Service Bus entities lie, and what is done with it.
// It has LIMITS retention: a message leaves it only by being deleted, so that all that is in the stream is owed. A consumer
// for each entity hands messages out; its ack wait is the lock of last resort, for a replica that died.
import { setTimeout as sleep } from "node:timers/promises";
import type { Deployment, StreamSnapshot, StreamSpec } from "@amqp/topology";
import type { NatsConnection } from "@nats-io/nats-core";
import type { PublishOutcome, PublishSink, Pull, PullSink, StreamState } from "../../core/jetstream.ts";
import type { Log } from "../../logger.ts";
import { BootError, BootRequests, Code, hasCode, JetStreamError, Requests, toBootError } from "../../nats/api.ts";
import { Connections, type ConnectionUse, unguarded } from "../../nats/connection/connection.ts";
import { createOverLeftovers } from "../../nats/consumer-files.ts";
import { Consumers } from "../../nats/consumers.ts";
import { toAckSubject } from "../../nats/message.ts";
import { provisionStream } from "../../nats/provision/deployment.ts";
import { StreamGuard } from "../../nats/provision/guard.ts";
import { SERVICE_BUS_ROOT, serviceBusSpec } from "../../nats/provision/specs.ts";
import { isFull, Publisher } from "../../nats/publisher.ts";
import { Pulls } from "../../nats/pull.ts";
import { RollbackGuard } from "../../nats/rollback.ts";
import { readStreamState, readSubjects } from "../../nats/stream.ts";
import { Announcements, type Follower } from "./announcements.ts";
import { Batches, type NewMessage, type Terms, ttlHeader } from "./batches.ts";
import { browse, type StoredMessage } from "./browse.ts";
import { Deletions } from "./deletions.ts";
import { marksOf, withoutMarked, withoutRepeated } from "./marks.ts";
import { Pings } from "./pings.ts";
import { requireRoom } from "./quota.ts";

export interface StoreOptions {
  /** Connections of its own: what clients leave unread on others must not hold it up. */
  readonly publishing: NatsConnection;
  readonly delivering: NatsConnection;
  readonly stream: string;
  /** The deployment that the stream belongs to. */
  readonly owner?: Deployment | undefined;
  /** The stream is neither created nor changed. */
  readonly visits?: boolean | undefined;
  /** Single messages share atomic batches too, and with them the server's disk syncs. */
  readonly groupCommit?: boolean | undefined;
  readonly replicas?: number | undefined;
  readonly domain?: string | undefined;
  /** Octets of a message that a client may send, where that is less than NATS takes. */
  readonly messageSize?: number | undefined;
  /** How long NATS may be silent, milliseconds. */
  readonly natsTimeout: number;
  /** Called once: NATS has lost data, and the store must be opened again. */
  readonly rolledBack?: (error: Error) => void;
  readonly log: Log;
}

export type { StoredMessage };

/** The first token of every subject. */
export const ROOT: string = SERVICE_BUS_ROOT;
/** Milliseconds that a request may take, and a pull may wait. */
const TIMEOUT = 2_500;
/** How long a pull that ends takes what comes without a pause, milliseconds: clients wait only 200 for a drain. */
const FLOWING = 100;
/** Octets of a message that the headers of JetStream may take. */
const HEADERS = 1_024;
/** Octets of the headers that make a message part of a batch, at most. */
const BATCH_HEADERS = 200;
/** Pulls that wait on a consumer at once: one for each link that receives. */
const MAX_WAITING = 65_536;
/** Milliseconds between two looks whether a server has caught up with the others. */
const CATCHING_UP = 100;
/** A consumer of at most this age was created by the request that reports it. */
const NEW_CONSUMER_MS = 250;
/** No headers. */
const EMPTY_BLOCK = Buffer.from("NATS/1.0\r\n\r\n");
/** The header of a message that is stored only where its subject's last one has that sequence. */
const EXPECTED = "Nats-Expected-Last-Subject-Sequence";
const NAK = Buffer.from("-NAK");
const TERM = Buffer.from("+TERM");

/** JetStream's `err_code`: there is no such message. */
const NO_MESSAGE = 10037;

interface ConsumerInfo {
  readonly created: string;
  /** The server's clock. */
  readonly ts: string;
  readonly delivered: { readonly consumer_seq: number; readonly stream_seq: number; readonly last_active?: string };
  readonly ack_floor: { readonly stream_seq: number };
  /** Messages that it has handed out and that are not settled. */
  readonly num_ack_pending: number;
  /** Messages that it has yet to hand out, as far as its leader knows the stream. */
  readonly num_pending: number;
}

type Wanted = { readonly seq: number; readonly next_by_subj?: string } | { readonly last_by_subj: string };

interface RawMessage {
  readonly message: {
    readonly subject: string;
    readonly seq: number;
    readonly time: string;
    readonly data?: string;
  };
}

export class Store {
  readonly #options: StoreOptions;
  readonly #connections: Connections;
  readonly #rollback: RollbackGuard | undefined;
  readonly #requests: Requests;
  readonly #publisher: Publisher;
  readonly #batches: Batches;
  readonly #pulls: Pulls;
  readonly #deletions: Deletions;
  readonly #pings: Pings;
  readonly #spec: StreamSpec;
  #guard: StreamGuard | undefined;
  /** Calls of {@link publish} that wait in the batches; later ones must not overtake them. */
  #batchedPublishes = 0;
  /** Called when the server, which is the only one, was started again: it has forgotten who holds which message. */
  restarted: () => void = () => undefined;
  /** How often that was. */
  restarts: number = 0;
  /** The run of the server that delivers. */
  #server: string;
  /** Called after the connection was lost. */
  #follow: () => void = () => undefined;
  #announcements: Announcements | undefined;

  constructor(options: StoreOptions) {
    this.#options = options;
    const { publishing, delivering, stream, domain, natsTimeout, log } = options;
    const nothing = (): void => undefined;
    const { rolledBack } = options;
    const guard =
      rolledBack && new RollbackGuard({ connection: unguarded(delivering), stream, domain, rolledBack, log });
    this.#rollback = guard;
    this.#connections = new Connections(
      { publishing, delivering },
      {
        disconnected: nothing,
        reconnected: () => {
          void this.#guard?.check();
          this.#follow();
        },
        down: (use) => this.#changed(use, false),
        up: (use) => this.#changed(use, true),
        denied: (use, subject) => {
          if (use === "publishing") this.#publisher.denied(subject);
        },
      },
      log,
      guard,
    );
    const { publishing: link, delivering: connection } = this.#connections;
    this.#server = connection.serverId;
    // What was decided before the process stood still is void: others may have the messages by now.
    connection.wire.mayWrite = () => false;
    this.#requests = new Requests(connection, { domain, writeTimeout: TIMEOUT, readTimeout: natsTimeout });
    const listener = { writable: nothing, leaderless: nothing, full: nothing };
    this.#publisher = new Publisher({ link, listener, inboxPrefix: "_INBOX", timeout: natsTimeout, log });
    this.#spec = serviceBusSpec(stream, options.owner, options.replicas);
    this.#batches = new Batches(link, natsTimeout, () => this.#connections.isUp, {
      mayDrop: () => this.#guard?.mayDrop === true,
      admit: (messages, isSend) => this.#admit(messages, isSend),
    });
    this.#deletions = new Deletions(connection, stream, (verb) => this.#requests.subject(verb), log);
    this.#pings = new Pings(connection.client);
    this.#pulls = new Pulls({
      connection,
      log,
      inboxPrefix: "_INBOX",
      expires: TIMEOUT,
      // A single server takes back what it sends too late. On a cluster that comes again only after the time of a lock.
      flowing: () => (connection.isClustered ? FLOWING : 0),
      nextSubject: (consumer) => this.#requests.subject(`CONSUMER.MSG.NEXT.${stream}.${consumer}`),
      isDeleted: async (consumer) => !(await this.#hasConsumer(consumer)),
    });
  }

  /** Opens or makes the stream. @throws BootError */
  async open(): Promise<void> {
    const { stream, domain, natsTimeout, visits, log } = this.#options;
    const requests = new BootRequests(this.#connections.delivering, domain, natsTimeout, log);
    const present =
      visits === true
        ? await requests.read<StreamSnapshot>(`STREAM.INFO.${stream}`).catch((error: unknown) => {
            if (!hasCode(error, Code.streamNotFound)) throw toBootError(`stream ${stream}`, error);
            throw new BootError(
              `there is no stream ${stream}: start a gateway that serves Service Bus, which creates it`,
            );
          })
        : await provisionStream(requests, this.#spec, log);
    const connection = this.#connections.delivering.client;
    this.#guard = new StreamGuard(this.#spec, present, { connection, requests: this.#requests, visits, log });
  }

  async close(): Promise<void> {
    this.#announcements?.close();
    this.#guard?.close();
    this.#pings.close();
    await this.#pulls.close();
    this.#deletions.close();
    this.#publisher.close();
    this.#batches.down();
    this.#connections.close();
  }

  /** Its name. */
  get stream(): string {
    return this.#options.stream;
  }

  /** How long NATS may be silent, milliseconds. */
  get timeout(): number {
    return this.#options.natsTimeout;
  }

  /** Octets that a message may have, headers included. */
  get maxPayload(): number {
    return this.#connections.publishing.maxPayload;
  }

  /** Octets of the largest message that a client may send. */
  get maxMessageSize(): number {
    return Math.min(this.maxPayload - HEADERS, this.#options.messageSize ?? Number.POSITIVE_INFINITY);
  }

  /** Octets of the largest message that can be stored together with others. */
  get largest(): number {
    return this.maxPayload - BATCH_HEADERS;
  }

  // --- in ---

  /** Stores a message without waiting, in the order of the calls; the sink is told. */
  publish(subject: string, payload: Uint8Array, sink: PublishSink, tag: number): void {
    if (this.#options.groupCommit !== true && this.#guard?.mayDrop !== true && this.#batchedPublishes === 0) {
      this.#publisher.publishBlock(subject, EMPTY_BLOCK, [payload], sink, tag);
      return;
    }
    const answer = (outcome: PublishOutcome): void => {
      this.#batchedPublishes--;
      sink.published(tag, outcome, subject);
    };
    this.#batchedPublishes++;
    this.#batches.append([{ subject, payload }], { mayWait: true, isSend: true }).then(
      () => answer("stored"),
      (error: unknown) => {
        const outcome = toOutcome(error);
        if (outcome === "refused") this.#options.log.warn({ err: error }, `publish on ${subject} was refused`);
        answer(outcome);
      },
    );
  }

  /**
   * Stores messages, all or none; resolves to the sequence of the last one, where they follow one another. Undefined where
   * a message expects another last sequence on its subject. What clients send waits until NATS is there, and is stored in the order
   * of the calls. All else is decided under some lock, and is stored now or not at all.
   * What a mark says to be stored already is left out; 0 where nothing is left.
   */
  async append(messages: readonly NewMessage[], terms: Terms = {}): Promise<number | undefined> {
    let left = withoutRepeated(messages);
    for (let marks = marksOf(left); marks.length > 0; marks = marksOf(left)) {
      const last = await this.#batches.append([...marks, ...left], terms);
      if (last !== undefined) return last;
      const present = await Promise.all(marks.map(async ({ subject }) => (await this.#has(subject)) && subject));
      const known = new Set(present.filter((subject) => subject !== false));
      // Otherwise a mark has come meanwhile, and is seen next time.
      if (known.size === 0 && left.some(({ headers }) => headers?.[EXPECTED] !== undefined)) return undefined;
      left = withoutMarked(left, known);
      if (left.length === 0) return 0;
    }
    return await this.#batches.append(left, terms);
  }

  /** Tells the other replicas that an entity has changed, or any; resolves when they have taken it over. */
  async announce(path: string | undefined): Promise<void> {
    await this.#announcements?.announce(path);
  }

  /** See {@link Announcements.isAlone}. */
  get isAlone(): boolean {
    return this.#announcements?.isAlone !== false;
  }

  /** See {@link Announcements.idle}. */
  async idle(path: string): Promise<readonly number[] | undefined> {
    return await this.#announcements?.idle(path);
  }

  /** From now on the follower is told what other replicas announce. */
  follow(follower: Follower): void {
    this.#follow = (): void => {
      this.#announcements?.greet();
      void follower.changed(undefined);
    };
    this.#announcements = new Announcements(this.#connections.publishing.client, follower);
  }

  // --- out ---

  /**
   * Makes the consumer of an entity, or changes it to what it should be. Times are in milliseconds; `idle`: it is deleted when
   * nobody has used it for so long, 0: never.
   */
  async openConsumer(name: string, filter: string, ackWait: number, idle = 0): Promise<ConsumerInfo> {
    const { stream } = this.#options;
    const config = {
      name,
      durable_name: name,
      filter_subject: filter,
      ack_policy: "explicit",
      ack_wait: ackWait * 1_000_000,
      deliver_policy: "all",
      replay_policy: "instant",
      max_ack_pending: -1,
      max_deliver: -1,
      max_waiting: MAX_WAITING,
      ...(idle > 0 && { inactive_threshold: idle * 1_000_000 }),
    };
    return await createOverLeftovers<ConsumerInfo>(this.#requests, {
      stream,
      name,
      // The same request twice has the same effect.
      create: () =>
        this.#requests.read(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config, action: "" }),
      isMisplaced: async (info) =>
        (await this.#isBeyondEnd(info.delivered.stream_seq)) || (await this.#skips(info, filter)),
    });
  }

  /**
   * Deletes the consumers that stand beyond the end of a stream that has lost data, and would skip new messages. Runs before
   * anything is stored. They are created again on demand; settled messages are deleted, so a new consumer repeats none.
   */
  async repairConsumers(): Promise<void> {
    const { stream, log } = this.#options;
    const isClustered = (): boolean => this.#connections.delivering.isClustered;
    const consumers = new Consumers(this.#requests, stream, isClustered, (sequence) => this.#isBeyondEnd(sequence));
    const states = await consumers.durable();
    const { lastSequence } = await this.state();
    for (const { queue: consumer, delivered } of states) {
      if (delivered <= lastSequence || !(await this.#isBeyondEnd(delivered))) continue;
      log.error(
        { consumer },
        `the stream ${stream} went back from sequence ${delivered} or higher to ${lastSequence}: messages above ${lastSequence} may be missing`,
      );
      await this.deleteConsumer(consumer);
    }
  }

  /** Whether a consumer that was just created has inherited an old position from leftover files, above a stored message. */
  async #skips({ created, ts, delivered }: ConsumerInfo, filter: string): Promise<boolean> {
    const isNew = Date.parse(ts) - Date.parse(created) < NEW_CONSUMER_MS && delivered.last_active === undefined;
    if (!isNew || delivered.consumer_seq === 0) return false;
    return ((await this.first(filter)) ?? Number.POSITIVE_INFINITY) <= delivered.stream_seq;
  }

  async #isBeyondEnd(sequence: number): Promise<boolean> {
    return sequence > (this.#rollback?.highest ?? 0) && sequence > (await this.state()).lastSequence;
  }

  /**
   * Makes a consumer that hands out nothing that was deleted before. On a cluster any server may lead it, also one that was away and has
   * yet to learn what was deleted meanwhile. So it is made for a marker that is stored now, and gets its filter when its leader has that,
   * or at the `deadline`, milliseconds since the epoch. It is deleted when nobody has used it for the ack wait.
   */
  async openCurrentConsumer(name: string, filter: string, ackWait: number, deadline: number): Promise<void> {
    if (this.#connections.delivering.isClustered) {
      const marker = `${ROOT}.$marker.${name}`;
      const headers = { "Nats-TTL": ttlHeader(deadline - Date.now()) };
      let [{ num_pending: found }] = await Promise.all([
        this.openConsumer(name, marker, ackWait, ackWait),
        this.append([{ subject: marker, headers, payload: new Uint8Array(0) }]),
      ]);
      while (found === 0 && Date.now() < deadline) {
        await sleep(CATCHING_UP);
        found = (await this.#consumer(name)).num_pending;
      }
    }
    await this.openConsumer(name, filter, ackWait, ackWait);
  }

  /** The sequence up to which a consumer takes every message for settled. */
  async ackFloor(name: string): Promise<number> {
    return (await this.#consumer(name)).ack_floor.stream_seq;
  }

  async deleteConsumer(name: string): Promise<void> {
    this.#pulls.forget(name);
    try {
      await this.#requests.read(`CONSUMER.DELETE.${this.#options.stream}.${name}`);
    } catch (error) {
      if (!hasCode(error, Code.consumerNotFound)) throw error;
    }
  }

  /** Whatever a pull gives now was sent by the server after that, by the monotonic clock. */
  get sentAfter(): number {
    return this.#pings.answered;
  }

  get isConnected(): boolean {
    return this.#connections.delivering.isUp;
  }

  pull(consumer: string, sink: PullSink): Pull {
    return this.#pulls.open(consumer, sink);
  }

  /**
   * Hands a message back to its consumer, which hands it out again after so many milliseconds. Nothing is kept for later: after the
   * ack wait it comes back by itself.
   */
  giveBack(ackSubject: string, delay = 0): void {
    this.#settle(ackSubject, delay === 0 ? NAK : Buffer.from(`-NAK {"delay":${delay * 1_000_000}}`));
  }

  /**
   * Has a consumer hand out again, in their order, those of its unsettled messages that were lost on their way. Resolves to their
   * sequences when it knows that.
   */
  async recall(
    consumer: string,
    filter: string,
    isLost: (sequence: number) => Promise<boolean>,
  ): Promise<readonly number[]> {
    const { ack_floor: floor, delivered, num_ack_pending: unsettled } = await this.#consumer(consumer);
    const lost: number[] = [];
    if (unsettled === 0) return lost;
    for (let next = floor.stream_seq + 1; next <= delivered.stream_seq; next++) {
      const message = await this.get({ seq: next, next_by_subj: filter });
      if (message === undefined || message.sequence > delivered.stream_seq) break;
      next = message.sequence;
      if (!(await isLost(next))) continue;
      const ackSubject = toAckSubject(this.#options.stream, consumer, next, delivered.consumer_seq);
      // Its leader has changed meanwhile, and may have forgotten those before.
      if (!(await this.#requests.answered(ackSubject, "-NAK", TIMEOUT))) {
        return await this.recall(consumer, filter, isLost);
      }
      lost.push(next);
    }
    return lost;
  }

  /** The consumer hands the message out no more, though it stays in the stream. */
  setAside(ackSubject: string): void {
    this.#settle(ackSubject, TERM);
  }

  /** Restarts the ack wait; false where JetStream did not say so in time. */
  async renew(ackSubject: string): Promise<boolean> {
    return await this.#requests.answered(ackSubject, "+WPI", TIMEOUT);
  }

  // --- by sequence ---

  /** Deletes a message; false where there was none. Repeated until it is answered, for `patience` milliseconds. */
  remove(sequence: number, patience: number = this.#options.natsTimeout): Promise<boolean> {
    return this.#deletions.remove(sequence, patience);
  }

  /**
   * Deletes all messages on a subject up to one, which costs the server as much as {@link remove} for two. Repeated until it is
   * answered, for `patience` milliseconds.
   */
  async removeUpTo(subject: string, last: number, patience: number): Promise<void> {
    await this.#deletions.removeUpTo(subject, last, patience);
  }

  /** Deletes all messages on a subject; with `before` those below that sequence. */
  async purge(subject: string, before?: number): Promise<void> {
    await this.#requests.read(`STREAM.PURGE.${this.#options.stream}`, { filter: subject, seq: before });
  }

  async state(): Promise<StreamState> {
    const known = this.#rollback?.highest ?? 0;
    const state = await readStreamState(this.#requests, this.#options.stream);
    await this.#rollback?.sawEnd(state.lastSequence, known);
    return state;
  }

  /** The sequence of the first message on a subject; undefined where there is none. */
  async first(subject: string): Promise<number | undefined> {
    return (await this.get({ seq: 1, next_by_subj: subject }))?.sequence;
  }

  /** The message of that sequence, or the last one on a subject, as the stream's leader has it. */
  async get(which: Wanted): Promise<StoredMessage | undefined> {
    try {
      const { message } = await this.#requests.read<RawMessage>(`STREAM.MSG.GET.${this.#options.stream}`, which);
      this.#rollback?.sawSequence(message.seq);
      const payload = Buffer.from(message.data ?? "", "base64");
      return { subject: message.subject, sequence: message.seq, time: Date.parse(message.time), payload };
    } catch (error) {
      if (hasCode(error, NO_MESSAGE)) return undefined;
      throw error;
    }
  }

  /** Up to `count` messages on a filter, from a sequence on. Empty only if the stream's leader has none. */
  async browse(filter: string, from: number, count: number): Promise<readonly StoredMessage[]> {
    const { client } = this.#connections.delivering;
    const directSubject = this.#requests.subject(`DIRECT.GET.${this.#options.stream}`);
    const nextOnLeader = (seq: number): Promise<StoredMessage | undefined> => this.get({ seq, next_by_subj: filter });
    return await browse({ client, directSubject, nextOnLeader }, filter, Math.max(1, from), count);
  }

  /** How many messages there are on each subject of a filter. */
  async subjects(filter: string): Promise<ReadonlyMap<string, number>> {
    return await readSubjects(this.#requests, this.#options.stream, filter);
  }

  /** See {@link Limits.admit}. */
  async #admit(messages: readonly NewMessage[], isSend: boolean): Promise<number> {
    const present = await this.#requests
      .read<StreamSnapshot>(`STREAM.INFO.${this.#options.stream}`, undefined, TIMEOUT)
      .catch((cause: unknown) => {
        // Nothing was written, so the write may be repeated.
        throw new JetStreamError("the size of the stream could not be read", {
          code: Code.noResponders,
          timeout: false,
          cause,
        });
      });
    requireRoom(this.#spec, present, messages, isSend);
    return present.state.last_seq;
  }

  async #has(subject: string): Promise<boolean> {
    return (await this.get({ last_by_subj: subject })) !== undefined;
  }

  #consumer(name: string): Promise<ConsumerInfo> {
    return this.#requests.read(`CONSUMER.INFO.${this.#options.stream}.${name}`);
  }

  async #hasConsumer(name: string): Promise<boolean> {
    try {
      await this.#consumer(name);
      return true;
    } catch (error) {
      if (hasCode(error, Code.consumerNotFound)) return false;
      throw error;
    }
  }

  #settle(ackSubject: string, how: Uint8Array): void {
    const { delivering } = this.#connections;
    if (delivering.isUp) delivering.wire.settle(ackSubject, how);
  }

  #changed(use: ConnectionUse, isUp: boolean): void {
    if (use === "publishing") {
      if (isUp) this.#publisher.up();
      else {
        this.#publisher.down();
        this.#batches.down();
      }
      return;
    }
    if (!isUp) this.#pulls.down();
    this.#requests.changed();
    if (!isUp) return;
    const { serverId, isClustered } = this.#connections.delivering;
    if (serverId !== this.#server && !isClustered) {
      this.restarts++;
      this.#deletions.abandon();
      this.restarted();
    }
    this.#server = serverId;
    this.#pings.up();
    this.#deletions.up();
    this.#pulls.up();
  }
}

function toOutcome(error: unknown): PublishOutcome {
  if (!(error instanceof JetStreamError) || error.timeout) return "unknown";
  if (error.code === Code.forbidden) return "denied";
  return isFull(error.code, error.message) ? "full" : "refused";
}
