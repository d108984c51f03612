// The law of conservation: every confirmed copy of a message is acknowledged, dead-lettered, or discarded for a reason
// that this model expects. The test empties a surviving queue first, so a copy that was still queued counts as
// acknowledged. The simulation and the torture test both check it, on the record that queue-life.ts writes.
import type { Fault } from "./history.ts";

/** The gateway only estimates NATS's clock, and a client learns of its connection's end a moment late. */
export const TOLERANCE_MS = 250;

/** A message in one queue. */
export interface Copy {
  readonly id: string;
  /** Absent if the publisher got a nack or no answer. */
  readonly confirmedAt: number | undefined;
  readonly lifetimeMs: number | undefined;
  readonly deliveries: { outcome: "ack" | "discard" | "requeue" | "held"; at: number }[];
  /** The reason of each dead letter that has arrived. */
  readonly deadLetters: string[];
}

/** The simulation also steps clocks, and has `other` faults, such as lost frames. */
export type Disturbance = Omit<Fault, "kind"> & { readonly kind: Fault["kind"] | "clock-step" | "other" };

export interface QueueLife {
  readonly name: string;
  /** The gateway of the queue's client. */
  readonly gateway: number;
  readonly isExclusive: boolean;
  readonly isExpiring: boolean;
  readonly hasDeadLetterExchange: boolean;
  /** A policy may lower it just before the end. */
  maxLength: number | undefined;
  readonly deliveryLimit: number | undefined;
  /** In the order of their publishes. */
  readonly copies: Copy[];
  readonly from: number;
  until: number;
  /** The earliest time at which the queue may have been purged or deleted. */
  endingAt: number;
  /** The client has lost its connection, and perhaps its last settlements. */
  wasDisconnected: boolean;
  /** A gateway has warned that the queue has lost dead letters. */
  hasWarned: boolean;
}

const DEPARTURES: readonly Disturbance["kind"][] = ["gateway-kill", "gateway-stop", "gateway-restart", "lease-lapsed"];
/** A lease is noticed as lapsed up to this long after its gateway's absence began. A crash is noticed as late. */
const DETECTION_MS = 15_000;

/** Returns the violations. `removed` has the ids that another NATS user has deleted. */
export function checkConservation(
  life: QueueLife,
  allFaults: readonly Disturbance[],
  removed: ReadonlySet<string> = new Set(),
): string[] {
  const faults = allFaults.filter(({ from, until }) => from <= life.until && until + DETECTION_MS >= life.from);
  const model = new Model(life, faults, removed);
  return life.copies.flatMap((copy, index) => {
    const violation = model.judge(copy, index);
    return violation === undefined ? [] : `conservation: ${copy.id} in ${life.name} ${violation}`;
  });
}

const countOf = ({ deliveries }: Copy, outcome: string, before = Number.POSITIVE_INFINITY): number =>
  deliveries.filter((each) => each.outcome === outcome && each.at <= before).length;

class Model {
  readonly #life: QueueLife;
  readonly #faults: readonly Disturbance[];
  readonly #removed: ReadonlySet<string>;
  /** The client or its gateway was absent at some time. */
  readonly #wasAbsent: boolean;
  readonly #wasDisturbed: boolean;
  readonly #unconfirmed: number;
  /** The index of the first copy that may have been alive at the end. Expired copies wait behind it. */
  readonly #head: number;
  /** The length limit has certainly displaced the undelivered copies below this index. */
  readonly #firstKept: number;

  constructor(life: QueueLife, faults: readonly Disturbance[], removed: ReadonlySet<string>) {
    const { copies, endingAt, maxLength = Number.POSITIVE_INFINITY } = life;
    this.#life = life;
    this.#faults = faults;
    this.#removed = removed;
    this.#wasAbsent =
      life.wasDisconnected || faults.some(({ kind, target }) => target === life.gateway && DEPARTURES.includes(kind));
    this.#wasDisturbed = life.wasDisconnected || faults.length > 0;
    this.#unconfirmed = copies.filter(({ confirmedAt }) => confirmedAt === undefined).length;
    const head = copies.findIndex(
      ({ confirmedAt = endingAt, lifetimeMs = Number.POSITIVE_INFINITY }) =>
        confirmedAt + lifetimeMs + TOLERANCE_MS >= endingAt,
    );
    this.#head = head < 0 ? copies.length : head;
    const ready = copies.filter(
      ({ id, confirmedAt = endingAt, deliveries }) =>
        confirmedAt < endingAt && deliveries.length === 0 && !removed.has(id),
    );
    this.#firstKept = ready.length > maxLength ? copies.indexOf(ready.at(-maxLength) as Copy) : 0;
  }

  judge(copy: Copy, index: number): string | undefined {
    const possible = this.#possibleDeaths(copy, index);
    const wrong = copy.deadLetters.find((reason) => !possible.includes(reason));
    if (wrong !== undefined) return `was dead-lettered as ${wrong} without that cause`;
    const ends = countOf(copy, "ack") + copy.deadLetters.length;
    if (ends > 1 && !this.#wasDisturbed) return `has ended ${ends} times without a fault`;
    if (ends > 0 || copy.confirmedAt === undefined || this.#removed.has(copy.id)) return undefined;
    const { hasDeadLetterExchange, endingAt } = this.#life;
    if (!hasDeadLetterExchange && possible.length > 0) return undefined;
    if (endingAt === Number.POSITIVE_INFINITY) return "is lost";
    const owed = this.#mayAbandonDeadLetters ? undefined : this.#certainDeath(copy, index);
    return owed === undefined ? undefined : `has ended with its queue, which owed its dead letter (${owed})`;
  }

  #possibleDeaths(copy: Copy, index: number): string[] {
    const { copies, maxLength = copies.length, deliveryLimit, from, until } = this.#life;
    const failures = this.#wasDisturbed ? Number.POSITIVE_INFINITY : countOf(copy, "requeue") + countOf(copy, "held");
    const causes = {
      rejected: countOf(copy, "discard") > 0,
      expired:
        copy.lifetimeMs !== undefined && (from + copy.lifetimeMs < until + TOLERANCE_MS || this.#had("clock-step")),
      // An unconfirmed message can be stored behind later ones.
      maxlen: copies.length - index + this.#unconfirmed > maxLength,
      delivery_limit: deliveryLimit !== undefined && failures > deliveryLimit,
    };
    return Object.entries(causes).flatMap(([reason, holds]) => (holds ? reason : []));
  }

  /** The reason for which the queue had certainly given the copy up before its end. */
  #certainDeath(copy: Copy, index: number): string | undefined {
    const { endingAt, deliveryLimit = Number.POSITIVE_INFINITY } = this.#life;
    if (!this.#wasAbsent && countOf(copy, "discard", endingAt) > 0) return "rejected";
    if (!this.#wasDisturbed && countOf(copy, "requeue", endingAt) > deliveryLimit) return "delivery_limit";
    if (copy.deliveries.length > 0) return undefined;
    if (index < this.#head && !this.#had("clock-step")) return "expired";
    // After a crash, messages that may be repeats do not count towards a limit.
    const isCounted = !this.#had(...DEPARTURES, "nats-kill");
    return index < this.#firstKept && isCounted ? "maxlen" : undefined;
  }

  /** docs/reference/failures.md, "When a queue is deleted". */
  get #mayAbandonDeadLetters(): boolean {
    const { isExclusive, isExpiring, hasWarned } = this.#life;
    return (isExclusive && this.#wasAbsent) || (!isExpiring && hasWarned && this.#had("storage-full"));
  }

  #had(...kinds: readonly Disturbance["kind"][]): boolean {
    return this.#faults.some(({ kind }) => kinds.includes(kind));
  }
}
