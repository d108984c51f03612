// The table of operators' actions, which e2e/management/actions.test.ts runs, is complete.
import { existsSync } from "node:fs";
import { COMMANDS_ELSEWHERE, OTHER_COMMANDS, ROWS } from "@amqp/harness/operator-actions.ts";
import { expect, it } from "vitest";
import { program } from "../../src/cli/program.ts";

it("has a row for each command that changes something", () => {
  const commands = program().commands.flatMap((group) =>
    group.commands.length === 0 ? group.name() : group.commands.map((each) => `${group.name()} ${each.name()}`),
  );
  const tried = ROWS.flatMap(({ actions }) => actions).map((action) =>
    commands.find((name) => `${action} `.startsWith(`${name} `)),
  );
  const known = new Set([...tried, ...OTHER_COMMANDS, ...Object.keys(COMMANDS_ELSEWHERE)]);
  expect(commands.filter((name) => !known.has(name))).toEqual([]);
  for (const file of Object.values(COMMANDS_ELSEWHERE))
    expect(existsSync(new URL(`../../../../e2e/${file}`, import.meta.url))).toBe(true);
});
