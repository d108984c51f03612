// The table of routes on one NATS server.
import { afterAll, describe } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { openSite, PROFILES } from "./site.ts";
import { testTable } from "./table.ts";

describe.each(PROFILES)("with the profile %s", (profile) => {
  afterAll(releaseAll);
  testTable(profile, () => openSite(profile));
});
