// The gate's runs of the simulation of Service Bus: random seeds, and all scenarios.
import { expect, it } from "vitest";
import { SCENARIO_SEEDS, simulate } from "../launch.ts";
import { findFaultsWithoutScenario, findMisplacedPatches } from "../planted-checks.ts";
import { PLANTED_IN_SERVICE_BUS } from "./planted.ts";

it("Service Bus keeps every law with 10 seeds", async () => {
  expect(await simulate("1", "10", "--servicebus")).toBe("0 of 10 runs failed\n");
});

it("each scenario ends well", async () => {
  expect(await simulate(...SCENARIO_SEEDS, "--servicebus", "--scenario", ".")).toMatch(/^0 of \d+ runs failed/);
});

it("the text that a planted fault replaces identifies one place in the source", () => {
  expect(findMisplacedPatches(PLANTED_IN_SERVICE_BUS)).toEqual([]);
});

it("each planted fault has a scenario of its name", async () => {
  expect(await findFaultsWithoutScenario(PLANTED_IN_SERVICE_BUS, "--servicebus")).toEqual([]);
});
