// One history of a seed on the broker under test and on the model. AMQP_MODEL_STEPS makes it longer. A difference is
// reported with the shortest history that shows it.
import { expect } from "vitest";
import { isReference } from "../../harness/gateways/reference.ts";
import { target } from "../../harness/gateways/target.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { history, type Operation, shrink, spell } from "./operations.ts";
import type { Place } from "./pair.ts";
import { Difference, run } from "./runner.ts";

const STEPS = Number(process.env.AMQP_MODEL_STEPS ?? 1_000);
/** Milliseconds spent on a shorter history. */
const SHRINKING = Number(process.env.AMQP_MODEL_SHRINKING ?? 30_000);

/** Fails where broker and model differ. */
export async function expectNoDifference(seed: number): Promise<void> {
  const operations = await history(seed, STEPS);
  const place = thisPlace();
  const difference = await differenceIn(place, operations);
  if (difference === undefined) return;
  const quick: Place = { ...place, timeout: 1_000 };
  const fails = async (part: readonly Operation[]): Promise<boolean> => (await differenceIn(quick, part)) !== undefined;
  const shortest = await shrink(difference.done, fails, SHRINKING);
  const again = await differenceIn(quick, shortest);
  expect.fail(
    `seed ${seed}, step ${difference.step}: ${difference.message}\n` +
      `the shortest history found (${shortest.length} steps) ends in: ${again?.message ?? "nothing when repeated, so it is a race"}\n${spell(shortest)}`,
  );
}

function thisPlace(): Place {
  const { host, port } = target();
  return isReference
    ? { host, port, patience: 2_000, timeout: PATIENCE }
    : { host, port, patience: 0, timeout: PATIENCE };
}

async function differenceIn(place: Place, operations: readonly Operation[]): Promise<Difference | undefined> {
  try {
    await run(place, operations);
    return undefined;
  } catch (error) {
    if (error instanceof Difference) return error;
    throw error;
  }
}
