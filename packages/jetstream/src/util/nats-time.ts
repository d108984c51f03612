/**
 * The clocks of the NATS servers, as this process follows them. NATS stamps the messages and releases the delayed ones,
 * so every time that is compared with a timestamp or stored comes from here. Durations use `performance.now()`; only
 * tokens and certificates use the wall clock.
 */

/** The part of an answer about a stream that has the time of the stream's leader. */
export interface Stamped {
  readonly ts?: string;
  readonly cluster?: { readonly name?: string; readonly leader?: string };
}

interface ServerClock {
  /** The server's clock minus the monotonic one. */
  offsetMs: number;
  heardAt: number;
}

/** Stands for a server outside a cluster, whose name changes with each start. */
const SINGLE_SERVER = "";
/** A server that has not answered for so long leads none of the streams in use. */
const FORGET_AFTER_MS = 30_000;
/** A cluster stamps a message when it proposes it, which can be this long before it is stored. */
const MAX_STORE_DELAY_MS = 1_000;
/** A smaller change of an offset may be drift or a better estimate. */
const MIN_STEP_MS = 1_000;

const servers: Map<string, ServerClock> = new Map();
/** Until NATS has answered, its clock is assumed to be this machine's. */
let slowestOffsetMs: number = performance.timeOrigin;

/**
 * Milliseconds since the epoch by the slowest server, so that nothing is due early. A stored message is judged by its
 * {@link StreamClock}.
 */
export function natsNow(): number {
  return toNatsTime(performance.now());
}

/** Converts a time of the monotonic clock. */
export function toNatsTime(monotonicMs: number): number {
  return Math.floor(monotonicMs + slowestOffsetMs);
}

/**
 * Corrects a remembered time if the clock has stepped since. `converted` is the same instant, converted from the
 * monotonic clock just now. That value jitters, so it would change the order of close instants.
 */
export function afterSteps(remembered: number, converted: number): number {
  return Math.abs(converted - remembered) < MIN_STEP_MS ? remembered : converted;
}

/** The present time of each server that has answered recently, by its name. */
export function serverTimes(): ReadonlyMap<string, number> {
  const now = performance.now();
  return new Map([...servers].map(([name, { offsetMs }]) => [name, Math.floor(now + offsetMs)]));
}

/**
 * Takes an answer that has just arrived, to a request that was sent at `sentAt` by the monotonic clock. An offset that
 * contradicts it is replaced by the lowest possible one, so that nothing expires early.
 */
export function heardNatsTime(answer: Stamped, sentAt: number): void {
  const name = serverOf(answer);
  if (name === undefined || answer.ts === undefined) return;
  const [time, now] = [Date.parse(answer.ts), performance.now()];
  const clock = servers.get(name) ?? { offsetMs: slowestOffsetMs, heardAt: now };
  if (clock.offsetMs < time - now || clock.offsetMs > time + 1 - sentAt) clock.offsetMs = time - now;
  clock.heardAt = now;
  servers.delete(SINGLE_SERVER);
  servers.set(name, clock);
  slowestOffsetMs = clock.offsetMs;
  for (const [other, { offsetMs, heardAt }] of servers) {
    if (now - heardAt > FORGET_AFTER_MS) servers.delete(other);
    else slowestOffsetMs = Math.min(slowestOffsetMs, offsetMs);
  }
}

/** Returns the name of the answering server; undefined while the stream has no leader. */
function serverOf({ cluster }: Stamped): string | undefined {
  return cluster?.name === undefined ? SINGLE_SERVER : cluster.leader;
}

/** The clock of one stream's leader, which stamps the stream's messages. */
export class StreamClock {
  #leader: Pick<ServerClock, "offsetMs"> | undefined;
  /** The stream's end at its latest answer, and the time of that answer. */
  #end: { readonly sequence: number; readonly time: number } = { sequence: 0, time: 0 };

  /** Milliseconds since the epoch. */
  now(): number {
    return this.at(performance.now());
  }

  /** Converts a time of the monotonic clock. */
  at(monotonicMs: number): number {
    return Math.floor(monotonicMs + (this.#leader?.offsetMs ?? slowestOffsetMs));
  }

  /** Follows the server that has given this answer about the stream. */
  sawInfo(answer: Stamped, lastSequence: number): void {
    const name = serverOf(answer);
    if (name === undefined || answer.ts === undefined) return;
    this.#leader = servers.get(name);
    this.#end = { sequence: lastSequence, time: Date.parse(answer.ts) };
  }

  /**
   * Goes back to a message's time if the message was stored after the latest answer, but stamped before it. Then the
   * leader's clock was set back, or a slower server leads, and the message would look older than it is.
   */
  sawMessage({ sequence, time }: { readonly sequence: number; readonly time: number }): void {
    if (sequence <= this.#end.sequence || time >= this.#end.time - MAX_STORE_DELAY_MS) return;
    this.#leader = { offsetMs: time - performance.now() };
    this.#end = { sequence, time };
  }
}
