// A model of a single nats-server with one stream: routes messages between clients, and answers the part of JetStream's
// API that Service Bus uses. An unknown request throws. It uses the global timers, so it runs on real and on virtual
// time.
import { type ConsumerConfig, ModelConsumer, type Router } from "./consumer.ts";
import { ModelStream, matches, type Published, refusal, withHeaders } from "./stream.ts";

export interface Subscriber {
  isConnected(): boolean;
  receive(message: Published, reply: string): void;
}

/** The fields of all API requests. */
interface ApiRequest {
  readonly seq: number;
  readonly batch: number;
  readonly max_bytes: number;
  readonly filter: string;
  readonly subjects: readonly string[];
  readonly config: ConsumerConfig;
  readonly next_by_subj?: string;
  readonly last_by_subj?: string;
  readonly subjects_filter?: string;
}

interface DelayedAnswer {
  readonly ms: number;
  isFor(request: Published): boolean;
  onServed(): void;
}

const API = /^\$JS\.API\.(INFO|\w+\.(?:MSG\.)?\w+)(?:\.[^.]+\.?(.*))?$/;
const EMPTY = Buffer.alloc(0);
const iso = (time = 0) => new Date(time).toISOString();

export class ModelServer implements Router {
  readonly stream: ModelStream;
  /** The stream's largest size so far. */
  peakBytes = 0;
  /** Changes with each restart. */
  id = "model";
  /** The publishes that never arrive. */
  loses: (message: Published) => boolean = () => false;
  #delayed: DelayedAnswer | undefined;
  #config: Pick<ApiRequest, "subjects"> | undefined;
  readonly #consumers = new Map<string, ModelConsumer>();
  /** By subject. Only a wildcard in the last token matches. */
  readonly #subscribers = new Map<string, Set<Subscriber>>();

  constructor(streamName: string) {
    this.stream = new ModelStream(streamName);
    this.stream.onStored = () => {
      this.peakBytes = Math.max(this.peakBytes, this.stream.bytes);
      for (const consumer of this.#consumers.values()) consumer.serve();
    };
    this.stream.onRemoved = (sequence) => {
      for (const consumer of this.#consumers.values()) consumer.forget(sequence);
    };
  }

  /** The clients have to be disconnected meanwhile. */
  restart() {
    this.id += "+";
    this.stream.restarted();
    for (const [name, consumer] of this.#consumers) {
      consumer.restarted();
      if (consumer.config.mem_storage) this.#consumers.delete(name);
    }
  }

  /**
   * Delays JetStream's answer to the next matching request, so that later messages overtake it. Resolves when that
   * request has taken effect.
   */
  delayAnswer(isFor: DelayedAnswer["isFor"], ms: number): Promise<void> {
    return new Promise((onServed) => {
      this.#delayed = { ms, isFor, onServed };
    });
  }

  deliveriesOf(consumer: string): number {
    return this.#consumers.get(consumer)?.info.delivered.consumer_seq ?? 0;
  }

  subscribersOf(subject: string): Set<Subscriber> {
    const subscribers = this.#subscribers.get(subject) ?? new Set();
    this.#subscribers.set(subject, subscribers);
    return subscribers;
  }

  hasInterest(inbox: string) {
    return this.#interested(inbox).length > 0;
  }

  send(inbox: string, message: Published, reply = "") {
    for (const subscriber of this.#interested(inbox)) subscriber.receive(message, reply);
  }

  sendStatus(inbox: string, status: string, headers = {}) {
    this.send(inbox, { subject: inbox, head: withHeaders(`NATS/1.0 ${status}\r\n\r\n`, headers), data: EMPTY });
  }

  publish(message: Published, reply: string) {
    if (this.loses(message)) return;
    const { subject, data } = message;
    const [, verb, consumer = ""] = API.exec(subject) ?? [];
    let answer: object | undefined;
    if (verb !== undefined) answer = this.#answer(verb, consumer, JSON.parse(data.toString() || "{}"), reply);
    else if (subject.startsWith("$JS.ACK.")) this.#acknowledge(message, reply);
    else if (this.#config?.subjects.some((filter) => matches(filter, subject))) answer = this.stream.publish(message);
    else this.send(subject, message, reply);
    if (answer !== undefined) this.#reply(message, reply, answer);
  }

  #reply(request: Published, inbox: string, answer: object) {
    const data = Buffer.from(JSON.stringify(answer));
    const send = () => this.send(inbox, { subject: inbox, head: "", data });
    const delayed = this.#delayed;
    if (delayed?.isFor(request) !== true) return send();
    this.#delayed = undefined;
    setTimeout(send, delayed.ms);
    delayed.onServed();
  }

  #interested(subject: string): Subscriber[] {
    const all =
      this.#subscribers.get(subject) ?? this.#subscribers.get(`${subject.slice(0, subject.lastIndexOf("."))}.*`);
    return [...(all ?? [])].filter((subscriber) => subscriber.isConnected());
  }

  #acknowledge({ subject, data }: Published, reply: string) {
    const [, , , name = "", , sequence] = subject.split(".");
    const consumer = this.#consumers.get(name);
    if (consumer === undefined) return this.sendStatus(reply, "503");
    consumer.acknowledge(Number(sequence), data.toString());
    this.send(reply, { subject: reply, head: "", data: EMPTY });
  }

  #answer(verb: string, consumer: string, request: ApiRequest, reply: string): object | undefined {
    switch (verb) {
      case "INFO":
        return { storage: this.stream.bytes, limits: { max_storage: -1, max_consumers: -1, max_streams: -1 } };
      case "STREAM.CREATE":
      case "STREAM.UPDATE":
        this.#config = request;
        return this.#info();
      case "STREAM.INFO":
        return this.#config === undefined ? refusal(10059, "stream not found") : this.#info(request.subjects_filter);
      case "STREAM.MSG.GET":
        return this.#get(request);
      case "STREAM.MSG.DELETE":
        return this.stream.remove(request.seq) ? { success: true } : refusal(10057, "no message found");
      case "STREAM.PURGE":
        for (const each of this.#consumers.values())
          if (matches(request.filter, each.config.filter_subject)) each.forgetRedeliveries();
        return { success: true, purged: this.stream.purge(request.filter, request.seq) };
      case "DIRECT.GET":
        return void this.#sendBatch(request, reply);
      default:
        return this.#answerForConsumer(verb, consumer, request, reply);
    }
  }

  #answerForConsumer(verb: string, name: string, request: ApiRequest, reply: string): object | undefined {
    const all = this.#consumers;
    if (all.get(name)?.hasExpired) all.delete(name);
    const consumer = all.get(name);
    switch (verb) {
      case "CONSUMER.CREATE":
        if (consumer === undefined) all.set(name, new ModelConsumer(this.stream, this, request.config));
        else consumer.config = request.config;
        return all.get(name)?.info;
      case "CONSUMER.MSG.NEXT":
        return void (consumer === undefined ? this.sendStatus(reply, "503") : consumer.pull(reply, request));
      case "CONSUMER.INFO":
        return consumer?.info ?? refusal(10014, "consumer not found");
      case "CONSUMER.DELETE":
        consumer?.deleted();
        return all.delete(name) ? { success: true } : refusal(10014, "consumer not found");
      case "CONSUMER.NAMES":
        return { total: all.size, consumers: [...all.keys()] };
      case "CONSUMER.LIST":
        return { total: all.size, consumers: [...all.values()].map(({ info }) => info) };
      default:
        throw new Error(`the model of NATS lacks ${verb}`);
    }
  }

  #info(filter?: string) {
    const { messages, bytes, last, created } = this.stream;
    const [first] = messages.keys();
    const subjects: Record<string, number> = {};
    for (const { subject } of filter === undefined ? [] : this.stream.on(filter))
      subjects[subject] = (subjects[subject] ?? 0) + 1;
    const state = {
      messages: messages.size,
      bytes,
      first_seq: first ?? (last && last + 1),
      last_seq: last,
      consumer_count: this.#consumers.size,
      subjects,
    };
    return { created, ts: iso(Date.now()), config: this.#config, state, total: Object.keys(subjects).length };
  }

  #get({ seq, next_by_subj: next, last_by_subj: last }: ApiRequest) {
    const filter = last ?? next;
    const found = filter === undefined ? this.stream.messages.get(seq) : this.stream.on(filter, seq).at(last ? -1 : 0);
    if (found === undefined) return refusal(10037, "no message found");
    const { subject, sequence, time, head, data } = found;
    return { message: { subject, seq: sequence, time: iso(time), hdrs: btoa(head), data: data.toString("base64") } };
  }

  #sendBatch({ seq, next_by_subj: filter = ">", batch, max_bytes: maxBytes }: ApiRequest, inbox: string) {
    const found = this.stream.on(filter, seq);
    if (found.length === 0) return this.sendStatus(inbox, "404 Message Not Found");
    const position = { "Nats-Num-Pending": found.length, "Nats-Last-Sequence": 0 };
    let bytes = 0;
    for (const { subject, sequence, time, head, data } of found.slice(0, batch)) {
      position["Nats-Num-Pending"]--;
      const origin = {
        "Nats-Stream": this.stream.name,
        "Nats-Subject": subject,
        "Nats-Sequence": sequence,
        "Nats-Time-Stamp": iso(time),
      };
      this.send(inbox, { subject: inbox, head: withHeaders(head, { ...origin, ...position }), data });
      position["Nats-Last-Sequence"] = sequence;
      bytes += data.length;
      if (bytes >= maxBytes) break;
    }
    this.sendStatus(inbox, "204 EOB", position);
  }
}
