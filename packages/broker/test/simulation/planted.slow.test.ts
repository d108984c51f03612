// Tests of the simulation itself.
import { expect, it } from "vitest";
import { simulate } from "./launch.ts";
import { PLANTED } from "./planted.ts";

it("a seed gives the same history alone and behind another seed", async () => {
  const history = async (...seeds: string[]) => (await simulate(...seeds, "--trace")).split("\n").slice(0, -2);
  const [alone, behind] = await Promise.all([history("8"), history("7", "2")]);
  expect(alone.length).toBeGreaterThan(100);
  expect(behind.slice(-alone.length)).toEqual(alone);
});

it.for(Object.keys(PLANTED))("its scenario finds the planted fault %s", async (name) => {
  expect(await simulate("1", "5", "--scenario", `^${name}:`, "--plant", name)).toMatch(
    new RegExp(`^seed \\d, "${name}:`),
  );
});
