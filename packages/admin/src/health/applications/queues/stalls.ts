/** The rule for consumers that keep messages and make no progress. */
import { describeClients } from "../../clients.ts";
import { toDuration } from "../../troubles.ts";
import { type Periods, plural } from "../finding.ts";
import { Habit } from "./habit.ts";
import { depthOf, type Holder, type Reading, type Symptom } from "./reading.ts";

/** A queue that has settled this many messages, and gains as many during a stall, has no long jobs. */
const BUSY_MESSAGES = 1_000;
/** A working consumer leaks deliveries if those that it has passed over double, and rise by this many. */
const MIN_LEAKED = 10;

interface Followed extends Holder {
  /** The time since which the holder has had work and finished none. */
  readonly silentSince: number;
  /** Since when it has had the same oldest delivery, and how many it had passed over a period later. */
  readonly oldestSince: number;
  readonly passedAtFirst: number;
}

/** The deliveries that the consumer has neither scheduled nor passed over for later ones. */
const workOf = ({ count, passed = 0, scheduled = 0 }: Holder): number => count - Math.max(passed, scheduled);
const passedOf = ({ passed = 0, scheduled = 0 }: Holder): number => passed - scheduled;

export class Stalls {
  readonly #periods: Periods;
  readonly #jobs: Habit;
  /** The latest reading at which the queue was empty, or its messages were being settled. */
  #working: Reading;
  #holders: ReadonlyMap<string, Followed> = new Map();

  constructor(periods: Periods, first: Reading) {
    this.#periods = periods;
    this.#jobs = new Habit(periods);
    this.#working = first;
  }

  restart(now: Reading): void {
    this.#working = now;
    this.#holders = new Map();
  }

  judge(before: Reading, now: Reading): Symptom | undefined {
    this.#follow(before, now);
    const hasSettled = now.settled !== before.settled || now.acknowledged !== before.acknowledged;
    const isIdle = now.ready === 0 && now.holders?.[0] !== undefined && now.holders.every((each) => workOf(each) === 0);
    if (depthOf(now) === 0 || isIdle || hasSettled || now.consumers + now.unacked === 0) this.#working = now;
    const isBusy = Math.min(now.acknowledged, now.ready - this.#working.ready) >= BUSY_MESSAGES;
    const patienceMs = Math.max(isBusy ? this.#periods.periodMs : this.#periods.doubtMs, this.#jobs.usualMs(now.at));
    const [ofHolders, ofQueue] = [this.#ofHolders(now, patienceMs), this.#ofQueue(now, patienceMs)];
    return ofQueue?.isHarm === true && ofHolders?.isHarm !== true ? ofQueue : (ofHolders ?? ofQueue);
  }

  #follow(before: Reading, now: Reading): void {
    const holders = new Map<string, Followed>();
    for (const holder of now.holders ?? []) {
      const last = this.#holders.get(holder.key);
      const known = last?.sequence === holder.sequence ? last : undefined;
      const oldestSince = Math.max(known?.oldestSince ?? before.at, now.at - holder.heldMs);
      const isSilent = known !== undefined && known.finished === holder.finished && workOf(known) > 0;
      const silentSince = Math.max(oldestSince, isSilent ? known.silentSince : before.at);
      const isOld = known !== undefined && now.at - oldestSince > this.#periods.periodMs;
      const passedAtFirst = isOld ? known.passedAtFirst : passedOf(holder);
      holders.set(holder.key, { ...holder, silentSince, oldestSince, passedAtFirst });
    }
    if (now.acknowledged > before.acknowledged && now.redelivered === before.redelivered)
      for (const { key, silentSince, finished } of this.#holders.values())
        if (holders.get(key)?.finished !== finished) this.#jobs.learn(before.at - silentSince, now.at);
    this.#holders = holders;
  }

  #ofHolders(now: Reading, patienceMs: number): Symptom | undefined {
    const old = [...this.#holders.values()]
      .filter((each) => now.at - each.oldestSince >= this.#periods.periodMs && each.count > (each.scheduled ?? 0))
      .sort((one, other) => other.heldMs - one.heldMs);
    const hung = old.filter((each) => this.#isHung(each, now, patienceMs) || this.#leaks(each, now));
    const named = hung.length > 0 ? hung : old;
    if (named[0] === undefined) return undefined;
    const [count, culprits] = [named.reduce((sum, each) => sum + each.count, 0), named.map(({ client }) => client)];
    return {
      kind: "consumers-stuck",
      text: `has ${plural(count, "unacknowledged message")} that ${describeClients(culprits)} received up to ${toDuration(named[0].heldMs)} ago`,
      isHarm: hung.length > 0,
      since: named[0].oldestSince,
      culprits,
    };
  }

  #isHung(holder: Followed, now: Reading, patienceMs: number): boolean {
    // One message in a queue where nothing else happens is more likely a long job.
    const isQuiet = now.ready === 0 && this.#working.at <= holder.silentSince + this.#periods.periodMs / 2;
    return workOf(holder) > (isQuiet ? 1 : 0) && now.at - holder.silentSince >= patienceMs;
  }

  #leaks(holder: Followed, now: Reading): boolean {
    const { oldestSince, passedAtFirst } = holder;
    const hasRisen = passedOf(holder) - passedAtFirst >= Math.max(MIN_LEAKED, passedAtFirst);
    return hasRisen && now.at - oldestSince >= this.#periods.longMs;
  }

  #ofQueue(now: Reading, patienceMs: number): Symptom | undefined {
    const { at, ready, unacked, consumers, holders = [] } = now;
    const since = this.#working.at;
    // Without either sign, a long job or a message that no selector matches is the likelier cause.
    const hasGrown =
      ready > this.#working.ready || (holders.length === 0 && unacked > this.#working.unacked + consumers);
    if (at - since < this.#periods.periodMs || !(hasGrown || (unacked > 0 && ready > 0))) return undefined;
    const culprits = holders.length > 0 ? holders.map(({ client }) => client) : now.clients;
    return {
      kind: "consumers-stuck",
      text: `has ${ready} ready and ${unacked} unacknowledged messages, and ${describeClients(culprits)} acknowledged none for ${toDuration(at - since)}`,
      isHarm: at - since >= patienceMs,
      since,
      culprits,
    };
  }
}
