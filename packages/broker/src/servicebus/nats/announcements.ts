// Tells the other replicas what has changed, and waits until they know it: whoever has made an entity through one may use it
// through any other at once. It also asks them how long an entity was not used. Each replica knows the others by their answers;
// one that does not answer any more is forgotten.
import { randomBytes } from "node:crypto";
import { createInbox, type Msg, type NatsConnection, type Subscription } from "@nats-io/nats-core";
import { atMost } from "../../util/at-most.ts";

/** The operations of Azure Service Bus's REST interface on a locked message. */
export type LockAction = "complete" | "unlock" | "renew";

/** A request for the replica that holds a lock. */
export interface LockRequest {
  readonly path: string;
  readonly action: LockAction;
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

/** `here`, `gone`: a replica has come, or goes. `changed`: that entity, or any where none is named. `idle`: for how long it is. */
interface Announcement {
  readonly from: string;
  readonly says: "here" | "gone" | "changed" | "idle" | "lock" | "holders";
  readonly holders?: HoldersQuery;
  readonly lock?: LockRequest;
  readonly path?: string;
}

interface Answer {
  readonly from: string;
  /** Milliseconds; absent where it was never used there. */
  readonly idle?: number;
  /** Whether it carried out a {@link LockRequest}. */
  readonly settled?: boolean | "failed" | undefined;
  /** The answer to a {@link HoldersQuery}. */
  readonly held?: readonly number[] | undefined;
}

interface Waiting {
  readonly missing: Set<string>;
  readonly answers: Answer[];
  readonly resolve: () => void;
}

export interface Follower {
  /** Takes over what another replica has changed; without a path it may be anything. */
  changed(path: string | undefined): Promise<void>;
  /** Milliseconds since somebody used the entity here; undefined for never. */
  idle(path: string): number | undefined;
  /** False if the lock is not held here. */
  settle?(request: LockRequest): Promise<boolean>;
  held?(query: HoldersQuery): Promise<readonly number[]>;
}

const SUBJECT = "amqp-sb-changed";
/** How long a replica may take to answer, milliseconds: its own requests to NATS take no longer. */
const PATIENCE = 2_500;

export class Announcements {
  readonly #connection: NatsConnection;
  readonly #subject: string;
  readonly #id: string = randomBytes(9).toString("hex");
  readonly #others: Set<string> = new Set<string>();
  readonly #inbox: string = createInbox();
  readonly #waiting: Map<string, Waiting> = new Map<string, Waiting>();
  readonly #follower: Follower;
  readonly #subscriptions: readonly Subscription[];
  #latest = 0;

  constructor(connection: NatsConnection, follower: Follower, subject: string = SUBJECT) {
    this.#subject = subject;
    this.#connection = connection;
    this.#follower = follower;
    const listen = (subject: string, heard: (message: Msg) => void): Subscription =>
      connection.subscribe(subject, { callback: (error, message) => void (error === null && heard(message)) });
    this.#subscriptions = [
      listen(subject, (message) => void this.#heard(message)),
      listen(`${this.#inbox}.*`, (message) => this.#answered(message)),
    ];
    this.greet();
  }

  /** There is no other replica. */
  get isAlone(): boolean {
    return this.#others.size === 0;
  }

  /** Makes itself known, and learns who else is there. */
  greet(): void {
    this.#say({ from: this.#id, says: "here" }, `${this.#inbox}.0`);
  }

  /** Resolves when all others have taken over what has changed. */
  async announce(path: string | undefined): Promise<void> {
    await this.#ask({ from: this.#id, says: "changed", ...(path !== undefined && { path }) });
  }

  /** How long each of the others has not used an entity, milliseconds; undefined where one of them does not answer. */
  async idle(path: string): Promise<readonly number[] | undefined> {
    const answers = await this.#ask({ from: this.#id, says: "idle", path });
    return answers?.flatMap(({ idle }) => idle ?? []);
  }

  /** Whether another replica held the lock and carried out the request; undefined if that is unknown. */
  async relay(lock: LockRequest): Promise<boolean | undefined> {
    const answers: Answer[] = [];
    const all = await this.#ask({ from: this.#id, says: "lock", lock }, answers);
    if (answers.some(({ settled }) => settled === true)) return true;
    return all === undefined || all.some(({ settled }) => settled === "failed") ? undefined : false;
  }

  /** The sequences that other replicas hold, as far as they answer in time. */
  async held(holders: HoldersQuery, timeoutMs: number): Promise<HeldSequences> {
    const answers: Answer[] = [];
    const asked = this.#others.size;
    await atMost(timeoutMs, this.#ask({ from: this.#id, says: "holders", holders }, answers));
    return { held: answers.flatMap(({ held }) => held ?? []), isComplete: answers.length >= asked };
  }

  close(): void {
    if (!this.#connection.isClosed()) this.#say({ from: this.#id, says: "gone" });
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    for (const { resolve } of this.#waiting.values()) resolve();
  }

  /** Undefined where one of them does not answer. */
  async #ask(announcement: Announcement, answers: Answer[] = []): Promise<readonly Answer[] | undefined> {
    const number = `${++this.#latest}`;
    const missing = new Set(this.#others);
    const answered = new Promise<void>((resolve) => this.#waiting.set(number, { missing, answers, resolve }));
    this.#say(announcement, `${this.#inbox}.${number}`);
    if (missing.size > 0) await atMost(PATIENCE, answered);
    this.#waiting.delete(number);
    for (const id of missing) this.#others.delete(id);
    return missing.size === 0 ? answers : undefined;
  }

  #say(announcement: Announcement, reply?: string): void {
    this.#connection.publish(this.#subject, JSON.stringify(announcement), reply === undefined ? {} : { reply });
  }

  async #heard(message: Msg): Promise<void> {
    const { from, says, path, lock, holders } = message.json<Announcement>();
    if (from === this.#id) return;
    if (says === "gone") {
      this.#others.delete(from);
      for (const number of this.#waiting.keys()) this.#note(number, { from });
      return;
    }
    this.#others.add(from);
    if (says === "changed") await this.#follower.changed(path);
    const idle = says === "idle" && path !== undefined ? this.#follower.idle(path) : undefined;
    // Answer in time even if JetStream is slow: a silent replica is taken for gone.
    const settling = lock && this.#follower.settle?.(lock);
    let settled: Answer["settled"] = settling && "failed";
    if (settling !== undefined) {
      const note = (isDone: boolean): void => {
        settled = isDone;
      };
      await atMost(
        PATIENCE / 2,
        settling.then(note, () => undefined),
      );
    }
    const held = holders && (await this.#follower.held?.(holders));
    if (this.#connection.isClosed()) return;
    const answer: Answer = { from: this.#id, settled, held, ...(idle !== undefined && { idle }) };
    message.respond(JSON.stringify(answer));
  }

  #answered(message: Msg): void {
    const answer = message.json<Answer>();
    this.#others.add(answer.from);
    this.#note(message.subject.slice(this.#inbox.length + 1), answer);
  }

  #note(number: string, answer: Answer): void {
    const waiting = this.#waiting.get(number);
    if (waiting === undefined || !waiting.missing.delete(answer.from)) return;
    waiting.answers.push(answer);
    if (waiting.missing.size === 0) waiting.resolve();
  }
}
