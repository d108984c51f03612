// The law of progress: beside traffic that never ends, an operation waits only for work that was accepted before it.
// An operation that waits for the traffic to pause never ends, so these tests need no bound on a wait.
import { expect, it } from "vitest";
import { openSite } from "../../../harness/sites/distant.ts";
import { BACKGROUNDS, type Background } from "./backgrounds.ts";
import { OPERATIONS, type Operation } from "./operations.ts";
import { preparerOn, ROWS, runsOf, startBackground } from "./table.ts";

it.for(ROWS)("%s", async ([, row]) => {
  const background: Background = BACKGROUNDS[row.background];
  const site = await openSite(row.settings);
  await startBackground(site, background);
  const prepare = preparerOn(site);
  for (const name of row.operations) {
    const operation = OPERATIONS[name] as Operation;
    const run = await prepare(operation);
    for (let count = 0; count < runsOf(operation); count++) {
      const answer = await run();
      if (operation.removes && background.hasStandingBacklog)
        expect(answer, name).toBeGreaterThan(background.backlog / 2);
    }
  }
});
