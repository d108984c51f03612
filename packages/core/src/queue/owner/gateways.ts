/**
 * The gateways that have joined an owner: their sessions, a new owner's wait for their reports, and the eviction of
 * dead ones.
 */
import { TaskStatus } from "@amqp/jetstream/util";
import { JetStreamUnavailable } from "../../ports/jetstream.ts";
import { shownName } from "../../ports/records/shown-name.ts";
import { bytesOf, type DeliverEvent, type OwnerEvent } from "../protocol.ts";
import { Gateway as JoinedGateway } from "../state/entities.ts";
import type { Gateway } from "../state/view.ts";
import type { OwnerParts } from "./parts.ts";

/**
 * Bytes of deliveries that may be on their way to another process. NATS disconnects a client that falls too far behind.
 */
export const WINDOW_BYTES: number = 4 * 1024 * 1024;
const SUMMON_INTERVAL_MS = 500;

export class Session {
  /** The gateway's gateway id when it joined. */
  readonly gatewayId: string;
  readonly isRemote: boolean;
  /** Known from its first event. */
  gateway: Gateway | undefined;
  isOpen: boolean = true;
  /** The gateway is sending its settlements in slices. */
  isSlicing: boolean = false;
  /** Resolves when the latest get that took a message is answered. */
  latestGet: Promise<unknown> | undefined;
  readonly #send: (events: readonly OwnerEvent[]) => void;
  readonly #deliver: ((event: DeliverEvent) => boolean) | undefined;
  #outbox: OwnerEvent[] = [];
  #sentBytes = 0;
  #receivedBytes = 0;

  /**
   * `deliver`: within this process, a consumer gets a message at once, or refuses it before the next one is dispatched.
   */
  constructor(
    gatewayId: string,
    send: (events: readonly OwnerEvent[]) => void,
    deliver?: (event: DeliverEvent) => boolean,
  ) {
    this.gatewayId = gatewayId;
    this.isRemote = deliver === undefined;
    this.#deliver = deliver;
    this.#send = send;
  }

  get isCongested(): boolean {
    return this.#sentBytes - this.#receivedBytes >= WINDOW_BYTES;
  }

  add(event: OwnerEvent): void {
    this.#outbox.push(event);
  }

  /** Sends a delivery to the gateway. False if the consumer has no credit after all. */
  deliver(event: DeliverEvent): boolean {
    if (this.#deliver !== undefined && event.generation >= 0) return this.#deliver(event);
    this.#outbox.push(event);
    if (this.isRemote) this.#sentBytes += bytesOf(event.message);
    return true;
  }

  received(bytes: number): void {
    this.#receivedBytes = bytes;
  }

  /** Tells the gateway that the owner is alive, although it does not answer yet. */
  keepAlive(): void {
    if (this.isOpen) this.#send([]);
  }

  flush(): void {
    const events = this.#outbox;
    if (events.length === 0) return;
    this.#outbox = [];
    if (this.isOpen) this.#send(events);
  }
}

export class Gateways {
  /** The latest session of each gateway. */
  readonly sessions: Map<Gateway, Session> = new Map();
  readonly #parts: OwnerParts;
  readonly #queue: string;
  readonly #status: TaskStatus;
  readonly #isShared: boolean;
  readonly #evicted: (gateway: Gateway) => void;
  /** Gateways that have joined, or have said that they have nothing to report. */
  readonly #reported: Set<string> = new Set();
  /** Another process has joined at some time. Most owners serve only their own. */
  hasRemote: boolean = false;
  #heldReports: Promise<void> | undefined;
  #isEvicting: boolean = false;

  /** `isShared`: the clients of other gateways may have used the queue. */
  constructor(parts: OwnerParts, queue: string, isShared: boolean, evicted: (gateway: Gateway) => void) {
    this.#parts = parts;
    this.#queue = queue;
    this.#isShared = isShared;
    this.#evicted = evicted;
    const failure = "recovering the messages of a stopped gateway failed";
    this.#status = new TaskStatus({ name: "recovery", failure, fields: { queue: shownName(queue) }, log: parts.log });
  }

  /**
   * Whether a gateway is in the middle of its settlements. A message that is delivered now could arrive before earlier
   * ones that the gateway has yet to requeue.
   */
  get areSlicing(): boolean {
    for (const { isSlicing } of this.sessions.values()) if (isSlicing) return true;
    return false;
  }

  /** The session replaces any earlier one of that origin. */
  join(session: Session, origin: string): Gateway {
    const gateway =
      this.sessions.keys().find((each) => each.origin === origin) ?? new JoinedGateway(origin, session.isRemote);
    const before = this.sessions.get(gateway);
    if (before !== undefined) before.isOpen = false;
    gateway.congestionChanged({ isCongested: false });
    session.gateway = gateway;
    this.hasRemote ||= session.isRemote;
    this.sessions.set(gateway, session);
    this.#reported.add(session.gatewayId);
    return gateway;
  }

  /** See `OwnerSteps.awaitHeldReports`. */
  async awaitHeldReports({ isRequeueing }: { isRequeueing: boolean }): Promise<void> {
    if (!this.#isShared) return;
    const { peers } = this.#parts;
    do {
      this.#heldReports ??= this.#summonAll().finally(() => {
        this.#heldReports = undefined;
      });
      await this.#heldReports;
    } while (isRequeueing && !(await peers.disown((gatewayId) => this.#reported.has(gatewayId))));
  }

  /** Requeues the deliveries of the gateways that have no lease. To be repeated at each tick. */
  evictDead(): void {
    if (!this.hasRemote || this.#isEvicting || this.#dead().length === 0) return;
    this.#isEvicting = true;
    void this.#evict()
      .then(
        () => this.#status.succeeded(),
        (error: unknown) => this.#status.failed(error),
      )
      .then(() => {
        this.#isEvicting = false;
        this.#parts.changed();
      });
  }

  async #evict(): Promise<void> {
    const { peers } = this.#parts;
    await peers.untilReturned();
    const dead = this.#dead();
    const areDead = (): boolean => dead.every((gateway) => this.#dead().includes(gateway));
    if (dead.some(({ held }) => held > 0) && !(await peers.disown(areDead))) return;
    if (!areDead() || this.#parts.hasEnded()) return;
    for (const gateway of dead) {
      (this.sessions.get(gateway) as Session).isOpen = false;
      this.sessions.delete(gateway);
      this.#evicted(gateway);
    }
  }

  #dead(): Gateway[] {
    const isDead = ({ isRemote, gatewayId }: Session): boolean =>
      isRemote && this.#parts.peers.presentId(gatewayId) === undefined;
    return [...this.sessions].flatMap(([gateway, session]) => (isDead(session) ? [gateway] : []));
  }

  async #summonAll(): Promise<void> {
    const { peers, conditions } = this.#parts;
    const absent = (): string[] => peers.others.filter((gatewayId) => !this.#reported.has(gatewayId));
    await peers.untilReturned();
    while (absent().length > 0) {
      if (!this.#parts.isActive()) throw new JetStreamUnavailable("a takeover was interrupted");
      for (const gatewayId of absent())
        void peers.summon(gatewayId, this.#queue).then((hasState) => {
          if (hasState === false) this.#reported.add(gatewayId);
          conditions.changed();
        });
      await conditions.until(() => absent().length === 0, SUMMON_INTERVAL_MS);
    }
  }
}
