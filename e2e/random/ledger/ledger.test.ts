// No confirmed message is lost to a shovel or an operator's action, and every report equals the change.
import { afterAll, expect, it } from "vitest";
import { MANAGEMENT_ROUTES } from "../../harness/door-routes.ts";
import { SEED } from "../../harness/long-run.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { search } from "./search.ts";
import { openSite } from "./site.ts";
import { ACTIONS, drawSteps, drawTour } from "./steps.ts";

afterAll(releaseAll);

it("has an action for each route that changes something", () => {
  // Another test compares this list with the API's table of routes.
  const routes = Object.values(MANAGEMENT_ROUTES).flat();
  expect(Object.keys(ACTIONS).sort()).toEqual(routes.filter((name) => !name.startsWith("GET ")).sort());
});

it("the ledger holds for every action, and for two seeds", async () => {
  const site = await openSite((await startNats()).url, 1);
  const seeds = Array.from({ length: 2 }, (_, index) => [`seed ${SEED + index}`, drawSteps(SEED + index, 25)] as const);
  expect(await search(site, new Map([["the tour", drawTour(SEED)], ...seeds]))).toEqual([]);
});
