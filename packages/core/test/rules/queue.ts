// A queue's state without a server. Messages are numbered from 1, and the effects are recorded as text.
import type { QueuePolicy } from "@amqp/topology";
import type { ConsumerSpec, JoinEvent, Message, SettleEvent } from "../../src/queue/protocol.ts";
import type { ConsumerRules } from "../../src/queue/state/consumers.ts";
import { type Entry, Gateway, type Level } from "../../src/queue/state/entities.ts";
import type { Progress } from "../../src/queue/state/progress.ts";
import { QueueState } from "../../src/queue/state/queue-state.ts";
import { RecentAcks } from "../../src/queue/state/recent-acks.ts";

export const DEAD_LETTER = { deadLetter: { exchange: "dead" } } as const;

export interface Sent {
  readonly bytes?: number;
  readonly priority?: number;
  readonly ttl?: number;
  readonly group?: string;
  /** What a selector compares. */
  readonly subject?: string;
  readonly isUndecided?: boolean;
  readonly attempts?: number;
  readonly sequence?: number;
}

export class TestQueue {
  readonly state: QueueState;
  readonly acks = new RecentAcks();
  readonly local = new Gateway("local", false);
  readonly remote = new Gateway("remote", true);
  now = 1_000;
  /** `consumer:sequence`; a get has the consumer 0. */
  readonly delivered: string[] = [];
  /** What JetStream is told: `ack 1`, `nak 1` or `term 1`. */
  readonly settled: string[] = [];
  /** `reason sequence`. */
  readonly dead: string[] = [];
  readonly activations: string[] = [];
  readonly #sent = new Map<number, Sent>();
  #last = 0;
  #steppedMs = 0;

  constructor(policy?: QueuePolicy, rules: Partial<ConsumerRules> = {}) {
    const sent = ({ sequence }: Message) => this.#sent.get(sequence);
    this.state = new QueueState(
      { isSingleActive: false, isRanked: false, ...rules },
      this.acks,
      {
        lifetimeOf: (message) => sent(message)?.ttl,
        groupOf: (message) => sent(message)?.group,
        compile: (selector) => (message) => message.subject === selector,
      },
      {
        deliver: (_, consumer, { sequence }) => this.delivered.push(`${consumer?.spec.id ?? 0}:${sequence}`) > 0,
        settle: ({ sequence }, how) => void this.settled.push(`${how} ${sequence}`),
        deadLetter: ({ sequence }, reason) => void this.dead.push(`${reason} ${sequence}`),
        activated: ({ spec }, isActive) => void this.activations.push(`${spec.id} ${isActive ? "on" : "off"}`),
        dropped: () => undefined,
        mayDrop: () => true,
        damaged: () => undefined,
      },
      { now: () => this.now, elapsed: () => this.now - this.#steppedMs },
    );
    this.state.policyChanged(policy);
    this.level();
  }

  /** The sequences of the ready messages, in the order of delivery. */
  get ready(): number[] {
    return this.state.levels.flatMap(({ ready }) =>
      Array.from({ length: ready.length }, (_, index) => (ready.at(index) as Entry).sequence),
    );
  }

  level(priority = 0, progress?: Progress): Level {
    const known = this.state.levels.find((each) => each.priority === priority);
    if (known !== undefined) return known;
    const level = this.state.addLevel(`level-${priority}`, priority, progress);
    this.state.takeoverCompleted(level, { delivered: 0, pending: 0, undeliverable: 0, committed: undefined });
    level.announced(0, { isWatching: true });
    return level;
  }

  entry(sequence: number): Entry {
    return this.state.unsettled.entries.get(sequence) as Entry;
  }

  /** JetStream delivers these messages, or so many plain ones, in one batch. */
  arrive(messages: number | readonly Sent[]): this {
    for (const sent of typeof messages === "number" ? Array<Sent>(messages).fill({}) : messages) {
      const { sequence = this.#last + 1, bytes = 1, subject = "", attempts = 1 } = sent;
      this.#last = Math.max(this.#last, sequence);
      this.#sent.set(sequence, sent);
      const content = { properties: new Uint8Array(2), format: "amqp-0-9-1", body: new Uint8Array(bytes) } as const;
      const message = { ...content, sequence, deliverySequence: sequence, attempts, time: this.now, subject };
      this.state.arrived(
        this.level(sent.priority),
        { ...message, ackSubject: "ack", pending: 0, routed: undefined },
        !sent.isUndecided,
      );
    }
    return this;
  }

  publish(messages: number | readonly Sent[]): this {
    return this.arrive(messages).pass(0);
  }

  /** Steps NATS's clock, while no time passes. */
  stepClock(milliseconds: number): this {
    this.#steppedMs += milliseconds;
    return this.pass(milliseconds);
  }

  pass(milliseconds: number): this {
    this.now += milliseconds;
    this.state.advance(this.now);
    return this;
  }

  consume(id: number, credit: number, spec: Partial<ConsumerSpec> = {}, gateway = this.local): this {
    this.state.sessions.subscribe(gateway, specOf(id, spec));
    return this.credit(id, credit, {}, gateway);
  }

  /** Allows so many deliveries beyond those that the consumer has got. */
  credit(id: number, capacity: number, more: object = {}, gateway = this.local): this {
    const received = gateway.consumers.get(id)?.sent ?? 0;
    const event = { type: "credit", consumer: id, generation: 0, received, capacity, isPaced: false } as const;
    this.state.credit(gateway, { ...event, at: this.now, ...more });
    return this.pass(0);
  }

  cancel(id: number, gateway = this.local, received = gateway.consumers.get(id)?.sent ?? 0): this {
    this.state.sessions.cancel(gateway, id, received);
    return this.pass(0);
  }

  get(count = 1, gateway = this.local): this {
    this.state.take(this.level(), gateway, undefined, { count, request: 1, now: this.now });
    return this;
  }

  ack(sequence: number, gateway = this.local): this {
    this.state.sessions.acknowledge(gateway, sequence);
    return this.pass(0);
  }

  settle(sequence: number, outcome: SettleEvent["outcome"], gateway = this.local): this {
    this.state.sessions.settle(gateway, settlement(sequence, outcome, this.entry(sequence).failures));
    return this.pass(0);
  }

  join(report: Partial<JoinEvent>, gateway = this.remote): this {
    const empty = { consumers: [], held: [], acknowledged: [], settled: [], highest: [] };
    Array.from(this.state.sessions.join(gateway, { type: "join", origin: gateway.origin, ...empty, ...report }));
    return this;
  }

  /** How many messages the owner would request. */
  pulls(outstanding = 0, priority = 0): number {
    return this.state.startPull(this.level(priority), outstanding);
  }
}

export function specOf(id: number, spec: Partial<ConsumerSpec> = {}): ConsumerSpec {
  return { id, priority: 0, isExclusive: false, keepsGroups: false, since: id, ...spec };
}

export function settlement(sequence: number, outcome: SettleEvent["outcome"], failures = 0): SettleEvent {
  return { type: "settle", level: "level-0", consumer: 0, sequence, outcome, failures };
}
