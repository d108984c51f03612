// The gate's runs of the simulation of queues: random seeds, and all scenarios.
import { expect, it } from "vitest";
import { SCENARIO_SEEDS, simulate } from "./launch.ts";
import { PLANTED } from "./planted.ts";
import { findFaultsWithoutScenario, findMisplacedPatches } from "./planted-checks.ts";

it("whole gateways keep every law with 10 seeds, and leave no timer", async () => {
  expect(await simulate("1", "10")).toBe("0 of 10 runs failed\n");
});

it("each known race ends well", async () => {
  expect(await simulate(...SCENARIO_SEEDS, "--scenario", ".")).toMatch(/^0 of \d+ runs failed/);
});

it("the text that a planted fault replaces identifies one place in the source", () => {
  expect(findMisplacedPatches(PLANTED)).toEqual([]);
});

it("each planted fault has a scenario of its name", async () => {
  expect(await findFaultsWithoutScenario(PLANTED)).toEqual([]);
});
