// A model of a pull consumer. `consumer.test.ts` checks its rules against a real nats-server.
import type { ConsumerState, PulledMessage, PullSink, WholeMessage } from "../../../../core/src/ports/jetstream.ts";

const PULL_EXPIRY_MS = 2_500;

interface Request {
  left: number;
  send(message: PulledMessage): void;
  ended: PullSink["ended"];
}

/** What a kill of the server can undo. */
interface Position {
  delivered: number;
  deliveredSequence: number;
  /** Sequence → deliveries. */
  pending: Map<number, number>;
}

/** What a consumer needs of its stream. */
interface Source {
  readonly time: { readonly now: number; after(ms: number, run: () => void): unknown };
  at(sequence: number): WholeMessage | undefined;
  above(subject: string, sequence: number): readonly WholeMessage[];
}

export class ModelConsumer {
  position: Position = { delivered: 0, deliveredSequence: 0, pending: new Map() };
  flushed: Position = structuredClone(this.position);
  redeliveries: number[] = [];
  requests: Request[] = [];
  readonly name: string;
  readonly subject: string;
  readonly #stream: Source;
  readonly #created: string;

  constructor(stream: Source, name: string, subject: string) {
    this.#created = `${stream.time.now}`;
    this.#stream = stream;
    this.name = name;
    this.subject = subject;
  }

  get state(): ConsumerState {
    const { delivered, deliveredSequence, pending } = this.position;
    return {
      queue: this.name,
      filters: [this.subject],
      revision: 1,
      created: this.#created,
      queueId: 1,
      pending: this.#stream.above(this.subject, delivered).length,
      ackPending: pending.size,
      ackFloor: Math.min(delivered + 1, ...pending.keys()) - 1,
      delivered,
      deliveredSequence,
    };
  }

  /** Returns the function that withdraws the request. */
  request(request: Request, wait: boolean): () => void {
    const withdraw = (why?: "empty" | "expired") => {
      if (!this.requests.includes(request)) return;
      this.requests = this.requests.filter((each) => each !== request);
      if (why !== undefined) request.ended(request.left, why);
    };
    this.requests.push(request);
    this.serve();
    if (!wait) withdraw("empty");
    else if (request.left > 0) this.#stream.time.after(PULL_EXPIRY_MS, () => withdraw("expired"));
    return withdraw;
  }

  /** Settlements of messages that are not pending are ignored. */
  settle(sequence: number, how: string): void {
    if (!this.position.pending.has(sequence) || how === "progress") return;
    if (how !== "nak") this.position.pending.delete(sequence);
    this.redeliveries = this.redeliveries.filter((each) => each !== sequence);
    if (how === "nak") this.redeliveries.push(sequence);
    this.serve();
  }

  /** The ack wait has passed for every pending message. */
  expire(): void {
    const due = [...this.position.pending.keys()].filter((sequence) => !this.redeliveries.includes(sequence));
    this.redeliveries.push(...due.sort((a, b) => a - b));
    this.serve();
  }

  /** Requeued messages come first, and the requests take turns. */
  serve(): void {
    const { position } = this;
    for (let request = this.requests[0]; request !== undefined; request = this.requests[0]) {
      const sequence = this.redeliveries.shift() ?? this.#stream.above(this.subject, position.delivered)[0]?.sequence;
      if (sequence === undefined) return;
      const message = this.#stream.at(sequence);
      // A lagging server has delivered it, and has applied its deletion since. NATS skips such a redelivery.
      if (message === undefined) {
        position.pending.delete(sequence);
        continue;
      }
      const attempts = (position.pending.get(sequence) ?? 0) + 1;
      position.pending.set(sequence, attempts);
      position.delivered = Math.max(position.delivered, sequence);
      const pending = this.#stream.above(this.subject, position.delivered).length;
      const known = { attempts, pending, deliverySequence: ++position.deliveredSequence };
      request.send({ ...message, ...known, ackSubject: `${this.name} ${sequence}` });
      this.requests.shift();
      if (--request.left > 0) this.requests.push(request);
    }
  }
}
