import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Reachability } from "../../src/connection/peers.ts";

function rounds(reachability: Reachability, count: number, answering: readonly string[]) {
  for (let round = 0; round < count; round++) {
    for (const server of answering) reachability.heard(server);
    reachability.endRound();
  }
}

it("both sides of a partition find the minority cut off, after three silent rounds", async () => {
  const clusters = fc
    .constantFrom(3, 5, 7)
    .chain((size) => fc.tuple(fc.constant(size), fc.integer({ min: 1, max: size >> 1 })));
  await fc.assert(
    fc.property(clusters, fc.boolean(), ([size, cut], observesMinority) => {
      const all = Array.from({ length: size }, (_, n) => `n${n}`);
      const side = observesMinority ? all.slice(0, cut) : all.slice(cut);
      const reachability = new Reachability();
      const cutOff = () => all.filter((server) => reachability.isCutOff(server));
      rounds(reachability, 5, all);
      rounds(reachability, 2, side);
      expect(cutOff()).toEqual([]);
      rounds(reachability, 1, side);
      expect(cutOff()).toEqual(all.slice(0, cut));
      rounds(reachability, 1, all);
      expect(cutOff()).toEqual([]);
    }),
    { seed: 1 },
  );
});

it("keeps trying to leave a server without a majority, ever more slowly, and promptly again after it has found one", () => {
  const reachability = new Reachability();
  const roundsUntilMove = () => {
    let count = 0;
    for (; count < 1_000 && !reachability.isCutOff("a"); count++) rounds(reachability, 1, ["a"]);
    reachability.restart();
    return count;
  };
  for (let partition = 0; partition < 2; partition++) {
    rounds(reachability, 1, ["a", "b", "c"]);
    expect(Array.from({ length: 11 }, roundsUntilMove)).toEqual([3, 3, 3, 3, 3, 6, 12, 24, 48, 60, 60]);
  }
});
