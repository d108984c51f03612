// What a queue keeps of a message beside its octets, which cannot change in the stream: that it is deferred, that it has gone to
// the dead-letter queue, and which application properties a client has changed. A record is written before the message's
// consumer is told, and deleted after the message: so whatever fails in between, the next delivery finds it.
import { decodeValue, type Entries, encodeValue, typed } from "@amqp/codec10";
import type { NewMessage } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";

export interface MessageRecord {
  /** `moved`: a copy lies elsewhere, and the message is to be deleted. `active`: as without a record. */
  readonly state: "active" | "deferred" | "moved";
  readonly changed: Entries;
  /** How often clients had it and did not process it. */
  readonly deliveries?: number;
  /** Where the record itself lies: it changes with the record. */
  readonly version?: number;
}

const STATES = ["active", "deferred", "moved"] as const;

export class Records {
  readonly #store: Store;
  readonly #subject: string;
  /** Messages that are known to have one: a consumer that was lost hands them out as new. */
  readonly #known: Set<number> = new Set<number>();
  #isOutdated: boolean = false;

  constructor(store: Store, subject: string) {
    this.#store = store;
    this.#subject = subject;
  }

  /** The sequences of all messages that have one. */
  async list(): Promise<ReadonlySet<number>> {
    const subjects = await this.#store.subjects(`${this.#subject}.*`);
    for (const subject of subjects.keys()) this.#known.add(Number(subject.slice(this.#subject.length + 1)));
    return this.#known;
  }

  /** Others may have written some, of messages that come as if for the first time: until all are listed, any may have one. */
  async refresh(): Promise<void> {
    this.#isOutdated = true;
    await this.list();
    this.#isOutdated = false;
  }

  /** Whether a message may have one. */
  has(sequence: number): boolean {
    return this.#isOutdated || this.#known.has(sequence);
  }

  async read(sequence: number): Promise<MessageRecord | undefined> {
    const stored = await this.#store.get({ last_by_subj: `${this.#subject}.${sequence}` });
    if (stored === undefined) {
      this.#known.delete(sequence);
      return undefined;
    }
    this.#known.add(sequence);
    return { ...decode(stored.payload), version: stored.sequence };
  }

  /** The record as a message, to be stored together with others, if nobody has written one since that `before`. */
  toMessage(
    sequence: number,
    { state, changed, deliveries = 0 }: MessageRecord,
    before: MessageRecord | undefined,
  ): NewMessage {
    this.#known.add(sequence);
    const payload = encodeValue([STATES.indexOf(state), typed("map", changed), deliveries]);
    const headers = { "Nats-Expected-Last-Subject-Sequence": String(before?.version ?? 0) };
    return { subject: `${this.#subject}.${sequence}`, headers, payload };
  }

  /** The message is gone. */
  async remove(sequence: number): Promise<void> {
    if (this.#known.has(sequence)) await this.#store.purge(`${this.#subject}.${sequence}`);
    this.#known.delete(sequence);
  }
}

function decode(payload: Uint8Array): MessageRecord {
  const value = decodeValue(payload);
  const [state, changed, deliveries] = Array.isArray(value) ? value : [];
  const isMap = typeof changed === "object" && changed !== null && "type" in changed && changed.type === "map";
  return {
    state: STATES[Number(state)] ?? "active",
    changed: isMap ? (changed.value as Entries) : [],
    deliveries: Number(deliveries ?? 0),
  };
}
