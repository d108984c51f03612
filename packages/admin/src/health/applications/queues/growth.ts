/** The rule for a backlog that outgrows its consumers. */
import { toDuration } from "../../troubles.ts";
import { type Periods, toRate } from "../finding.ts";
import { depthOf, type Reading, type Symptom } from "./reading.ts";

/**
 * A growing backlog gains at least this many messages, and this part of those that are settled, in each half of the
 * time.
 */
const MIN_GAIN = 5;
const MIN_GAIN_RATIO = 0.1;
const SAMPLES_PER_PERIOD = 6;

type Sample = Pick<Reading, "at" | "settled" | "consumers"> & { readonly depth: number };

export class Growth {
  /** The messages that the backlog gains each second, while it has the symptom. */
  perSecond: number = 0;
  readonly #periods: Periods;
  /** The samples since the queue was last empty, oldest first. */
  #samples: Sample[] = [];
  #since: number | undefined;

  constructor(periods: Periods) {
    this.#periods = periods;
  }

  restart(): void {
    this.#samples = [];
  }

  judge(reading: Reading): Symptom | undefined {
    const { periodMs, doubtMs } = this.#periods;
    const { at, settled, consumers } = reading;
    const now = { at, settled, consumers, depth: depthOf(reading) };
    if (now.depth === 0) this.restart();
    if (at - (this.#samples.at(-1)?.at ?? Number.NEGATIVE_INFINITY) >= periodMs / SAMPLES_PER_PERIOD)
      this.#samples.push(now);
    while (at - (this.#samples[1]?.at ?? at) >= 2 * doubtMs) this.#samples.shift();
    const lasting = this.#over(doubtMs, now);
    const found = lasting ?? this.#over(periodMs, now);
    this.#since = found && Math.min(this.#since ?? at, found.start.at);
    if (found === undefined || this.#since === undefined) return undefined;
    const seconds = (at - found.middle.at) / 1000;
    const settledPerSecond = Math.max(0, settled - found.middle.settled) / seconds;
    // A backlog that its consumers can clear within the period is a burst.
    if (1000 * now.depth <= settledPerSecond * periodMs) return undefined;
    this.perSecond = (now.depth - found.middle.depth) / seconds;
    return {
      kind: "backlog-growing",
      text: `has ${now.depth} messages, and has grown for ${toDuration(at - this.#since)}, now by ${toRate(this.perSecond)}; its consumers settle ${toRate(settledPerSecond)}`,
      // More consumers are no remedy while none settles anything.
      isHarm: lasting !== undefined && settledPerSecond > 0,
      since: this.#since,
      culprits: [],
    };
  }

  /** Finds the start and the middle of that time, if the backlog has grown in both halves and still does. */
  #over(spanMs: number, now: Sample): { readonly start: Sample; readonly middle: Sample } | undefined {
    const before = (time: number): Sample | undefined => this.#samples.findLast(({ at }) => at <= time);
    const middle = before(now.at - spanMs / 2);
    const start = middle && before(Math.min(middle.at - 1, now.at - spanMs));
    if (middle === undefined || start === undefined || !grows(start, middle) || !grows(middle, now)) return undefined;
    // A backlog that comes in waves grows only if it no longer falls back.
    const lowest = (from: Sample, to: Sample): Sample => {
      const depths = this.#samples.flatMap(({ at, depth }) => (at > from.at && at <= to.at ? depth : []));
      return { ...to, depth: Math.min(to.depth, ...depths) };
    };
    const fellBack = !grows(lowest(start, middle), lowest(middle, now));
    return fellBack || now.depth < (before(now.at - spanMs / 4)?.depth ?? 0) ? undefined : { start, middle };
  }
}

function grows(from: Sample, to: Sample): boolean {
  const settled = Math.max(0, to.settled - from.settled);
  return to.consumers + settled > 0 && to.depth - from.depth >= Math.max(MIN_GAIN, MIN_GAIN_RATIO * settled);
}
