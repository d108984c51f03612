/**
 * How to remove the head of the stream at the least cost: one purge of everything, or one for each of some subjects.
 * Pure.
 *
 * A purge of everything makes every consumer write its state to a file, so with thousands of idle queues it costs more
 * than all the messages that it removes. A purge with a filter spares the consumers whose filters it does not meet, but
 * reads the messages to find those that match.
 */
import { isLiteralSubject } from "@amqp/jetstream/util";
import type { ConsumerState, StreamState } from "../ports/jetstream.ts";
import { byNextWord, type FilterOnPath } from "./removable.ts";

/**
 * Server time that a purge takes for each consumer whose filters it overlaps (docs/contributors/design/performance.md).
 */
export const CONSUMER_COST_US = 150;
/** A filtered purge also has a fixed cost, and a cost for each message and byte that it reads. */
const FILTERED_PURGE_COST_US = 200;
const MESSAGE_COST_US = 0.4;
const BYTE_COST_US = 0.0006;

/**
 * After any purge, each consumer with a backlog counts it again, while the stream is locked. A single deletion causes
 * no count.
 */
const RECOUNT_COST_US = 1_500;
const DELETION_COST_US = 40;
/** If there are fewer backlogs than this, the recount blocks publishes too briefly to be worth single deletions. */
const MIN_RECOUNTED_CONSUMERS = 100;

/**
 * The recount's cost for each visited subject. A wildcard filter visits every subject with its prefix, matching or not.
 */
const VISIT_COST_US = 0.7;
/** Fewer visits block publishes too briefly to be worth single deletions. */
export const MIN_STALLING_VISITS = 300_000;
/**
 * Trades server time for latency: single deletions block no queue, so they may take this multiple of the visits' time.
 */
const STALL_FACTOR = 20;

/** Whether deleting the messages one by one is better than one purge, whose recount would visit `visits` subjects. */
export function isCheaperSingly(
  consumers: readonly Pick<ConsumerState, "pending">[],
  messages: number,
  visits: number,
): boolean {
  const recounted = consumers.filter(({ pending }) => pending > 0).length;
  const recountUs = recounted >= MIN_RECOUNTED_CONSUMERS ? recounted * RECOUNT_COST_US : 0;
  const stallUs = visits >= MIN_STALLING_VISITS ? visits * VISIT_COST_US : 0;
  return messages * DELETION_COST_US < recountUs + stallUs * STALL_FACTOR;
}

/** The filter of a purge of everything. */
export const EVERYTHING = ">";

/** The cost of reading the stream up to that sequence, in microseconds. */
export function readingCost(
  { messages, bytes, firstSequence }: Pick<StreamState, "messages" | "bytes" | "firstSequence">,
  last: number,
): number {
  return Math.min(messages, last - firstSequence + 1) * (MESSAGE_COST_US + (BYTE_COST_US * bytes) / messages);
}

interface Plan {
  readonly filters: readonly string[];
  readonly cost: number;
}

/**
 * The filters of the purges that remove every message on these subjects at the least cost; {@link EVERYTHING} alone if
 * that is one purge of everything.
 *
 * @param consumers the filters of all consumers
 * @param reading see {@link readingCost}
 */
export function cheapestPurges(
  subjects: Iterable<string>,
  consumers: readonly string[],
  reading: number,
): readonly string[] {
  const stored = [...subjects];
  if (!stored.every(isLiteralSubject)) return [EVERYTHING];
  const least = FILTERED_PURGE_COST_US + reading;

  /** `within`: the subjects that begin with `path`; `met`: the consumers' filters that may match one of them. */
  function visit(path: readonly string[], within: readonly (readonly string[])[], met: readonly FilterOnPath[]): Plan {
    const depth = path.length;
    const isLonger = (words: readonly string[]): boolean => words.length > depth;
    const plans: Plan[] = [];
    if (!within.every(isLonger)) {
      const here = met.filter(({ words, isRest }) => isRest || words.length === depth);
      plans.push({ filters: [path.join(".")], cost: least + CONSUMER_COST_US * here.length });
    }
    const branches = Map.groupBy(within.filter(isLonger), (words) => words[depth] ?? "");
    if (branches.size === 0) return sum(plans);
    const beyond = met.filter(({ words, isRest }) => isRest || isLonger(words));
    const whole = {
      filters: [[...path, EVERYTHING].join(".")],
      cost: CONSUMER_COST_US * beyond.length + (depth === 0 ? 0 : least),
    };
    // Each branch takes a purge at least.
    if (whole.cost <= least * branches.size) return sum([...plans, whole]);
    const matching = byNextWord(beyond, depth);
    const divided = sum([...branches].map(([word, some]) => visit([...path, word], some, matching(word))));
    return sum([...plans, divided.cost < whole.cost ? divided : whole]);
  }

  const split = (filter: string): readonly string[] => filter.split(".");
  return visit(
    [],
    stored.map(split),
    consumers.map((filter) => ({ words: split(filter), isRest: false })),
  ).filters;
}

function sum(plans: readonly Plan[]): Plan {
  return { filters: plans.flatMap(({ filters }) => filters), cost: plans.reduce((all, { cost }) => all + cost, 0) };
}
