import { expect, it } from "vitest";
import { recoveryRanges } from "../../../src/core/queue/owner/recovery-ranges.ts";

it("covers each of the queue's messages once, in order, with work in proportion to their number", async () => {
  let seed = 1;
  const random = (below: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % below;
  };
  for (let round = 0; round < 200; round++) {
    const ackFloor = random(1_000);
    let delivered = ackFloor;
    const messages = Array.from({ length: 1 + random(50) }, () => {
      delivered += 1 + random(10 ** random(7));
      return { sequence: delivered, filters: ["a", "b", "ab"][random(3)] ?? "" };
    });
    const nextAbove = async (filter: string, above: number): Promise<number> =>
      messages.find(({ sequence, filters }) => sequence > above && filters.includes(filter))?.sequence ?? delivered + 1;
    const ranges = await recoveryRanges({ nextAbove }, { ackFloor, delivered, ackPending: 1 }, ["a", "b"]);
    const edges = [ackFloor, ...ranges.flatMap(({ above, until }) => [above, until]), delivered];
    expect(edges).toEqual(edges.toSorted((a, b) => a - b));
    expect(
      messages.filter(({ sequence }) => !ranges.some(({ above, until }) => above < sequence && sequence <= until)),
    ).toEqual([]);
    expect(ranges.reduce((sum, { above, until }) => sum + until - above, 0)).toBeLessThan(300 + messages.length * 32);
  }
});

it("covers the whole span if the search finds fewer messages than are unacknowledged", async () => {
  const state = { ackFloor: 5, delivered: 9_000, ackPending: 1 };
  expect(await recoveryRanges({ nextAbove: async () => undefined }, state, ["a"])).toEqual([
    { above: 5, until: 9_000 },
  ]);
});

it("gives up a slow search for the whole span, unless that is far longer", async () => {
  let searches = 0;
  const spaced = (gap: number) => ({
    nextAbove: async (_: string, above: number): Promise<number> => {
      searches++;
      return above + gap - (above % gap);
    },
  });
  const ranges = (gap: number) =>
    recoveryRanges(spaced(gap), { ackFloor: 0, delivered: gap * 200, ackPending: 1 }, ["a"], () => true);
  expect(await ranges(50)).toEqual([{ above: 0, until: 10_000 }]);
  expect(searches).toBeLessThan(25);
  expect(await ranges(5_000)).toHaveLength(200);
});
