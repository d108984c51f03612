// Tests of the simulation itself.
import { globSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { simulate } from "./launch.ts";
import { PLANTED } from "./planted.ts";
import { PLANTED_FOR_SEEDS } from "./planted-owner.ts";

it("a seed gives the same history alone and behind another seed", async () => {
  const history = async (...seeds: string[]) => (await simulate(...seeds, "--trace")).split("\n").slice(0, -2);
  const [alone, behind] = await Promise.all([history("8"), history("7", "2")]);
  expect(alone.length).toBeGreaterThan(100);
  expect(behind.slice(-alone.length)).toEqual(alone);
});

it("the source has the text that each planted fault replaces", () => {
  const files = globSync("packages/*/src/**/*.ts");
  const outdated = Object.values({ ...PLANTED, ...PLANTED_FOR_SEEDS })
    .flat()
    .filter(([name, text]) => !files.some((file) => file.endsWith(name) && readFileSync(file, "utf8").includes(text)));
  expect(outdated).toEqual([]);
});

const names = Object.keys(PLANTED);

it.for(names)("its scenario finds the planted fault %s", async (name) => {
  expect(await simulate("1", "5", "--scenario", `^${name}:`, "--plant", name)).toMatch(
    new RegExp(`^seed \\d, "${name}:`),
  );
});

it.for(Object.keys(PLANTED_FOR_SEEDS))(
  "300 random runs find the planted fault %s",
  { timeout: 900_000 },
  async (name) => {
    expect(await simulate("1", "300", "--plant", name)).toMatch(/^seed \d+: conservation/);
  },
);
