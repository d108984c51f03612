/**
 * This gateway's claim to a queue: asks the leader who owns it, runs the owner while that is this gateway, and passes
 * the frames of other gateways to it. A claim ends with the gateway's lease.
 */
import { reportFailedAssertion } from "@amqp/jetstream/util";
import type { Handover, Queue } from "@amqp/topology";
import { backoffMs } from "@amqp/util";
import type { Ownership } from "../gateways/rpc.ts";
import { JetStreamUnavailable } from "../ports/jetstream.ts";
import { shownName } from "../ports/records/shown-name.ts";
import { pause } from "./clock.ts";
import { encodeFrame, type Frame, GONE, Link, TO_GATEWAY } from "./link.ts";
import { Session } from "./owner/gateways.ts";
import { Owner } from "./owner/owner.ts";
import type { GatewayEvent } from "./protocol.ts";
import type { QueueContext } from "./queue-context.ts";
import type { Progress } from "./state/progress.ts";
import type { RecentAcks } from "./state/recent-acks.ts";

/** The queue follows its consumers after so many ticks, so that a short-lived one does not move it. */
const MOVE_AFTER_TICKS = 3;
/** The wait before the successor of a damaged owner, which may meet the same bug. */
const RESTART_BACKOFF = { delayMs: 250, maxDelayMs: 8_000 } as const;

/** Shared by the claims of a gateway. */
export interface ClaimContext extends QueueContext {
  /** Rises when a new leader is told which queues this gateway owns. An earlier leader's answer is void after that. */
  reports(): number;
  /** A new number each time. */
  nextNumber(): number;
  restartedLately(): boolean;
}

interface Served {
  readonly id: number;
  readonly link: Link<GatewayEvent>;
  readonly session: Session;
}

export class Claim {
  owner: Owner | undefined;
  /** The messages that earlier owners on this gateway removed. */
  removedBefore: number = 0;
  /** The progress of each priority level. */
  readonly progress: Map<string, Progress> = new Map();
  readonly #context: ClaimContext;
  readonly #queue: Queue;
  readonly #acks: RecentAcks;
  readonly #changed: () => void;
  /** The latest session of each other gateway. */
  readonly #served: Map<string, Served> = new Map();
  /** Frames that arrived before the leader's answer. */
  #early: Frame[] = [];
  #ticket = 0;
  #resolving: Promise<string> | undefined;
  #leaving: Promise<unknown> | undefined;
  #handover: Handover | undefined;
  #unusedTicks = 0;
  #failures = 0;
  #backoff: Promise<void> | undefined;
  #isClosed: boolean = false;

  /** `changed`: an owner has begun or ended here. */
  constructor(context: ClaimContext, queue: Queue, acks: RecentAcks, changed: () => void) {
    this.#context = context;
    this.#queue = queue;
    this.#acks = acks;
    this.#changed = changed;
  }

  get ownership(): Ownership {
    return { queue: this.#queue.name, queueId: this.#queue.id, ticket: this.#ticket };
  }

  /** This gateway owns the queue, or is about to. */
  get isClaiming(): boolean {
    return this.owner !== undefined || this.#resolving !== undefined;
  }

  /** Resolves to the id of the gateway that owns the queue. */
  resolve(): Promise<string> {
    const claim = (): Promise<string> => this.#context.recoveries.runClaim(() => this.#resolve());
    this.#resolving ??= (this.#backoff?.then(claim) ?? claim()).finally(() => {
      this.#resolving = undefined;
    });
    return this.#resolving;
  }

  receive(frame: Frame): void {
    const { owner } = this;
    if (owner === undefined || this.#early.length > 0) {
      // The leader may have named this gateway without its knowledge.
      if (this.#early.push(frame) === 1) void this.#serveEarly();
      return;
    }
    const present = this.#served.get(frame.from);
    const isNew = frame.number === 0 && frame.session > (present?.id ?? 0);
    const served = isNew ? this.#serve(frame) : present;
    const events = served?.id === frame.session && served.session.isOpen ? served.link.receive(frame) : undefined;
    if (served !== undefined && events !== undefined) {
      owner.receive(served.session, events);
      return;
    }
    if (served?.id === frame.session) served.session.isOpen = false;
    this.#refuse(frame.from, frame.session);
  }

  tick(): void {
    const { owner } = this;
    if (owner === undefined || this.#leaving !== undefined) return;
    owner.tick();
    const successor = this.#queue.exclusive === null ? owner.successor : undefined;
    this.#unusedTicks = successor === undefined ? 0 : this.#unusedTicks + 1;
    if (successor === undefined || this.#unusedTicks < MOVE_AFTER_TICKS) return;
    this.#leaving = this.#moveTo(owner, successor).finally(() => {
      this.#leaving = undefined;
    });
  }

  /** The record of the queue, or of one of its priority levels. */
  recordChanged(record: Queue): void {
    const { owner } = this;
    if (owner?.isOutdatedBy(record) === true && this.#leaving === undefined && !this.#isClosed)
      this.#leaving = owner.stop().then((handover) => {
        this.#leaving = undefined;
        if (owner === this.owner) this.#drop(handover);
        void this.resolve().catch(() => undefined);
      });
    owner?.recordChanged(record);
  }

  gatewayExpired(id: string): void {
    this.#served.delete(id);
    this.owner?.gatewayExpired();
  }

  /** The lease has lapsed. */
  abort(): void {
    if (this.owner !== undefined) this.#drop(this.owner.abort());
  }

  deleted(): void {
    this.#isClosed = true;
    this.abort();
  }

  /** A graceful stop. The other gateways are told by {@link dismiss}, once the handover is stored. */
  async close(): Promise<Handover | undefined> {
    this.#isClosed = true;
    await this.#leaving;
    const { owner } = this;
    const handover = await owner?.stop();
    return owner === this.owner ? handover : undefined;
  }

  dismiss(): void {
    if (this.owner !== undefined) this.#drop(undefined);
  }

  async #resolve(): Promise<string> {
    const { peers, topology } = this.#context;
    for (;;) {
      await this.#leaving;
      const queue = topology.queue(this.#queue.name);
      if (this.#isClosed || queue?.id !== this.#queue.id || !peers.holdsLease)
        throw new JetStreamUnavailable("this gateway has no lease");
      const { self } = peers;
      if (this.owner !== undefined) return self;
      if (queue.exclusive !== null) {
        const { replica: gateway } = queue.exclusive;
        return peers.presentId(gateway) === self ? this.#own(queue, 0) : (peers.presentId(gateway) ?? gateway);
      }
      const reports = this.#context.reports();
      this.#ticket = this.#context.nextNumber();
      const grant = await peers.own(this.ownership);
      if (grant.gateway !== self) return grant.gateway;
      // The sync brings the previous owner's handover, and the gateways that may hold its deliveries.
      await topology.sync();
      const present = topology.queue(queue.name);
      const isValid = reports === this.#context.reports() && self === peers.self && peers.holdsLease;
      if (isValid && !this.#isClosed && present?.id === queue.id) return this.#own(present, grant.flaggedUpTo);
    }
  }

  #own(queue: Queue, flaggedUpTo: number): string {
    const { topology, peers } = this.#context;
    const stored = queue.exclusive === null ? (topology.fleet().handovers ?? []) : [];
    const handovers = [this.#handover ?? [], stored.filter(({ queueId }) => queueId === queue.id)].flat();
    const mayBeDamaged = this.#context.restartedLately();
    const inheritance = { acks: this.#acks, progress: this.progress, handovers, flaggedUpTo, mayBeDamaged };
    const owner: Owner = new Owner(this.#context, queue, inheritance, (error) => this.#replace(owner, error));
    this.owner = owner;
    this.#unusedTicks = 0;
    this.#changed();
    return peers.self;
  }

  /**
   * Ends a damaged owner. Its successor starts as after a crash: from the last sound checkpoint and the gateways'
   * reports.
   */
  #replace(owner: Owner, err: Error): void {
    const { log, clock } = this.#context;
    reportFailedAssertion(log, { err, queue: shownName(this.#queue) });
    if (owner !== this.owner || this.#isClosed) return;
    this.#backoff = pause(clock, backoffMs(RESTART_BACKOFF, ++this.#failures));
    this.#handover = undefined;
    this.abort();
    void this.resolve().catch(() => undefined);
  }

  async #moveTo(owner: Owner, successor: string): Promise<void> {
    const { peers, log } = this.#context;
    const failed = (err: unknown): void =>
      log.debug({ err, queue: shownName(this.#queue) }, "a handover was incomplete");
    const handover = await owner.stop();
    if (handover !== undefined) await peers.bequeath([handover]).catch(failed);
    // If the leader does not hear of it, the next gateway that joins makes this gateway the owner again.
    await peers.handOver(this.ownership, successor).catch(failed);
    if (owner === this.owner) this.#drop(handover);
  }

  #drop(handover: Handover | undefined): void {
    this.removedBefore += this.owner?.state.unsettled.removed ?? 0;
    this.owner = undefined;
    this.#handover = handover ?? this.#handover;
    for (const [gateway, { id }] of this.#served) this.#refuse(gateway, id);
    this.#served.clear();
    this.#changed();
  }

  async #serveEarly(): Promise<void> {
    if (this.#early[0]?.number === 0) await this.resolve().catch(() => undefined);
    else await undefined;
    for (const frame of this.#early.splice(0))
      if (this.owner === undefined) this.#refuse(frame.from, frame.session);
      else this.receive(frame);
  }

  #serve({ from, session: id }: Frame): Served {
    const { peers } = this.#context;
    const head = { kind: TO_GATEWAY, ...this.#address(id) } as const;
    const link = new Link<GatewayEvent>(head, peers.maxPayload, (frame) => peers.send(from, frame));
    const served = { id, link, session: new Session(from, (events) => link.send(events)) };
    this.#served.set(from, served);
    return served;
  }

  #refuse(gateway: string, session: number): void {
    this.#context.peers.send(gateway, encodeFrame({ kind: GONE, ...this.#address(session), number: 0, isLast: true }));
  }

  #address(session: number): Pick<Frame, "from" | "queue" | "queueId" | "session"> {
    return { from: this.#context.peers.self, queue: this.#queue.name, queueId: this.#queue.id, session };
  }
}
