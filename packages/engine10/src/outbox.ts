// An engine's ordered queues: frames for the peer, and events for the host. Sessions defer frames that can cover many
// deliveries (credit, settlements) until the host takes the turn's output.
import { encodeFrame, FrameWriter, type Input, type PerformativeInput } from "@amqp/codec10";
import type { Event } from "./events.ts";
import type { ErrorInput, StateInput } from "./inputs.ts";

/** Has something to write when the host takes the output. */
export interface Deferred {
  writeDeferred(): void;
}

/** A detach, end or close that waits for transfers. */
interface Postponed {
  readonly isReady: () => boolean;
  readonly action: () => void;
}

export class Outbox {
  /**
   * The peer's frame size limit in octets. It is unlimited until the peer announces one, since tokens often exceed 512.
   */
  frameSize: number = Number.POSITIVE_INFINITY;
  readonly #writer: FrameWriter;
  readonly #padded: boolean;
  readonly #wake: () => void;
  #awake = false;
  #over = false;
  #deferred: Deferred[] = [];
  #events: Event[] = [];
  #taken = 0;
  readonly #postponed: Set<Postponed> = new Set<Postponed>();

  constructor(padded: boolean, wake: () => void) {
    this.#writer = new FrameWriter({ padded });
    this.#padded = padded;
    this.#wake = wake;
  }

  /**
   * The writer for transfers, flows, dispositions and raw octets. Reading this property wakes the host, so the caller
   * must write.
   */
  get writer(): FrameWriter {
    this.#wakeHost();
    return this.#writer;
  }

  /** Writes any other frame; false where the peer takes no frame as large, and then nothing is written. */
  frame(channel: number, performative: PerformativeInput): boolean {
    if (this.#over) return false;
    const octets = encodeFrame(channel, performative, undefined, { padded: this.#padded });
    if (octets.length > this.frameSize) return false;
    this.writer.raw(octets);
    return true;
  }

  /** Writes a detach, end or close. Where the peer takes no frame as large, the error is its condition alone. */
  farewell(channel: number, last: Input<"detach"> | Input<"end"> | Input<"close">): void {
    if (this.frame(channel, last)) return;
    this.frame(channel, { ...last, error: bare(last.error) });
  }

  /** A disposition. Where the peer takes no frame as large, a rejection's error is its condition alone. */
  disposition(
    channel: number,
    role: boolean,
    first: number,
    last: number | undefined,
    settled: boolean,
    state: StateInput | undefined,
  ): void {
    if (state?.type !== "rejected") {
      this.writer.disposition(channel, role, first, last, settled, state);
      return;
    }
    const fields = { type: "disposition", role, first, last, settled } as const;
    if (this.frame(channel, { ...fields, state })) return;
    this.frame(channel, { ...fields, state: { type: "rejected", error: bare(state.error) } });
  }

  /** Has `writeDeferred` called before the output is taken. The caller asks once until then. */
  defer(deferred: Deferred): void {
    this.#deferred.push(deferred);
    this.#wakeHost();
  }

  /** Has the host take an event. After `close` there is none, and no frame either. */
  emit(event: Event): void {
    if (this.#over) return;
    this.#over = event.type === "close";
    this.#events.push(event);
    this.#wakeHost();
  }

  /** Runs `action` now if it is ready, otherwise between two events as soon as it is. */
  when(isReady: () => boolean, action: () => void): void {
    if (isReady()) action();
    else this.#postponed.add({ isReady, action });
  }

  /** Wakes the host if a postponed action may have become ready. */
  recheck(): void {
    if (this.#postponed.size > 0) this.#wakeHost();
  }

  nextEvent(): Event | undefined {
    if (this.#postponed.size > 0 && this.#events.length === 0) this.#runPostponed();
    const event = this.#events[this.#taken];
    if (event === undefined) return undefined;
    if (++this.#taken === this.#events.length) {
      this.#events = [];
      this.#taken = 0;
    }
    return event;
  }

  get bytesPending(): number {
    return this.#writer.bytesPending;
  }

  /** All output, in order. */
  take(): readonly Uint8Array[] {
    this.flushDeferred();
    this.#awake = false;
    return this.#writer.take();
  }

  /** Writes the deferred frames. */
  flushDeferred(): void {
    const deferred = this.#deferred;
    if (deferred.length === 0) return;
    this.#deferred = [];
    for (const one of deferred) one.writeDeferred();
  }

  #runPostponed(): void {
    for (const postponed of this.#postponed) {
      if (!postponed.isReady()) continue;
      this.#postponed.delete(postponed);
      postponed.action();
    }
  }

  #wakeHost(): void {
    if (this.#awake) return;
    this.#awake = true;
    this.#wake();
  }
}

function bare(error: ErrorInput | undefined): ErrorInput | undefined {
  return error && { condition: error.condition };
}
