/** The metrics of discards. Each process reports what it has counted itself, so they can be summed. */
import type { DiscardTotal } from "@amqp/broker";
import type { Metric, MetricValue, Report } from "./report.ts";

const DEATHS = [
  ["maxlen", "Messages that queues discarded at a length limit"],
  ["expired", "Messages that expired in queues"],
  ["rejected", "Messages that consumers rejected without a requeue"],
  ["delivery_limit", "Messages that reached a delivery limit"],
] as const;

/** As in RabbitMQ, these series exist from the start, so that a rate sees the first discard. */
const STRATEGIES = [
  ["classic", "disabled"],
  ["classic", "at_most_once"],
  ["quorum", "disabled"],
  ["quorum", "at_most_once"],
  ["quorum", "at_least_once"],
] as const;

function strategyOf({ outcome, isAtLeastOnce }: DiscardTotal): string {
  if (outcome === "dropped") return "disabled";
  return isAtLeastOnce === true ? "at_least_once" : "at_most_once";
}

export function ofDiscards(
  { statistics: { discards: totals = [] }, discards: objects = [] }: Report,
  prefix: string,
): readonly Metric[] {
  const counter = (name: string, help: string, values: readonly MetricValue[]): Metric => ({
    name: `${prefix}_${name}_total`,
    help,
    type: "counter",
    aggregator: "sum",
    values,
  });
  const byStrategy = (some: readonly DiscardTotal[]): readonly MetricValue[] =>
    STRATEGIES.map(([type, strategy]) => ({
      value: some
        .filter((each) => each.queueType === type && strategyOf(each) === strategy)
        .reduce((sum, { count }) => sum + count, 0),
      labels: { queue_type: `rabbit_${type}_queue`, dead_letter_strategy: strategy },
    }));
  const ofObjects = (wanted: DiscardTotal["kind"]): readonly MetricValue[] =>
    objects
      .filter(({ kind }) => kind === wanted)
      .map(({ vhost, kind, name, reason, outcome, count }) => ({
        value: count,
        labels: { ...(kind !== "entity" && { vhost }), [kind]: name, ...(kind !== "exchange" && { reason, outcome }) },
      }));
  const confirmed = byStrategy(totals.filter(({ outcome }) => outcome === "dead_lettered")).filter(
    ({ labels }) => labels.dead_letter_strategy === "at_least_once",
  );
  return [
    ...DEATHS.map(([death, help]) =>
      counter(
        `global_messages_dead_lettered_${death}`,
        help,
        byStrategy(totals.filter(({ reason }) => reason === death)),
      ),
    ),
    counter("global_messages_dead_lettered_confirmed", "Dead letters that were stored at least once", confirmed),
    counter(
      "global_messages_discarded",
      "Messages discarded instead of consumed",
      totals.map(({ kind, reason, outcome, count }) => ({ value: count, labels: { kind, reason, outcome } })),
    ),
    counter("queue_messages_discarded", "Messages that left the queue without a consumer", ofObjects("queue")),
    counter("exchange_messages_unroutable_dropped", "Messages that matched no queue", ofObjects("exchange")),
    counter("servicebus_messages_discarded", "Messages that left the entity without a receiver", ofObjects("entity")),
  ];
}
