// The record of one round of the profile torture, and its laws. A round has its own queues, fills them, and then
// empties them. docs/contributors/reliability.md lists the laws.

export const MAIN = "main";
/** Receives the dead letters of the main queue. */
export const DEAD = "dead";

export interface Message {
  /** Its position in the order of publishing. */
  readonly id: number;
  /** The queues that must get it. With a `hashKey`, exactly one of them must. */
  readonly queues: readonly string[];
  readonly hashKey?: string;
  /** The priority in effect. */
  readonly priority?: number;
  /** It must not be delivered before this time. */
  readonly dueAt?: number;
  /** The time that a `modified` outcome asked for. A fault can lose the outcome. */
  retryAt?: number;
  /** A nack under a fault can also mean that the outcome is unknown. */
  outcome: "confirmed" | "nacked" | "rolled back" | "unknown";
}

export interface Delivery {
  readonly id: number;
  readonly queue: string;
  readonly redelivered: boolean;
  /** When it arrived, in milliseconds since the epoch. */
  readonly at?: number;
  /** The publishes of the transaction that acknowledged it. */
  readonly outputs?: readonly Message[];
}

export interface Limit {
  readonly messages: number;
  readonly overflow: "drop-head" | "reject-publish" | "reject-publish-dlx";
}

/** The worst fault during a round. A lone NATS server that dies together with a gateway can forget a delivery. */
export type Disturbance = "none" | "fault" | "deliveries forgotten";

export class Ledger {
  readonly messages: Message[] = [];
  readonly deliveries: Delivery[] = [];
  /** What each consumer of the stream queue received, and the offset at which it started. */
  readonly reads: { readonly from: number; readonly entries: { readonly offset: number; readonly id: number }[] }[] =
    [];
  /** Violations that a scenario has seen itself. */
  readonly findings: string[] = [];
  /** Of the main queue. */
  limit: Limit | undefined;
  /** False if the messages were published on several connections at once. */
  isOrdered: boolean = true;

  publishing(expected: Omit<Message, "id" | "outcome">): Message {
    const message: Message = { ...expected, id: this.messages.length, outcome: "unknown" };
    this.messages.push(message);
    return message;
  }

  /** The confirmed messages that a queue has yet to deliver. */
  get owed(): readonly Message[] {
    return this.#confirmed.filter(({ id, queues, hashKey }) => {
      const isDropped = this.limit?.overflow === "drop-head" && this.#isConsumed(id, DEAD);
      const isDone = (queue: string): boolean => this.#isConsumed(id, queue) || (queue === MAIN && isDropped);
      return !(hashKey === undefined ? queues.every(isDone) : queues.some(isDone));
    });
  }

  /** To be called when the queues are empty. */
  violations(disturbance: Disturbance): readonly string[] {
    return [
      ...this.findings,
      ...this.owed.map(({ id }) => `${id} is lost`),
      ...this.#routing(),
      ...this.#duplicates(disturbance),
      ...this.#overflow(),
      ...this.#offsets(),
      ...this.#early(disturbance),
      ...(disturbance === "none" && this.isOrdered ? [...this.#order(), ...this.#exactOverflow()] : []),
      ...(disturbance === "none" && !this.isOrdered ? this.#exactCount() : []),
    ];
  }

  get #confirmed(): readonly Message[] {
    return this.messages.filter(({ outcome }) => outcome === "confirmed");
  }

  #isConsumed(id: number, queue: string): boolean {
    return this.deliveries.some((each) => each.id === id && each.queue === queue && this.#isFinal(each));
  }

  /** A transaction may acknowledge a message only if all its publishes are stored. */
  #isFinal({ outputs = [] }: Delivery): boolean {
    return outputs.every(({ id }) => this.deliveries.some((each) => each.id === id));
  }

  *#routing(): Iterable<string> {
    const hashed = new Map<string, string>();
    for (const { id, queue } of this.deliveries) {
      const { queues = [], hashKey, outcome } = this.messages[id] ?? {};
      if (!queues.includes(queue === DEAD ? MAIN : queue)) yield `${id} was misrouted to ${queue}`;
      if (outcome === "rolled back") yield `${id} was delivered after its rollback`;
      if (hashKey === undefined) continue;
      if ((hashed.get(hashKey) ?? queue) !== queue) yield `key ${hashKey} reached two queues`;
      hashed.set(hashKey, queue);
    }
  }

  *#duplicates(disturbance: Disturbance): Iterable<string> {
    for (const [index, { id, queue, redelivered }] of this.deliveries.entries()) {
      const previous = this.deliveries.slice(0, index).findLast((each) => each.id === id && each.queue === queue);
      if (previous === undefined) continue;
      // Like a dead letter, a delayed message is stored again if a fault interrupts its move.
      const isDelayed = (this.messages[id]?.dueAt ?? this.messages[id]?.retryAt) !== undefined;
      if (disturbance === "none" && this.#isFinal(previous)) yield `${id} returned to ${queue} after its ack`;
      else if (!redelivered && queue !== DEAD && !isDelayed && disturbance !== "deliveries forgotten")
        yield `${id} came twice from ${queue} without the redelivered flag`;
    }
  }

  *#offsets(): Iterable<string> {
    const ids = new Map<number, number>();
    for (const { from, entries } of this.reads) {
      const gap = entries.findIndex(({ offset }, index) => offset !== from + index);
      if (gap >= 0) yield `offset ${entries[gap]?.offset} came in place of ${from + gap}`;
      for (const { offset, id } of entries) {
        if ((ids.get(offset) ?? id) !== id) yield `offset ${offset} held two messages`;
        ids.set(offset, id);
      }
    }
  }

  *#early(disturbance: Disturbance): Iterable<string> {
    for (const { id, at = 0 } of this.deliveries) {
      const { dueAt = 0, retryAt = 0 } = this.messages[id] ?? {};
      if (at < Math.max(dueAt, disturbance === "none" ? retryAt : 0)) yield `${id} came early`;
    }
  }

  *#overflow(): Iterable<string> {
    if (this.limit === undefined) return;
    const { messages: limit, overflow } = this.limit;
    // Reservations end with their owner, so publishers that race a fault can exceed the limit.
    const isExact = overflow !== "drop-head" && this.isOrdered;
    if (isExact && this.#confirmed.length > limit) yield "more was confirmed than the limit allows";
    for (const { id, outcome } of this.messages.filter((each) => this.#isConsumed(each.id, DEAD))) {
      // An unconfirmed message can be stored behind later ones.
      const newer = this.messages.filter((each) => each.id > id || (each.id < id && each.outcome !== "confirmed"));
      const isDue =
        overflow === "drop-head" ? newer.length >= limit : overflow === "reject-publish-dlx" && outcome !== "confirmed";
      if (!isDue) yield `${id} was dead-lettered without cause`;
    }
  }

  *#exactCount(): Iterable<string> {
    const { length } = this.#confirmed;
    if (length !== this.limit?.messages) yield `${length} were confirmed under a limit of ${this.limit?.messages}`;
  }

  *#exactOverflow(): Iterable<string> {
    if (this.limit === undefined) return;
    const { messages: limit, overflow } = this.limit;
    for (const { id, queues, outcome } of this.messages) {
      const fits = overflow === "drop-head" ? id >= this.messages.length - limit : id < limit;
      if (outcome !== (fits || overflow === "drop-head" ? "confirmed" : "nacked")) yield `${id} was wrongly ${outcome}`;
      if (fits) continue;
      if (this.#isConsumed(id, MAIN)) yield `${id} was delivered although it was over the limit`;
      const others = [...queues.filter((queue) => queue !== MAIN), ...(overflow === "reject-publish" ? [] : [DEAD])];
      for (const queue of others) if (!this.#isConsumed(id, queue)) yield `${id} overflowed and missed ${queue}`;
    }
  }

  *#order(): Iterable<string> {
    const ids = [...new Set(this.deliveries.filter(({ queue }) => queue === MAIN).map(({ id }) => id))];
    const priorityOf = (id: number): number => this.messages[id]?.priority ?? 0;
    const expected = ids.toSorted((a, b) => priorityOf(b) - priorityOf(a) || a - b);
    const index = ids.findIndex((id, at) => id !== expected[at]);
    if (index >= 0) yield `${ids[index]} overtook ${expected[index]}`;
  }
}
