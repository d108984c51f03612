/**
 * Measures the time in which this process was in touch with the bucket, by the monotonic clock. The time stops by
 * itself unless it is confirmed again and again, so an outage, an election or a pause of the process does not count
 * even if nothing reports it.
 */
import { CONFIRMED_FOR_MS } from "../util/lease-times.ts";

const MAX_SPANS = 64;

interface Span {
  readonly from: number;
  until: number;
}

export class ServingTime {
  /** The spans of serving time, oldest first. */
  readonly #spans: Span[] = [];

  /** Lets the time run, because this process has just seen the bucket's present state. */
  confirm(): void {
    const now = performance.now();
    const latest = this.#spans.at(-1);
    if (latest !== undefined && latest.until >= now) latest.until = now + CONFIRMED_FOR_MS;
    else this.#spans.push({ from: now, until: now + CONFIRMED_FOR_MS });
    if (this.#spans.length > MAX_SPANS) this.#joinOldest();
  }

  /** Stops the time until the next confirmation. */
  pause(): void {
    const latest = this.#spans.at(-1);
    if (latest !== undefined) latest.until = Math.min(latest.until, performance.now());
  }

  /** The milliseconds that have counted since a time of `performance.now()`. */
  since(start: number): number {
    const now = performance.now();
    let totalMs = 0;
    for (const { from, until } of this.#spans) totalMs += Math.max(0, Math.min(until, now) - Math.max(from, start));
    return totalMs;
  }

  /** How long the serving time has run without a break; 0 while it is stopped. */
  get unbrokenMs(): number {
    const now = performance.now();
    const latest = this.#spans.at(-1);
    return latest === undefined || latest.until < now ? 0 : now - latest.from;
  }

  /** Appends the second span to the first. Its time moves into the past, so no result of {@link since} grows. */
  #joinOldest(): void {
    const [first, second] = this.#spans;
    if (first === undefined || second === undefined) return;
    first.until += second.until - second.from;
    this.#spans.splice(1, 1);
  }
}
