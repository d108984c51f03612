/**
 * Publishing to the stream: a window of publishes in flight, and their PubAcks. The hot path of every publish.
 *
 * All PubAcks arrive at one reply inbox, without a promise or timer for each message. A publish that does not fit the window,
 * or finds no connection or no leader, is held in order:
 *
 *   flowing ──(503 or 429)──► stalled ──(a probe is stored)──► flowing
 *      └──(connection lost)──► away ──(connection back)──► flowing      (stalled likewise goes away)
 *
 * When the connection is lost, everything in flight is answered `unknown`. 503 (no leader) and 429 (too many requests) mean
 * "not stored": those are sent again in their order, one first as a probe. A publish that awaits a disk sync stays in the window.
 */

import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import type { PublishOutcome, PublishSink, Routed } from "../../core/ports/jetstream.ts";
import type { MessageFormat, Properties } from "../../core/ports/message.ts";
import type { Log } from "../../logger.ts";
import { Fifo } from "../../util/fifo.ts";
import { batchLimitOf, Code, isLeaderless } from "../api/api.ts";
import type { Connection, ConnectionGuard } from "../connection/connection.ts";
import { type Frame, readStatus } from "../connection/frame.ts";
import type { WireSubscription } from "../connection/wire.ts";
import { PropsHeader, toPayload } from "../consume/message.ts";
import type { Latency } from "../latency.ts";
import { GroupCommit } from "./group-commit.ts";
import { InFlight, type Publish } from "./in-flight.ts";
import { isTransient } from "./persistence.ts";
import { NO_PUB_ACK, type PubAckError, parsePubAck } from "./pub-ack.ts";
import { RECORD_BYTES, type StreamSpace } from "./space.ts";

/** There is capacity again below this part of the window. */
const RESUME_RATIO = 0.75;
const PROBE_MIN_MS = 50;
const PROBE_MAX_MS = 1_000;
/** How long a former stream leader may take to answer; an election takes longer. */
export const LAST_ANSWER_MS = 3_000;

export interface PublisherListener {
  writable(): void;
  /** The stream has no leader, or is overloaded: publishes are held until it accepts them. */
  leaderless(stalled: boolean): void;
  /** A message of that size was refused because the stream is full. */
  full(octets: number): void;
}

export interface PublisherOptions {
  readonly link: Connection;
  /** The rollback check of the stream that stores the publishes. */
  readonly guard: ConnectionGuard | undefined;
  readonly listener: PublisherListener;
  readonly inboxPrefix: string;
  /** How long a publish may be held or unanswered, milliseconds. */
  readonly timeout: number;
  /** Octets in flight above which there is no capacity; the window of {@link InFlight} by default. */
  readonly windowOctets?: number | undefined;
  /** Sends waiting publishes as atomic batches: see group-commit.ts. */
  readonly groupCommit?: boolean | undefined;
  /** Resolves when the stream's messages are on the disk. Persistent messages are answered only then. */
  readonly sync?: (() => Promise<void>) | undefined;
  /** Asked before each publish is sent; true: it is answered `refused` instead. */
  readonly refuses?: () => boolean;
  /** Admits each publish. Its readings must be followed by {@link Publisher.retry}. */
  readonly space?: Pick<StreamSpace, "admit" | "admitOverflow">;
  readonly log: Log;
  readonly latency?: Latency | undefined;
}

export class Publisher {
  readonly #options: PublisherOptions;
  readonly #header: PropsHeader = new PropsHeader();
  readonly #inFlight: InFlight;
  readonly #held: Fifo<Publish> = new Fifo();
  readonly #groups: GroupCommit | undefined;
  readonly #inbox: string;
  readonly #replies: WireSubscription;
  readonly #tick: NodeJS.Timeout;
  /** The next number at each second: finds overdue publishes without a timestamp for each. */
  readonly #marks: { readonly at: number; readonly number: number }[] = [];
  #state: "flowing" | "stalled" | "away" = "flowing";
  #hasCapacity: boolean = true;
  #again: Publish[] = [];
  /** The listener was told that the stream has no leader. */
  #isLeaderless: boolean = false;
  #stoppedAt = 0;
  /** Publishes below this number were sent to a former leader, and will not be answered for much longer. */
  #doubtful: { readonly below: number; readonly since: number } | undefined;
  #probeDelay = PROBE_MIN_MS;
  #probe: NodeJS.Timeout | undefined;
  /** The publish whose answer is timed, and when it was sent; 0: the next one is. */
  #timed = 0;
  #timedAt = 0;
  #isSyncFailing: boolean = false;
  /** The stored publishes that wait for the latest sync. */
  #unsynced: { readonly synced: Promise<void>; readonly publishes: Publish[] } | undefined;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#inFlight = new InFlight(options.windowOctets);
    // Short, since it is written and parsed with every message.
    this.#inbox = `${options.inboxPrefix}.${randomBytes(6).toString("base64url")}.`;
    this.#replies = options.link.wire.subscribe(
      `${this.#inbox}*`,
      (frame) => this.#replied(frame),
      (error) => options.log.error({}, `publish replies: ${error.message}`),
    );
    if (options.groupCommit === true) {
      const sendSingle = (publish: Publish): void => this.#sendSingle(publish);
      this.#groups = new GroupCommit({ link: options.link, inbox: this.#inbox, inFlight: this.#inFlight, sendSingle });
    }
    this.#tick = setInterval(() => this.#overdue(), 1_000);
    this.#tick.unref();
  }

  /** False while the window is full or publishes are held. */
  get hasCapacity(): boolean {
    return this.#hasCapacity;
  }

  /** The storage that the publishes in flight will take. */
  get pendingBytes(): number {
    return this.#inFlight.bytes + this.#inFlight.count * RECORD_BYTES;
  }

  /** Publishes are held only because they have not been admitted yet. */
  get awaitsAdmission(): boolean {
    return this.#held.length > 0 && this.#maySend();
  }

  /** Sends the publishes that waited for their admission. */
  retry(): void {
    this.#flush();
  }

  publish(
    subject: string,
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
    routed?: Routed,
  ): void {
    this.publishBlock(
      subject,
      this.#header.block(properties, format, routed),
      toPayload(properties, body, routed),
      sink,
      tag,
      routed?.isDeadLetter,
      this.#options.sync !== undefined && isTransient({ properties, format }, routed),
    );
  }

  /** As {@link publish}, with any headers: an encoded block that the publisher may use for several messages. */
  publishBlock(
    subject: string,
    head: Uint8Array,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    usesReserve: boolean = false,
    isTransient: boolean = false,
  ): void {
    let size = head.length;
    for (const piece of body) size += piece.length;
    const publish: Publish = { subject, head, body, size, sink, tag, usesReserve, isTransient, number: 0, floor: 0 };
    if (this.#held.length > 0 || !this.#maySend() || !this.#admit(publish)) {
      this.#held.push(publish);
      this.#hasCapacity = false;
      if (this.#state === "stalled") this.#scheduleProbe();
    }
  }

  /** Calls `send`, which writes to the same connection, without overtaking publishes that wait for their group. */
  inOrder<T>(send: () => Promise<T>): Promise<T> {
    const groups = this.#groups;
    return groups === undefined ? send() : new Promise((resolve) => groups.inOrder(() => resolve(send())));
  }

  down(): void {
    clearTimeout(this.#probe);
    this.#probe = undefined;
    this.#state = "away";
    this.#hasCapacity = false;
    this.#stoppedAt = Date.now();
    // Known not to be stored: they are held, before the others.
    this.#recallUnsent();
    this.#holdAgain();
    this.#giveUp(this.#inFlight.next);
  }

  up(): void {
    this.#flow();
    this.#flush();
  }

  /** The server does not permit the oldest publish to that subject, and does not answer it otherwise. */
  denied(subject: string): void {
    const publish = this.#inFlight.oldestOn(subject);
    if (publish === undefined) return;
    // A batch whose commit is denied gets no answer.
    const batch = this.#groups?.takeBatch(publish.number);
    if (batch !== undefined) this.#groups?.fallBack(batch.slice(0, -1));
    this.#settled(publish, publish.number, "denied");
  }

  /** The stream has a new leader: a publish that was sent to the last one and is not answered soon has an unknown outcome. */
  elected(): void {
    this.#doubt();
  }

  close(): void {
    for (const publish of this.#groups?.takeWaiting() ?? []) this.#sendSingle(publish);
    clearInterval(this.#tick);
    clearTimeout(this.#probe);
    this.#replies.unsubscribe();
  }

  #maySend(): boolean {
    return this.#state === "flowing" && this.#inFlight.free;
  }

  /** Sends or refuses the publish; false if it has to wait. */
  #admit(publish: Publish): boolean {
    const bytes = publish.size + publish.subject.length + RECORD_BYTES;
    const { space } = this.#options;
    let admission = space?.admit(bytes, publish.usesReserve === true);
    if (admission === "full" && publish.sink.blocksWhenFull === true) admission = space?.admitOverflow(bytes);
    if (admission !== "wait") this.#send(publish, admission === "full");
    return admission !== "wait";
  }

  #send(publish: Publish, isFull: boolean = false): void {
    const number = this.#inFlight.add(publish);
    publish.floor = this.#options.guard?.highest ?? 0;
    if (this.#inFlight.isFull()) this.#hasCapacity = false;
    if (this.#timed === 0) {
      this.#timed = number;
      this.#timedAt = performance.now();
    }
    if (this.#options.refuses?.() === true) queueMicrotask(() => this.#settled(publish, number, "refused"));
    else if (this.#isSyncFailing && publish.isTransient !== true) void this.#refuseAndRetrySync(publish);
    else if (isFull) queueMicrotask(() => this.#settled(publish, number, "full"));
    else if (this.#groups === undefined) this.#sendSingle(publish);
    else this.#groups.add(publish);
  }

  /** Storing a message that cannot be confirmed would add a copy at each retry of a move. */
  async #refuseAndRetrySync(publish: Publish): Promise<void> {
    const { number } = publish;
    this.#isSyncFailing = await Promise.resolve(this.#options.sync?.()).then(
      () => false,
      () => true,
    );
    this.#settled(publish, number, "refused");
  }

  #sendSingle(publish: Publish): void {
    const { number } = publish;
    try {
      this.#options.link.wire.send(publish, this.#inbox, number);
    } catch (error) {
      // Refused before it was sent: too large, or closed for good. Answered later, as always.
      this.#options.log.error({}, `publish on ${publish.subject}: ${error instanceof Error ? error.message : error}`);
      queueMicrotask(() => this.#settled(publish, number, "refused"));
    }
  }

  #replied(message: Frame): void {
    const number = message.number(this.#inbox.length);
    const publish = this.#inFlight.find(number);
    // A late answer to a publish that was already reported as unknown.
    if (publish === undefined) return;
    const batch = this.#groups?.takeBatch(number);
    if (isStored(message.body)) {
      const isSafe = this.#options.guard?.mayConfirm(readSequence(message.body), batch?.length ?? 1, publish.floor);
      const outcome = isSafe === false ? "unknown" : "stored";
      if (batch === undefined) this.#stored(publish, outcome);
      else for (const each of batch) this.#stored(each, outcome);
      this.#proceed();
    } else if (batch === undefined) this.#failed(publish, number, message);
    else this.#batchFailed(batch, message);
  }

  #stored(publish: Publish, outcome: "stored" | "unknown"): void {
    const synced = outcome === "stored" && publish.isTransient !== true ? this.#options.sync?.() : undefined;
    if (synced === undefined) this.#answer(publish, outcome);
    else if (synced === this.#unsynced?.synced) this.#unsynced.publishes.push(publish);
    else {
      const publishes = [publish];
      this.#unsynced = { synced, publishes };
      synced.then(
        () => this.#synced(publishes, "stored"),
        () => this.#synced(publishes, "unknown"),
      );
    }
  }

  #synced(publishes: readonly Publish[], outcome: PublishOutcome): void {
    this.#isSyncFailing = outcome !== "stored";
    if (this.#unsynced?.publishes === publishes) this.#unsynced = undefined;
    // Some may have been given up meanwhile.
    for (const publish of publishes)
      if (this.#inFlight.find(publish.number) === publish) this.#answer(publish, outcome);
    this.#proceed();
  }

  #proceed(): void {
    if (this.#state === "stalled") this.#resume();
    if (!this.#hasCapacity || this.#held.length > 0) this.#flush();
  }

  #batchFailed(batch: readonly Publish[], message: Frame): void {
    const { code, description: text } = readError(message);
    this.#options.log.debug({}, `a batch of ${batch.length} publishes failed: ${readRefusal(message).text}`);
    this.#groups?.limitTo(batchLimitOf(text));
    // The server checks the stream's limits before it writes a batch, but can run out of storage at its last message.
    // Repeating the batch would then duplicate the others.
    const mayBeStored = code === Code.storeFailed ? !isFull(code, text) : isFull(code, text);
    this.#groups?.fallBack(mayBeStored ? [] : batch);
    if (mayBeStored) for (const publish of batch) this.#settled(publish, publish.number, "unknown");
  }

  /** Publishes that wait for their group are held instead. */
  #recallUnsent(): void {
    for (const publish of this.#groups?.takeWaiting() ?? []) {
      this.#inFlight.remove(publish);
      this.#again.push(publish);
    }
  }

  #failed(publish: Publish, number: number, message: Frame): void {
    const refusal = readRefusal(message);
    if (refusal.kind === "again") {
      this.#stall(publish, refusal.text);
      return;
    }
    if (refusal.kind === "refused") this.#options.log.warn({}, `publish on ${publish.subject}: ${refusal.text}`);
    this.#settled(publish, number, refusal.kind);
    if (refusal.kind === "full") this.#options.listener.full(publish.size);
  }

  #settled(publish: Publish, number: number, outcome: PublishOutcome): void {
    if (this.#inFlight.find(number) !== publish) return;
    this.#answer(publish, outcome);
    this.#allAnswered();
    if (!this.#hasCapacity || this.#held.length > 0) this.#flush();
  }

  #answer(publish: Publish, outcome: PublishOutcome): void {
    this.#inFlight.remove(publish);
    this.#groups?.schedule();
    if (publish.number === this.#timed) {
      this.#options.latency?.answered(this.#timedAt);
      this.#timed = 0;
    }
    publish.sink.published(publish.tag, outcome, publish.subject);
  }

  #stall(publish: Publish, reason: string): void {
    this.#inFlight.remove(publish);
    this.#again.push(publish);
    this.#recallUnsent();
    this.#hasCapacity = false;
    if (this.#state === "flowing") {
      this.#state = "stalled";
      this.#stoppedAt = Date.now();
      this.#probeDelay = PROBE_MIN_MS;
      this.#options.log.warn({}, `publishes are held: the stream answers ${reason}`);
      this.#isLeaderless = true;
      this.#options.listener.leaderless(true);
      this.#doubt();
    }
    this.#allAnswered();
  }

  /** To keep the order, nothing is sent again while an earlier publish is unanswered. */
  #allAnswered(): void {
    if (this.#state !== "stalled" || this.#inFlight.count > 0) return;
    this.#holdAgain();
    this.#scheduleProbe();
  }

  #holdAgain(): void {
    if (this.#again.length === 0) return;
    this.#again.sort((a, b) => a.number - b.number);
    this.#held.unshift(this.#again);
    this.#again = [];
  }

  #scheduleProbe(): void {
    if (this.#probe !== undefined || this.#inFlight.count > 0 || this.#held.length === 0) return;
    this.#probe = setTimeout(() => {
      this.#probe = undefined;
      this.#probeDelay = Math.min(this.#probeDelay * 2, PROBE_MAX_MS);
      const first = this.#state === "stalled" && this.#inFlight.count === 0 ? this.#held.shift() : undefined;
      if (first === undefined) return;
      this.#send(first);
      this.#doubt();
    }, this.#probeDelay);
  }

  #doubt(): void {
    if (this.#inFlight.count > 0) this.#doubtful = { below: this.#inFlight.next, since: Date.now() };
  }

  /** A probe was stored: there is a leader. */
  #resume(): void {
    if (this.#inFlight.count > 0) return;
    this.#holdAgain();
    this.#flow();
  }

  #flow(): void {
    this.#state = "flowing";
    if (!this.#isLeaderless) return;
    this.#isLeaderless = false;
    this.#options.log.info({}, "publishes flow again");
    this.#options.listener.leaderless(false);
  }

  #flush(): void {
    while (this.#held.length > 0 && this.#maySend() && this.#admit(this.#held.peek() as Publish)) this.#held.shift();
    if (this.#hasCapacity || this.#state !== "flowing" || this.#held.length > 0) return;
    if (this.#inFlight.isFull(RESUME_RATIO)) return;
    this.#hasCapacity = true;
    this.#options.listener.writable();
  }

  /** Once a second: answers publishes that have waited longer than the timeout. */
  #overdue(): void {
    const now = Date.now();
    // It was given up, or is sent again under another number.
    if (this.#inFlight.find(this.#timed) === undefined) this.#timed = 0;
    if (this.#state !== "flowing" && this.#held.length > 0 && now - this.#stoppedAt > this.#options.timeout) {
      // Held and never sent: certainly not stored.
      for (let publish = this.#held.shift(); publish !== undefined; publish = this.#held.shift()) {
        publish.sink.published(publish.tag, "refused");
      }
      // Only a publish shows whether there is a leader again: let the publishers try.
      if (this.#state === "stalled" && this.#inFlight.count === 0) {
        this.#flow();
        this.#flush();
      }
    }
    const doubtful = this.#doubtful;
    if (doubtful !== undefined && now - doubtful.since > LAST_ANSWER_MS) {
      this.#doubtful = undefined;
      this.#giveUp(doubtful.below);
      this.#allAnswered();
      this.#flush();
    }
    this.#marks.push({ at: now, number: this.#inFlight.next });
    const mark = this.#marks[0];
    if (mark === undefined || now - mark.at <= this.#options.timeout) return;
    this.#marks.shift();
    this.#giveUp(mark.number);
    this.#allAnswered();
    this.#flush();
  }

  /** Publishes below this number will not be answered: whether they are stored is unknown. */
  #giveUp(below: number): void {
    this.#inFlight.removeBelow(below, (publish) => publish.sink.published(publish.tag, "unknown"));
    this.#groups?.schedule();
  }
}

/** `again`: not stored, and it may work in a moment. */
export interface PublishRefusal {
  readonly kind: "again" | "full" | "refused";
  readonly text: string;
}

/** A PubAck begins with `{"stream"`, an error with `{"error"`; a status has no payload. */
export function isStored(payload: Uint8Array): boolean {
  return payload.length > 10 && payload[0] === 0x7b && payload[2] === 0x73;
}

/** The sequence in a PubAck, `{"stream":"AMQP","seq":7}`, without parsing the JSON: the digits after the first `q":`. */
export function readSequence(payload: Uint8Array): number {
  let at = '{"stream":"'.length;
  while (at < payload.length && !(payload[at] === 0x71 && payload[at + 1] === 0x22 && payload[at + 2] === 0x3a)) at++;
  let sequence = 0;
  for (at += 3; at < payload.length; at++) {
    const digit = (payload[at] as number) - 0x30;
    if (digit < 0 || digit > 9) break;
    sequence = sequence * 10 + digit;
  }
  return sequence;
}

export function readRefusal(message: Frame): PublishRefusal {
  if (message.body.length === 0) {
    // A status is no success: 503 means no leader, 429 more requests than the server queues.
    const { code: status, description } = readStatus(message.head);
    const text = status === 0 ? "an answer without status" : `${status} ${description}`;
    return { kind: status === Code.noResponders || status === 429 ? "again" : "refused", text };
  }
  const { code, description: text } = readError(message);
  if (isLeaderless(code)) return { kind: "again", text };
  return { kind: isFull(code, text) ? "full" : "refused", text: `${code} ${text}` };
}

function readError(message: Frame): PubAckError {
  return parsePubAck(Buffer.from(message.body).toString())?.error ?? NO_PUB_ACK;
}

/** Whether that error means that there is no room for the message. */
export function isFull(code: number, text: string): boolean {
  if (code === Code.storeFailed) return text.startsWith("maximum");
  return (
    code === Code.storageResources ||
    code === Code.insufficientResources ||
    code === Code.accountResources ||
    code === Code.memoryResources
  );
}
