// A model of a pull consumer on a single server, with ack waits, progress and delayed NAKs.
import { type ModelStream, type Published, type Stored, withHeaders } from "./stream.ts";

export interface ConsumerConfig {
  readonly name: string;
  readonly filter_subject: string;
  readonly ack_policy: string;
  readonly ack_wait?: number;
  readonly opt_start_seq?: number;
  readonly headers_only?: boolean;
  readonly mem_storage?: boolean;
  readonly inactive_threshold?: number;
}

export interface Router {
  hasInterest(inbox: string): boolean;
  send(inbox: string, message: Published, reply?: string): void;
  sendStatus(inbox: string, status: string, headers?: Record<string, number>): void;
}

interface PullRequest {
  readonly inbox: string;
  messages: number;
  bytes: number;
}

const NS_PER_MS = 1_000_000;

export class ModelConsumer {
  config: ConsumerConfig;
  readonly #created = new Date(Date.now()).toISOString();
  readonly #stream: ModelStream;
  readonly #router: Router;
  readonly #pending = new Map<number, { attempts: number; timer?: NodeJS.Timeout }>();
  readonly #redeliveries = new Set<number>();
  readonly #requests = new Set<PullRequest>();
  #delivered: number;
  #deliveries = 0;
  #pulledAt = Date.now();

  constructor(stream: ModelStream, router: Router, config: ConsumerConfig) {
    this.#stream = stream;
    this.#router = router;
    this.config = config;
    this.#delivered = (config.opt_start_seq ?? 1) - 1;
  }

  get hasExpired() {
    return (
      this.#requests.size === 0 &&
      Date.now() - this.#pulledAt > (this.config.inactive_threshold ?? Number.POSITIVE_INFINITY) / NS_PER_MS
    );
  }

  get info() {
    const ts = new Date(Date.now()).toISOString();
    return {
      name: this.config.name,
      config: this.config,
      created: this.#created,
      ts,
      delivered: {
        consumer_seq: this.#deliveries,
        stream_seq: this.#delivered,
        ...(this.#deliveries > 0 && { last_active: ts }),
      },
      ack_floor: { stream_seq: Math.min(this.#delivered + 1, ...this.#pending.keys()) - 1 },
      num_ack_pending: this.#pending.size,
      num_pending: this.#undelivered.length,
    };
  }

  pull(inbox: string, { batch, expires, max_bytes }: { batch: number; expires?: number; max_bytes?: number }) {
    const request = { inbox, messages: batch, bytes: max_bytes || Number.POSITIVE_INFINITY };
    this.#pulledAt = Date.now();
    this.#requests.add(request);
    this.serve();
    if (!this.#requests.has(request)) return;
    if (expires !== undefined) setTimeout(() => this.#end(request, "408 Request Timeout"), expires / NS_PER_MS).unref();
    else this.#end(request, request.messages === batch ? "404 No Messages" : "408 Request Timeout");
  }

  /** Applies an acknowledgement to whichever delivery of the message is current. */
  acknowledge(sequence: number, text: string) {
    if (!this.#pending.has(sequence)) return;
    if (text === "+WPI") this.#redeliverAfter(sequence, this.config.ack_wait);
    else if (text === "-NAK") this.#redeliver(sequence);
    else if (text.startsWith("-NAK ")) this.#redeliverAfter(sequence, JSON.parse(text.slice("-NAK ".length)).delay);
    else this.forget(sequence);
  }

  forget(sequence: number) {
    clearTimeout(this.#pending.get(sequence)?.timer);
    this.#pending.delete(sequence);
    this.#redeliveries.delete(sequence);
  }

  /** A purge of the consumer's subjects makes it forget its NAKs until their ack wait ends. */
  forgetRedeliveries() {
    this.#redeliveries.clear();
  }

  /** A restarted server has forgotten the pull requests and the NAKs, but not the ack waits. */
  restarted() {
    this.#requests.clear();
    this.forgetRedeliveries();
  }

  deleted() {
    for (const request of this.#requests) this.#end(request, "409 Consumer Deleted");
    for (const sequence of this.#pending.keys()) this.forget(sequence);
  }

  /** The waiting requests take turns. */
  serve() {
    for (const request of this.#requests) {
      const [again = 0] = this.#redeliveries;
      const message = this.#stream.messages.get(again) ?? this.#undelivered[0];
      if (message === undefined) return;
      if (this.#router.hasInterest(request.inbox)) this.#deliver(request, message);
      else this.#requests.delete(request);
    }
  }

  get #undelivered() {
    return this.#stream.on(this.config.filter_subject, this.#delivered + 1);
  }

  #deliver(request: PullRequest, stored: Stored) {
    const { sequence, subject, time } = stored;
    const pending = this.#pending.get(sequence) ?? { attempts: 0 };
    const left = this.#undelivered.filter((each) => each !== stored).length;
    const reply = `$JS.ACK.${this.#stream.name}.${this.config.name}.${pending.attempts + 1}.${sequence}.${this.#deliveries + 1}.${time}000000.${left}`;
    const message = this.config.headers_only
      ? { subject, head: withHeaders(stored.head, { "Nats-Msg-Size": stored.data.length }), data: Buffer.alloc(0) }
      : stored;
    request.bytes -= subject.length + reply.length + message.head.length + message.data.length;
    if (request.bytes < 0) return this.#end(request, "409 Message Size Exceeds MaxBytes");
    this.#requests.delete(request);
    if (--request.messages > 0 && request.bytes > 0) this.#requests.add(request);
    this.#deliveries++;
    this.#delivered = Math.max(this.#delivered, sequence);
    this.#redeliveries.delete(sequence);
    pending.attempts++;
    if (this.config.ack_policy === "explicit") this.#pending.set(sequence, pending);
    this.#redeliverAfter(sequence, this.config.ack_wait);
    this.#router.send(request.inbox, message, reply);
  }

  /** Restarts the wait, which does not withdraw a redelivery that is already queued. */
  #redeliverAfter(sequence: number, ns = 0) {
    const pending = this.#pending.get(sequence);
    if (pending === undefined) return;
    clearTimeout(pending.timer);
    pending.timer = setTimeout(() => {
      this.#redeliverAfter(sequence, this.config.ack_wait);
      this.#redeliver(sequence);
    }, ns / NS_PER_MS).unref();
  }

  #redeliver(sequence: number) {
    this.#redeliveries.add(sequence);
    this.serve();
  }

  #end(request: PullRequest, status: string) {
    if (this.#requests.delete(request))
      this.#router.sendStatus(request.inbox, status, { "Nats-Pending-Messages": request.messages });
  }
}
