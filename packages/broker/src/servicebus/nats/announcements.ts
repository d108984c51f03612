// Announces changes of entities to the other gateways, through core's barrier, and asks them about idle times and locks. Core's
// leases say whose answers to await. The questions are broadcast, because a gateway keeps its locks while it replaces its lease.
import { randomBytes } from "node:crypto";
import { atMost } from "@amqp/jetstream/util";
import { createInbox, type Msg, type NatsConnection, type Subscription } from "@nats-io/nats-core";
import type { Gateways } from "../../core/ports/gateways.ts";
import type { Log } from "../../logger.ts";

/** The operations of Azure Service Bus's REST interface on a locked message. */
export type LockAction = "complete" | "unlock" | "renew";

/** A request for the replica that holds a lock. */
export interface LockRequest {
  readonly path: string;
  /** `settle` applies `outcome`. `hand-over` leaves the lock to the asking replica. */
  readonly action: LockAction | "settle" | "hand-over";
  /** An AMQP outcome in base64. */
  readonly outcome?: string;
  readonly token: string;
}

/** Asks which of a queue's messages are held. */
export interface HoldersQuery {
  /** The queue's subject. */
  readonly queue: string;
  readonly sequences: readonly number[];
  /** For each sequence, the consumer sequence of the delivery that the asking replica has received. */
  readonly deliveries?: readonly number[];
  /** The asking replica will requeue the messages that nobody holds. */
  readonly isRecovery?: boolean;
}

export interface HeldSequences {
  readonly held: readonly number[];
  /** Whether every replica has answered. */
  readonly isComplete: boolean;
}

interface Sender {
  readonly from: string;
  /** See {@link Gateways.own}. Earlier releases do not name their leases. */
  readonly leases?: readonly string[];
}

/**
 * `here`, `gone`: a replica joins or leaves. `changed`: the entity at `path` changed, or any without one. `idle`: asks its idle
 * time.
 */
interface Announcement extends Sender {
  readonly says: "here" | "gone" | "changed" | "idle" | "lock" | "holders";
  readonly holders?: HoldersQuery;
  readonly lock?: LockRequest;
  /** In place of `lock` for the actions that earlier releases would take for `unlock`. */
  readonly extendedLock?: LockRequest;
  readonly path?: string;
}

interface Answer extends Sender {
  /** Milliseconds; absent where it was never used there. */
  readonly idle?: number;
  /** Beside `idle`: whether a link keeps the entity there. */
  readonly isKept?: boolean | undefined;
  /** Beside `idle`: the entity's latest traffic there, in milliseconds since the epoch. */
  readonly accessedAt?: number | undefined;
  /** Whether it carried out a {@link LockRequest}. */
  readonly settled?: boolean | "failed" | undefined;
  /** The answer to a {@link HoldersQuery}. */
  readonly held?: readonly number[] | undefined;
}

interface Waiting {
  /** The leases whose holders have not answered. */
  readonly missing: Set<string>;
  readonly answers: Answer[];
  readonly resolve: () => void;
}

export interface Follower {
  /** Applies another replica's change. Without a path, any entity may have changed. */
  changed(path: string | undefined): Promise<void>;
  /** Milliseconds since somebody used the entity here; undefined for never. */
  idle(path: string): number | undefined;
  accessedAt?(path: string): number;
  /** See keepers.ts. */
  isKept?(path: string): boolean;
  /** False if the lock is not held here. */
  settle?(request: LockRequest): Promise<boolean>;
  held?(query: HoldersQuery): Promise<readonly number[]>;
}

const SUBJECT = "amqp-sb-changed";
/** A replica's own requests to NATS take no longer. */
const REPLY_TIMEOUT_MS = 2_500;
/** A gateway that has not answered by then is asked whether it serves this stream at all. */
const PROBE_AFTER_MS = 50;

export class Announcements {
  readonly #connection: NatsConnection;
  readonly #subject: string;
  readonly #id: string = randomBytes(9).toString("hex");
  readonly #gateways: Gateways;
  /** The leases of gateways that have left, do not serve this stream, or missed a question. Changes still wait for them. */
  readonly #excused: Set<string> = new Set<string>();
  readonly #unfollow: () => void;
  #greetings = 0;
  readonly #inbox: string = createInbox();
  readonly #waiting: Map<string, Waiting> = new Map<string, Waiting>();
  readonly #follower: Follower;
  readonly #subscriptions: readonly Subscription[];
  #latest = 0;

  constructor(connection: NatsConnection, gateways: Gateways, follower: Follower, log: Log, subject: string = SUBJECT) {
    this.#gateways = gateways;
    this.#unfollow = gateways.follow(subject, (path) => follower.changed(path));
    this.#subject = subject;
    this.#connection = connection;
    this.#follower = follower;
    const listen = (subject: string, heard: (message: Msg) => Promise<void>): Subscription => {
      const ignore = (err: unknown): void => log.warn({ err, subject }, "a message between gateways was ignored");
      return connection.subscribe(subject, {
        callback: (error, message) => void (error === null && heard(message).catch(ignore)),
      });
    };
    this.#subscriptions = [
      listen(subject, (message) => this.#heard(message)),
      listen(`${this.#inbox}.*`, async (message) => this.#answered(message)),
    ];
    this.greet();
  }

  /** There is no other replica. */
  get isAlone(): boolean {
    return this.#awaited().length === 0;
  }

  #awaited(): readonly string[] {
    const all = [...this.#gateways.others, ...this.#gateways.lapsed];
    for (const lease of this.#excused) if (!all.includes(lease)) this.#excused.delete(lease);
    return all.filter((lease) => !this.#excused.has(lease));
  }

  /** Tells the others to await this gateway's answers. */
  greet(): void {
    this.#say({ from: this.#id, says: "here" }, `${this.#inbox}.0`);
  }

  /** Resolves when every other gateway has applied the change, or has lost its lease. */
  async announce(path: string | undefined): Promise<void> {
    const isKnownToAll = await this.#gateways.barrier(this.#subject, path);
    // Gateways of earlier releases hear only the broadcast.
    const announcement = { from: this.#id, says: "changed", ...(path !== undefined && { path }) } as const;
    if (isKnownToAll) this.#say(announcement);
    else await this.#ask(announcement);
  }

  /** Each other replica's idle time for an entity, in milliseconds; undefined if one of them does not answer. */
  async idle(path: string): Promise<readonly number[] | undefined> {
    const answers = await this.#ask({ from: this.#id, says: "idle", path });
    return answers?.flatMap(({ idle }) => idle ?? []);
  }

  /** The entity's latest traffic on the other replicas that answer; 0 for never. */
  async accessedAt(path: string): Promise<number> {
    const answers: Answer[] = [];
    await this.#ask({ from: this.#id, says: "idle", path }, answers);
    return Math.max(0, ...answers.map(({ accessedAt = 0 }) => accessedAt));
  }

  /** Whether a link of another replica keeps the entity; undefined if that is unknown. */
  async isKept(path: string): Promise<boolean | undefined> {
    const answers: Answer[] = [];
    const all = await this.#ask({ from: this.#id, says: "idle", path }, answers);
    return answers.some(({ isKept }) => isKept === true) || (all && false);
  }

  /** Whether another replica held the lock and carried out the request; undefined if that is unknown. */
  async relay(lock: LockRequest): Promise<boolean | undefined> {
    const answers: Answer[] = [];
    const request = lock.action === "settle" || lock.action === "hand-over" ? { extendedLock: lock } : { lock };
    const all = await this.#ask({ from: this.#id, says: "lock", ...request }, answers);
    if (answers.some(({ settled }) => settled === true)) return true;
    return all === undefined || all.some(({ settled }) => settled === "failed") ? undefined : false;
  }

  /** The sequences that other replicas hold, as far as they answer in time. */
  async held(holders: HoldersQuery, timeoutMs: number): Promise<HeldSequences> {
    const answers: Answer[] = [];
    let isComplete = false;
    const asking = this.#ask({ from: this.#id, says: "holders", holders }, answers).then((all) => {
      isComplete = all !== undefined;
    });
    await atMost(timeoutMs, asking);
    return { held: answers.flatMap(({ held }) => held ?? []), isComplete };
  }

  close(): void {
    this.#unfollow();
    if (!this.#connection.isClosed()) this.#say({ from: this.#id, says: "gone" });
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    for (const { resolve } of this.#waiting.values()) resolve();
  }

  /** Undefined where one of them does not answer. */
  async #ask(announcement: Announcement, answers: Answer[] = []): Promise<readonly Answer[] | undefined> {
    const number = `${++this.#latest}`;
    const { promise: answered, resolve } = Promise.withResolvers<void>();
    const waiting = { missing: new Set(this.#awaited()), answers, resolve };
    this.#say(announcement, `${this.#inbox}.${number}`);
    if (isAnswered(waiting)) return answers;
    this.#waiting.set(number, waiting);
    const probe = setTimeout(() => {
      for (const lease of waiting.missing) void this.#probe(lease);
    }, PROBE_AFTER_MS);
    await atMost(REPLY_TIMEOUT_MS, answered);
    clearTimeout(probe);
    this.#waiting.delete(number);
    if (isAnswered(waiting)) return answers;
    // An answer of an earlier release may be that of any live gateway.
    const unsure = answers.some(({ leases }) => leases === undefined) ? this.#gateways.others : [];
    for (const lease of waiting.missing) if (!unsure.includes(lease)) this.#excused.add(lease);
    return undefined;
  }

  async #probe(lease: string): Promise<void> {
    const greetings = this.#greetings;
    const follows = await this.#gateways.follows(lease, this.#subject);
    if (follows === false && greetings === this.#greetings) this.#excuse(lease);
  }

  #excuse(lease: string): void {
    this.#excused.add(lease);
    for (const waiting of this.#waiting.values())
      if (waiting.missing.delete(lease) && isAnswered(waiting)) waiting.resolve();
  }

  #expect({ leases = this.#gateways.others }: Sender): void {
    for (const lease of leases) this.#excused.delete(lease);
  }

  #say(announcement: Announcement, reply?: string): void {
    const text = JSON.stringify({ ...announcement, leases: this.#gateways.own });
    this.#connection.publish(this.#subject, text, reply === undefined ? {} : { reply });
  }

  async #heard(message: Msg): Promise<void> {
    const announcement = parse<Announcement>(message);
    const { from, leases, says, path, extendedLock, lock = extendedLock, holders } = announcement;
    if (from === this.#id) return;
    if (says === "gone") {
      for (const lease of leases ?? []) this.#excuse(lease);
      return;
    }
    if (says === "here") this.#greetings++;
    this.#expect(announcement);
    if (says === "changed" && leases === undefined) await this.#follower.changed(path);
    const idle = says === "idle" && path !== undefined ? this.#follower.idle(path) : undefined;
    const isKept = says === "idle" && path !== undefined ? this.#follower.isKept?.(path) : undefined;
    const accessedAt = says === "idle" && path !== undefined ? this.#follower.accessedAt?.(path) : undefined;
    // Answer in time even if JetStream is slow: a silent replica is taken for gone.
    const settling = lock && this.#follower.settle?.(lock);
    let settled: Answer["settled"] = settling && "failed";
    if (settling !== undefined) {
      const note = (isDone: boolean): void => {
        settled = isDone;
      };
      await atMost(
        REPLY_TIMEOUT_MS / 2,
        settling.then(note, () => undefined),
      );
    }
    const held = holders && (await this.#follower.held?.(holders));
    if (this.#connection.isClosed()) return;
    const answer: Answer = { from: this.#id, settled, held, isKept, accessedAt, ...(idle !== undefined && { idle }) };
    message.respond(JSON.stringify({ ...answer, leases: this.#gateways.own }));
  }

  #answered(message: Msg): void {
    const answer = parse<Answer>(message);
    this.#expect(answer);
    const waiting = this.#waiting.get(message.subject.slice(this.#inbox.length + 1));
    if (waiting === undefined) return;
    for (const lease of answer.leases ?? []) waiting.missing.delete(lease);
    waiting.answers.push(answer);
    if (isAnswered(waiting)) waiting.resolve();
  }
}

/** The answers of earlier releases can only be counted. */
function isAnswered({ missing, answers }: Waiting): boolean {
  return missing.size <= answers.filter(({ leases }) => leases === undefined).length;
}

/** Any NATS client can publish on these subjects. @throws Error if the message does not name a replica */
function parse<T extends { readonly from: string }>(message: Msg): T {
  const parsed = message.json<T | null>();
  if (typeof parsed?.from !== "string") throw new Error("the message does not name its sender");
  return parsed;
}
