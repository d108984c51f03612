/**
 * A gateway's session with the owner of a queue, in this process or another one. It finds the owner when it is first
 * needed, and joins again whenever the session may have lost something. Requests are repeated in the new session.
 */
import type { Queue } from "@amqp/topology";
import { JetStreamUnavailable } from "../../ports/jetstream.ts";
import { shownName } from "../../ports/records/shown-name.ts";
import { ConsumerMissing } from "../../storage/consumer-state.ts";
import type { Claim, ClaimContext } from "../claim.ts";
import { pause } from "../clock.ts";
import { type Frame, GONE, Link, TO_OWNER } from "../link.ts";
import { Session, WINDOW_BYTES } from "../owner/gateways.ts";
import {
  bytesOf,
  type DeliverEvent,
  type GatewayEvent,
  type JoinEvent,
  type Operation,
  type OwnerEvent,
  type OwnerOperations,
} from "../protocol.ts";

/** A remote owner that has answered no ping for so many ticks is looked for again. */
const MAX_SILENT_TICKS = 5;
const MIN_RETRY_DELAY_MS = 10;
const MAX_RETRY_DELAY_MS = 250;

type Request<O extends Operation> = Parameters<OwnerOperations[O]>[0];
type Answer<O extends Operation> = Awaited<ReturnType<OwnerOperations[O]>>;

export interface OwnerListener {
  /** Whether the gateway has consumers, deliveries or a reservation. */
  readonly isBusy: boolean;
  /** Called when a session begins. Returns the session's join event. */
  join(): JoinEvent;
  /** The session has ended. */
  left(): void;
  /** Adds the events that are due to this batch. */
  flushing(): void;
  deliver(event: DeliverEvent): boolean;
  activated(consumer: number, isActive: boolean): void;
  reclaimed(): void;
}

interface Pending {
  readonly event: GatewayEvent & { readonly type: "request" };
  readonly signal: AbortSignal | undefined;
  deliveries: DeliverEvent[];
  answered(value: never, deliveries: readonly DeliverEvent[], id: number): void;
  failed(error: Error): void;
}

interface OpenSession {
  readonly gateway: string;
  readonly id: number;
  /** Undefined within this process. */
  readonly link: Link<OwnerEvent> | undefined;
  send(events: readonly GatewayEvent[]): void;
  bytes: number;
  reportedBytes: number;
}

export class OwnerClient {
  readonly #context: ClaimContext;
  readonly #queue: Queue;
  readonly #claim: Claim;
  readonly #listener: OwnerListener;
  readonly #requests: Map<number, Pending> = new Map();
  #session: OpenSession | undefined;
  #outbox: GatewayEvent[] = [];
  /** The requests that wait while settlements are sent in slices, so that they arrive after those settlements. */
  #heldBack: GatewayEvent[] | undefined;
  #isScheduled: boolean = false;
  #isJoining: boolean = false;
  #isClosed: boolean = false;
  /** Counts the changes that the owner has to learn of, and up to which it has answered a ping. */
  #changes = 0;
  #confirmed = 0;
  #ping: { readonly id: number; readonly changes: number } | undefined;
  #silentTicks = 0;
  #attempts = 0;
  /** The time since which requests have waited without a word from an owner, by the monotonic clock. */
  #heardAt = 0;
  #failure: unknown;

  constructor(context: ClaimContext, queue: Queue, claim: Claim, listener: OwnerListener) {
    this.#context = context;
    this.#queue = queue;
    this.#claim = claim;
    this.#listener = listener;
  }

  /** Whether this gateway has ever had anything to tell an owner. */
  get wasUsed(): boolean {
    return this.#changes > 0;
  }

  get sessionId(): number | undefined {
    return this.#session?.id;
  }

  get isUnconfirmed(): boolean {
    return this.#confirmed < this.#changes;
  }

  /** Sends an event to the owner. Without a session the event is dropped: the next join reports its result. */
  send(event: GatewayEvent): void {
    this.#changes++;
    if (this.#session === undefined) {
      this.#connect();
      return;
    }
    const mustWait = event.type === "request" && event.request !== "pace";
    if (mustWait && this.#heldBack !== undefined) this.#heldBack.push(event);
    else this.#outbox.push(event);
    this.#schedule();
  }

  /**
   * Until {@link endSlices}, the owner delivers nothing and gets no request, so that many settlements take effect as
   * one.
   */
  beginSlices(): void {
    this.#heldBack = [];
    this.send({ type: "slicing", isSlicing: true });
  }

  /**
   * Delays the next slice until a remote owner has caught up. It would otherwise read many slices in one turn, and
   * flood NATS.
   */
  paceSlices(): void {
    if (this.#session?.link !== undefined) this.#context.slices.hold(() => this.request("ping", "pace"));
  }

  endSlices(): void {
    const requests = this.#heldBack ?? [];
    this.#heldBack = undefined;
    this.send({ type: "slicing", isSlicing: false });
    for (const request of requests) this.send(request);
  }

  acknowledge(sequence: number): void {
    const last = this.#outbox[this.#outbox.length - 1];
    if (last?.type === "ack") last.sequences.push(sequence);
    else this.send({ type: "ack", sequences: [sequence] });
  }

  /** Has the listener add its events at the end of this tick. */
  wake(): void {
    if (this.#session !== undefined) this.#schedule();
  }

  /**
   * `take` turns the answer and its deliveries into the result, in the tick of their arrival. After `signal`, it is not
   * sent again.
   */
  request<O extends Operation, T = Answer<O>>(
    operation: O,
    request: Request<O>,
    take: (value: Answer<O>, deliveries: readonly DeliverEvent[], id: number) => T = (value) => value as T,
    signal?: AbortSignal,
  ): Promise<T> {
    return new Promise((resolve, failed) => {
      if (this.#isClosed) return failed(this.#unavailable());
      signal?.throwIfAborted();
      const event = { type: "request", id: this.#context.nextNumber(), operation, request } as const;
      const answered: Pending["answered"] = (...answer) => resolve(take(...answer));
      if (this.#requests.size === 0) this.#heardAt = this.#context.clock.elapsed();
      this.#requests.set(event.id, { event, signal, deliveries: [], answered, failed });
      this.#flushCredit();
      this.send(event);
    });
  }

  /** Ends the session, and begins another one if there is a reason. */
  rejoin({ isDue = false }: { isDue?: boolean } = {}): void {
    // A reservation ends with the session here, but the owner keeps it until the next join.
    if (isDue || this.#listener.isBusy) this.#changes++;
    this.#leave();
    if (this.#isNeeded) this.#connect();
  }

  /** That gateway's lease has ended. */
  ownerEnded(gateway: string): void {
    if (this.#session?.gateway === gateway) this.rejoin();
  }

  /** An owner has begun or ended in this process. A new one asks only the other gateways for their deliveries. */
  claimChanged(): void {
    if (this.#claim.owner === undefined) {
      if (this.isLocal) this.rejoin();
    } else if (this.wasUsed && !this.#isClosed) {
      this.#leave();
      this.#open(this.#context.peers.self);
    }
  }

  /** Whether the session is with the owner in this process. */
  get isLocal(): boolean {
    return this.#session !== undefined && this.#session.link === undefined;
  }

  receive(frame: Frame): void {
    const session = this.#session;
    if (session?.id !== frame.session) return;
    const events = frame.kind === GONE ? undefined : session.link?.receive(frame);
    if (events === undefined) this.rejoin();
    else this.#received(session, events);
  }

  tick(): void {
    const { clock, jetstream } = this.#context;
    if (this.#session === undefined) this.#discardAborted();
    if (this.isLocal) this.#heardAt = clock.elapsed();
    if (clock.elapsed() - this.#heardAt > jetstream.outageTimeoutMs) this.abandonRequests();
    if (this.#session?.link === undefined || !this.#isNeeded) return;
    if (++this.#silentTicks > MAX_SILENT_TICKS) {
      this.rejoin();
      return;
    }
    // Each frame has a number, so a ping and its answer also reveal the loss of the last ones.
    this.#ping = { id: this.#context.nextNumber(), changes: this.#changes };
    this.#outbox.push({ type: "request", id: this.#ping.id, operation: "ping", request: null });
    this.#schedule();
  }

  /** The deliveries of a request that is given up return to the queue with the next join. */
  abandonRequests(): void {
    if (this.#requests.size === 0) return;
    this.#failAll();
    this.rejoin({ isDue: true });
  }

  close(): void {
    this.#isClosed = true;
    this.#session = undefined;
    this.#failAll();
  }

  get #isNeeded(): boolean {
    return this.#listener.isBusy || this.#requests.size > 0 || this.isUnconfirmed;
  }

  #unavailable(): Error {
    const cause = this.#failure;
    const silence = this.#context.peers.holdsLease ? "its owner does not answer" : "this gateway has no lease";
    const reason = cause instanceof Error ? cause.message : silence;
    return new JetStreamUnavailable(`queue '${shownName(this.#queue)}' cannot be read: ${reason}`, { cause });
  }

  #leave(): void {
    const had = this.#session;
    this.#session = undefined;
    this.#outbox = [];
    this.#ping = undefined;
    if (had !== undefined) this.#listener.left();
  }

  #discardAborted(): void {
    for (const [id, { signal, failed }] of this.#requests) {
      if (signal?.aborted !== true) continue;
      this.#requests.delete(id);
      failed(signal.reason);
    }
  }

  #failAll(): void {
    for (const { failed } of this.#requests.values()) failed(this.#unavailable());
    this.#requests.clear();
  }

  /** Flushes the credit, so that the owner has the present value before the next event. */
  #flushCredit(): void {
    if (this.#session !== undefined) this.#listener.flushing();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.clock.soon(() => {
      this.#flushCredit();
      this.#isScheduled = false;
      const session = this.#session;
      const events = this.#outbox;
      if (session === undefined) return;
      if (session.link === undefined) this.#confirmed = this.#changes;
      this.#outbox = [];
      if (events.length > 0) session.send(events);
    });
  }

  /** A new lease makes every queue rejoin. Attempts until then would take the CPU time that the lease needs. */
  #connect(): void {
    if (this.#isJoining || this.#isClosed || !this.#context.peers.holdsLease) return;
    this.#isJoining = true;
    void this.#findOwner().finally(() => {
      this.#isJoining = false;
      if (this.#session === undefined && this.#isNeeded) this.#connect();
    });
  }

  async #findOwner(): Promise<void> {
    const { clock, peers } = this.#context;
    const attempts = this.#attempts++;
    if (attempts > 0) await pause(clock, Math.min(MIN_RETRY_DELAY_MS * 2 ** attempts, MAX_RETRY_DELAY_MS));
    try {
      const gateway = await this.#claim.resolve();
      if (peers.holdsLease && !this.#isClosed && this.#session === undefined) this.#open(gateway);
    } catch (error) {
      this.#failure = error;
    }
  }

  #open(gateway: string): void {
    const { peers } = this.#context;
    const { owner } = this.#claim;
    const base = { gateway, id: this.#context.nextNumber(), bytes: 0, reportedBytes: 0 };
    if (gateway !== peers.self) {
      const { name: queue, id: queueId } = this.#queue;
      const head = { kind: TO_OWNER, from: peers.self, queue, queueId, session: base.id } as const;
      const link = new Link<OwnerEvent>(head, peers.maxPayload, (frame) => peers.send(gateway, frame));
      this.#session = { ...base, link, send: (events) => link.send(events) };
    } else if (owner !== undefined) {
      const deliver = (event: DeliverEvent): boolean => session === this.#session && this.#listener.deliver(event);
      const served = new Session(gateway, (events) => this.#received(session, events), deliver);
      const session: OpenSession = { ...base, link: undefined, send: (events) => owner.receive(served, events) };
      this.#session = session;
      this.#attempts = 0;
    } else return;
    this.#silentTicks = 0;
    this.#changes++;
    this.#outbox = [this.#listener.join()];
    if (this.#heldBack !== undefined) this.beginSlices();
    this.#flushCredit();
    this.#discardAborted();
    for (const pending of this.#requests.values()) {
      pending.deliveries = [];
      (this.#heldBack ?? this.#outbox).push(pending.event);
    }
    this.#schedule();
  }

  #received(session: OpenSession, events: readonly OwnerEvent[]): void {
    if (session !== this.#session) return;
    // Without a lease this gateway may deliver nothing, and its next join says what it has not received.
    if (!this.#context.peers.holdsLease) {
      this.rejoin({ isDue: true });
      return;
    }
    this.#silentTicks = 0;
    this.#attempts = 0;
    this.#failure = undefined;
    if (this.#requests.size > 0) this.#heardAt = this.#context.clock.elapsed();
    for (const event of events) {
      if (session !== this.#session) return;
      if (event.type === "deliver") session.bytes += bytesOf(event.message);
      if (event.type === "answer" || event.type === "failure") this.#answered(event);
      else if (event.type === "deliver" && event.generation < 0)
        this.#requests.get(-event.generation)?.deliveries.push(event);
      else if (event.type === "deliver") this.#listener.deliver(event);
      else if (event.type === "active") this.#listener.activated(event.consumer, event.isActive);
      else this.#listener.reclaimed();
    }
    if (session.link === undefined || session.bytes - session.reportedBytes < WINDOW_BYTES / 4) return;
    session.reportedBytes = session.bytes;
    this.send({ type: "received", bytes: session.bytes });
  }

  #answered(event: OwnerEvent & { readonly id: number }): void {
    if (event.id === this.#ping?.id) this.#confirmed = this.#ping.changes;
    const pending = this.#requests.get(event.id);
    this.#requests.delete(event.id);
    if (event.type === "answer") pending?.answered(event.value as never, pending.deliveries, event.id);
    else if (event.type === "failure" && pending !== undefined) {
      pending.failed(new (event.kind === "missing" ? ConsumerMissing : JetStreamUnavailable)(event.text));
      if (pending.deliveries.length > 0) this.rejoin({ isDue: true });
    }
  }
}
