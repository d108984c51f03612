/**
 * Slows a publisher to the rate at which its queues store the dead letters of overflowing and expired messages.
 * Publishes bypass a queue's owner, so nothing else keeps them from outrunning it.
 *
 * A gateway reports its messages to the owner in rounds, and the owner answers when it has stored enough dead letters
 * (`queue/owner/owed-letters.ts`). Publishers wait only if the next round is full before that answer. Their messages
 * are stored meanwhile, so they take no memory or capacity from other publishers.
 */
import type { Queue } from "@amqp/topology";
import { within } from "@amqp/util";
import { dropHeadLimit } from "../policies/effective.ts";
import type { PublishSink } from "../ports/jetstream.ts";
import { SinkWrapper } from "../ports/publishing/sink-wrapper.ts";
import { isWithin, type Load } from "./admission.ts";
import type { Wait } from "./waiting-publishes.ts";

/** A larger round sends fewer requests, and lets a queue exceed its length limit by more. */
const ROUND: Load = { messages: 1_000, bytes: 8 * 1024 * 1024 };
/** A queue whose owner has failed, or stores no dead letter, still takes one round of messages in this time. */
const ROUND_TIMEOUT_MS = 5_000;

/** The messages that this gateway has routed to one queue, and whose dead letters may be outstanding. */
interface MessageCounts {
  queue: Queue;
  /** The publishes that no round has reported yet. */
  unreported: { messages: number; bytes: number };
  round: Wait | undefined;
  /** The messages that the queue has rejected, and whose dead letters are not stored yet. */
  readonly rejected: { messages: number; bytes: number };
}

export class DeadLetterPace {
  readonly #report: (queue: Queue, messages: number) => Promise<number>;
  /** The queues that have a dead-letter exchange. */
  readonly #deadLettering: Map<string, MessageCounts> = new Map();
  /** Those of them whose messages can expire or overflow, because of a time to live or a `drop-head` limit. */
  readonly #limited: Map<string, MessageCounts> = new Map();

  constructor(report: (queue: Queue, messages: number) => Promise<number>) {
    this.#report = report;
  }

  queueChanged(name: string, queue: Queue | undefined): void {
    const present = this.#deadLettering.get(name);
    this.#deadLettering.delete(name);
    this.#limited.delete(name);
    if (queue?.state !== "ready" || queue.policy?.deadLetter === undefined || queue.level !== undefined) return;
    const counts = present ?? { queue, unreported: noLoad(), round: undefined, rejected: noLoad() };
    counts.queue = queue;
    this.#deadLettering.set(name, counts);
    if ((queue.policy.ttl ?? dropHeadLimit(queue.policy)) !== undefined) this.#limited.set(name, counts);
  }

  /** Whether any queue could turn a message into a dead letter by itself. `expires`: it has its own time to live. */
  concerns({ expires }: { readonly expires: boolean }): boolean {
    return (expires ? this.#deadLettering : this.#limited).size > 0;
  }

  /** Counts a message for its queues. Returns what its publisher has to wait for. */
  published(queues: readonly string[], bytes: number, { expires }: { readonly expires: boolean }): Wait | undefined {
    const paced = expires ? this.#deadLettering : this.#limited;
    let wait: Wait | undefined;
    for (const name of queues) {
      const counts = paced.get(name);
      if (counts === undefined) continue;
      counts.unreported.messages++;
      counts.unreported.bytes += bytes;
      if (isWithin(counts.unreported, ROUND)) continue;
      if (counts.round === undefined) this.#beginRound(counts);
      else wait = counts.round;
    }
    return wait;
  }

  /**
   * Counts a message that `reject-publish-dlx` has rejected, until its dead letter is stored. Only this gateway's
   * memory holds it. Returns whether its publisher has to wait for that dead letter.
   */
  rejected(queue: string, bytes: number, letter: Wait): boolean {
    const { rejected = noLoad() } = this.#deadLettering.get(queue) ?? {};
    const add = (sign: 1 | -1): void => {
      rejected.messages += sign;
      rejected.bytes += sign * bytes;
    };
    add(1);
    void letter.then(() => add(-1));
    return !isWithin(rejected, ROUND);
  }

  #beginRound(counts: MessageCounts): void {
    const { messages } = counts.unreported;
    counts.unreported = noLoad();
    counts.round = this.#awaitRound(counts.queue, messages).then(() => {
      counts.round = undefined;
    });
  }

  /** Each answer is a smaller number, so the wait ends. */
  async #awaitRound(queue: Queue, messages: number): Promise<void> {
    for (let waiting = messages; waiting > 0;)
      waiting = (await within(ROUND_TIMEOUT_MS, this.#report(queue, waiting)).catch(() => 0)) ?? 0;
  }
}

/**
 * Makes a publisher wait, and returns the sink for its message. A publisher that cannot be paused limits its
 * unanswered messages, so its outcome waits instead.
 */
export function slowed(sink: PublishSink, wait: Wait | undefined): PublishSink {
  if (wait === undefined) return sink;
  if (sink.pauseUntil === undefined)
    return new SinkWrapper(
      sink,
      (tag, outcome, subject) => void wait.then(() => sink.published(tag, outcome, subject)),
    );
  sink.pauseUntil(wait);
  return sink;
}

function noLoad(): { messages: number; bytes: number } {
  return { messages: 0, bytes: 0 };
}
