/** The side streams that routing stores into, and the window of the messages that they have not answered yet. */

import type { Queue, Topology } from "@amqp/topology";
import { implicitFilter, toName } from "@amqp/translator";
import { Count } from "@amqp/util";
import type { LoginJetStream, PublishSink, QueueStream } from "../ports/jetstream.ts";
import { DeadLetterShare } from "../ports/publishing/dead-letter-share.ts";
import { SinkWrapper } from "../ports/publishing/sink-wrapper.ts";

const WINDOW_BYTES: number = 8 * 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 1_024;
/** There is capacity again below this part of the window. */
const RESUME_RATIO = 0.75;

export interface StreamTarget {
  readonly queue: string;
  /** The subject of a message that is sent to this queue through the default exchange. */
  readonly directSubject: string;
  readonly stream: QueueStream;
}

export class SideTargets {
  readonly byQueue: Map<string, StreamTarget> = new Map();
  readonly directSubjects: Set<string> = new Set();
  readonly deadLetters: DeadLetterShare = new DeadLetterShare((_, bytes, part) => bytes >= WINDOW_BYTES * part);
  hasCapacity: boolean = true;
  readonly #topology: Topology;
  readonly #jetstream: LoginJetStream;
  readonly #writable: () => void;
  readonly #pendingBytes: Count = new Count("side stream window bytes");

  constructor(topology: Topology, jetstream: LoginJetStream, writable: () => void) {
    this.#topology = topology;
    this.#jetstream = jetstream;
    this.#writable = writable;
  }

  queueChanged(name: string, queue: Queue | undefined): void {
    const before = this.byQueue.get(name);
    if (before !== undefined && this.byQueue.delete(name)) this.directSubjects.delete(before.directSubject);
    if (queue?.type !== "stream" || queue.state !== "ready") return;
    const { root } = this.#topology;
    const directSubject = implicitFilter(toName(name), root);
    this.byQueue.set(name, { queue: name, directSubject, stream: this.#jetstream.sideStreams.ofQueue(root, queue) });
    this.directSubjects.add(directSubject);
  }

  /** Returns the sink for one copy of a message of that size. */
  inWindow(own: PublishSink, messageBytes: number, { isDeadLetter }: { readonly isDeadLetter: boolean }): PublishSink {
    const bytes = messageBytes + MESSAGE_OVERHEAD_BYTES;
    const sink = isDeadLetter ? this.deadLetters.add(own, bytes) : own;
    this.#pendingBytes.add(bytes);
    if (this.#pendingBytes.value >= WINDOW_BYTES) this.hasCapacity = false;
    return new SinkWrapper(sink, (tag, outcome, subject) => {
      this.#pendingBytes.add(-bytes);
      sink.published(tag, outcome, subject);
      if (this.hasCapacity || this.#pendingBytes.value > WINDOW_BYTES * RESUME_RATIO) return;
      this.hasCapacity = true;
      this.#writable();
    });
  }
}
