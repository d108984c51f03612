/**
 * What an owner knows that JetStream does not: which messages clients have seen, their failures, their amended
 * properties, and which of them wait to become dead letters.
 *
 * A handover names the consumer sequence at which its owner stopped. If the next owner finds another one, a third has
 * read the queue in between, and every message that JetStream has delivered counts as seen. A rebuilt consumer counts
 * its sequences from zero again, so the handover also names the creation of a consumer in memory.
 */
import type { Handover } from "@amqp/topology";
import type { ConsumerState } from "../../ports/jetstream.ts";
import { toBase64 } from "../protocol.ts";
import { MAX_FAILURE_COUNTS } from "../state/progress.ts";
import type { Mark } from "../state/queue-state.ts";
import type { Level, StateView } from "../state/view.ts";

/**
 * Builds the handover. `stoppedAt`: the consumer sequence of each level; `isExact`: JetStream has all acknowledgements
 * and checkpoints.
 */
export function toHandover(
  { name: queue, id: queueId }: { readonly name: string; readonly id: number },
  state: StateView,
  stoppedAt: ReadonlyMap<Level, number | undefined>,
  { isExact }: { isExact: boolean },
): Handover {
  const marks = new Map<number, Mark>(
    [...state.marks].filter(([sequence]) =>
      state.levels.some(({ isSynced, position }) => !isSynced || position < sequence),
    ),
  );
  const seenUpTo = new Map(
    state.levels.map((level) => [level, Math.max(level.flaggedUpTo, isExact ? 0 : level.highestDelivered)]),
  );
  const deaths = [...state.deaths];
  for (const {
    level,
    sequence,
    time,
    failures,
    properties,
    isSeen,
    isReady,
    death,
  } of state.unsettled.entries.values()) {
    if (time > 0 && death !== undefined) deaths.push([sequence, time, level.name, death]);
    if (isSeen || !isReady) seenUpTo.set(level, Math.max(seenUpTo.get(level) ?? 0, sequence));
    if (time > 0 && properties !== undefined) marks.set(sequence, [sequence, time, failures, toBase64(properties)]);
    else if (time > 0 && failures > 0 && marks.size < MAX_FAILURE_COUNTS)
      marks.set(sequence, [sequence, time, failures]);
  }
  const levels = state.levels.map((level): Handover["levels"][number] => {
    const { name, progress, consumer } = level;
    const positions = [name, stoppedAt.get(level) ?? -1, seenUpTo.get(level) ?? 0] as const;
    return progress.isUnreplicated && consumer.created !== undefined ? [...positions, consumer.created] : positions;
  });
  return { queue, queueId, levels, marks: [...marks.values()], ...(deaths.length > 0 && { deaths }) };
}

/** Sets the level's flags from the consumer's state, as a new owner finds it. */
export function inherit(level: Level, state: ConsumerState, handovers: readonly Handover[]): void {
  const own = handovers.flatMap(({ levels }) => levels.filter(([name]) => name === level.name));
  const knowsCounts = own.some(
    ([, stoppedAt, , created = state.created]) => stoppedAt === state.deliveredSequence && created === state.created,
  );
  const unknownUpTo = knowsCounts || state.deliveredSequence === 0 ? 0 : state.delivered;
  // A stream that has lost its end uses those sequences again. A rebuilt consumer is merely behind.
  const seenUpTo = own.map(([, , sequence]) =>
    level.progress.isUnreplicated ? sequence : Math.min(sequence, state.delivered),
  );
  level.inherited(Math.max(unknownUpTo, ...seenUpTo), { knowsCounts });
}
