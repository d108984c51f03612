/** One cursor without a filter, and the feeds that share it. It reads while any of them wants more, so the slow ones delay nobody. */
import type { Log } from "../../logger.ts";
import { type JetStream, type PulledMessage, Reader } from "../ports/jetstream.ts";
import { isCheckpointSubject } from "../storage/checkpoints.ts";
import { RecentMessages, toPulled } from "./recent.ts";

const WINDOW_BYTES: number = 4 * 1024 * 1024;
/** Reading so many bytes costs as much as one more message. */
const BYTES_PER_MESSAGE = 4_096;
const RECENT_TICKS = 5;

/** The cost of reading, in small messages. */
export function workOf(messages: number, bytes: number): number {
  return messages + bytes / BYTES_PER_MESSAGE;
}

export class Lane<Member> {
  readonly feeds: Set<Member> = new Set();
  readonly wanting: Set<Member> = new Set();
  readonly recent: RecentMessages;
  readonly reader: Reader<PulledMessage>;
  /** Its feeds have been offered every message up to this sequence. */
  position: number;
  /** The cost of its reads since its feeds last looked for a shortcut, in small messages, and its position at that time. */
  work: number = 0;
  reviewedAt: number;
  /** The ticks since a feed last wanted more. */
  idleTicks: number = 0;
  #latest: PulledMessage | undefined;
  /** Its positions at the latest ticks. */
  readonly #marks: number[] = [];

  constructor(jetstream: JetStream, above: number, sort: (message: PulledMessage) => void, log: Log) {
    this.position = above;
    this.reviewedAt = above;
    this.recent = new RecentMessages(above);
    this.reader = new Reader<PulledMessage>(
      {
        openCursor: (position) => jetstream.openCursor([">"], position, true),
        nextAbove: (position) => jetstream.nextAbove(">", position),
        read: (sequence) => jetstream.readMessage(sequence).then((message) => message && toPulled(message)),
      },
      above,
      {
        room: () => (this.wanting.size > 0 ? WINDOW_BYTES : 0),
        message: (message) => {
          // A feed that has missed only checkpoints can join at once, as thousands do after a gateway's crash.
          if (!isCheckpointSubject(message.subject)) this.recent.add(message);
          this.work += workOf(1, message.body.length);
          this.#latest = message;
          sort(message);
          this.position = message.sequence;
        },
      },
      log,
    );
  }

  /** How many messages followed the latest one when it was sent. */
  get lag(): number | undefined {
    return this.#latest?.pending;
  }

  /** Once a second. */
  tick(): void {
    this.idleTicks = this.wanting.size > 0 ? 0 : this.idleTicks + 1;
    if (this.position === this.#marks.at(-1)) this.reader.check();
    if (this.#marks.push(this.position) > RECENT_TICKS) this.recent.dropUpTo(this.#marks.shift() as number);
  }

  close(): void {
    this.reader.close();
    this.recent.dropUpTo(this.position);
  }
}
