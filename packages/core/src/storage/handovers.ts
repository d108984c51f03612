/**
 * Fits the handovers of all queues into the one value that they share in the bucket.
 *
 * The deaths that do not fit into the list `deaths` are compressed into `packedDeaths`, which gets half as much room
 * again.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import type { Handover } from "@amqp/topology";

/** The oldest handovers are dropped, and the amendments and counts of the latest before its flags. */
const MAX_HANDOVER_BYTES: number = 512 * 1024;
const DEATHS_PER_PACK = 4_096;

type Death = NonNullable<Handover["deaths"]>[number];
type Pack = NonNullable<Handover["packedDeaths"]>[number];

/** Cuts the handovers, of which the latest come first, to three quarters of a NATS message at most. */
export function withinSize(handovers: readonly Handover[], maxPayload: number): Handover[] {
  const maxBytes = Math.min(MAX_HANDOVER_BYTES, maxPayload / 2);
  const fits = budgetOf(maxBytes);
  const fitsPacked = budgetOf(maxBytes / 2);
  const kept = handovers.filter((handover) =>
    fits({ ...handover, marks: [], deaths: handover.deaths && [], packedDeaths: undefined }),
  );
  return kept.map(({ packedDeaths: earlier = [], ...handover }) => {
    const marks = handover.marks.filter(fits);
    if (handover.deaths === undefined) return { ...handover, marks };
    const deaths = handover.deaths.filter(fits);
    const packedDeaths: Pack[] = [];
    for (let index = deaths.length; index < handover.deaths.length; index += DEATHS_PER_PACK) {
      const next = pack(handover.deaths.slice(index, index + DEATHS_PER_PACK));
      if (!fitsPacked({ packedDeaths: [next] })) break;
      packedDeaths.push(next);
    }
    packedDeaths.push(...earlier.filter((each) => fitsPacked({ packedDeaths: [each] })));
    return { ...handover, marks, deaths, ...(packedDeaths.length > 0 && { packedDeaths }) };
  });
}

export function countDeaths({ deaths = [], packedDeaths = [] }: Partial<Handover> = {}): number {
  return packedDeaths.reduce((sum, [count]) => sum + count, deaths.length);
}

export function deathsOf({ levels, deaths = [], packedDeaths = [] }: Handover): Death[] {
  // After NATS has lost the stream's end, the leader moves the levels back, but leaves the packs alone.
  const ends = new Map(levels.map(([name, , seenUpTo]) => [name, seenUpTo]));
  return deaths.concat(
    packedDeaths.flatMap(unpack).filter(([sequence, , level]) => sequence <= (ends.get(level) ?? 0)),
  );
}

/** Returns a function that charges a value's JSON, and tells whether it still fits. */
function budgetOf(maxBytes: number): (value: unknown) => boolean {
  let room = maxBytes;
  return (value) => {
    if (room >= 0) room -= Buffer.byteLength(JSON.stringify(value)) + 1;
    return room >= 0;
  };
}

function pack(deaths: readonly Death[]): Pack {
  const steps = deaths.map(([sequence, time, level, reason], index): Death => {
    const [lastSequence = 0, lastTime = 0] = deaths[index - 1] ?? [];
    return [sequence - lastSequence, time - lastTime, level, reason];
  });
  return [deaths.length, deflateRawSync(JSON.stringify(steps)).toString("base64")];
}

/** The messages of a damaged pack return to their queue. */
function unpack([, text]: Pack): Death[] {
  let sequence = 0;
  let time = 0;
  try {
    const steps: Death[] = JSON.parse(inflateRawSync(Buffer.from(text, "base64")).toString());
    return steps.map(([sequenceStep, timeStep, level, reason]) => {
      sequence += sequenceStep;
      time += timeStep;
      return [sequence, time, level, reason];
    });
  } catch {
    return [];
  }
}
