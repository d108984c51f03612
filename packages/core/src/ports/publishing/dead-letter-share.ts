/**
 * The part of a window of publishes that dead letters may take. Clients pause when a window is full, and dead letters
 * have no socket that could pause. Without this limit they would keep the window full, and every client would wait
 * behind all of them.
 */
import type { PublishSink } from "../jetstream.ts";
import { SinkWrapper } from "./sink-wrapper.ts";

/** It must be below the part at which clients resume. */
const WINDOW_RATIO = 0.5;
/** There is room again below this part of the share. */
const RESUME_RATIO = 0.75;

/** Whether so many messages and bytes would fill that part of the window. */
export type FillsWindow = (messages: number, bytes: number, part: number) => boolean;

export class DeadLetterShare {
  readonly #fills: FillsWindow;
  #messages = 0;
  #bytes = 0;
  #room: PromiseWithResolvers<void> | undefined;

  constructor(fills: FillsWindow) {
    this.#fills = fills;
  }

  /** Set while further dead letters must wait. It resolves at the latest when those in the window are answered. */
  get room(): Promise<void> | undefined {
    return this.#room?.promise;
  }

  /** Counts a dead letter until its outcome, which the returned sink passes on. */
  add(sink: PublishSink, bytes: number): PublishSink {
    this.#messages++;
    this.#bytes += bytes;
    if (this.#fills(this.#messages, this.#bytes, WINDOW_RATIO)) this.#room ??= Promise.withResolvers();
    return new SinkWrapper(sink, (tag, outcome, subject) => {
      this.#remove(bytes);
      sink.published(tag, outcome, subject);
    });
  }

  #remove(bytes: number): void {
    this.#messages--;
    this.#bytes -= bytes;
    if (this.#room === undefined || this.#fills(this.#messages, this.#bytes, WINDOW_RATIO * RESUME_RATIO)) return;
    this.#room.resolve();
    this.#room = undefined;
  }
}
