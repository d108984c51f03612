/** No command, flag, variable, configuration key or management route of a release disappears. */
import { devNull } from "node:os";
import { listCommands, RELEASES, recorded } from "@amqp/harness/releases.ts";
import { describe, expect, it } from "vitest";
import { findRoute } from "../../../packages/admin/src/http/management/routes/routes.ts";
import { program } from "../src/cli/program.ts";
import { gatherSettings, parseConfigFile } from "../src/config/sources/gather.ts";

describe.each(RELEASES)("release %s", (release) => {
  it("keeps its commands and flags", () => {
    const current = new Set(listCommands(program()));
    expect(recorded(release, "commands").filter((line) => !current.has(line))).toEqual([]);
  });

  it("keeps its variables and configuration file keys", () => {
    // The value is an empty file, because AMQP_CONFIG is opened.
    for (const from of recorded(release, "variables"))
      expect(Object.values(gatherSettings({}, { [from]: devNull }))).toContainEqual({ text: devNull, from });
    for (const key of recorded(release, "file-keys"))
      expect(Object.values(parseConfigFile(`${key} = "1"`, "file"))).toEqual([{ text: "1", from: `${key} in file` }]);
  });
});

it("keeps the management API's routes", () => {
  const routes = RELEASES.flatMap((release) => recorded(release, "routes"));
  expect(routes).toContain("GET overview");
  for (const route of routes) {
    const [method = "", path = ""] = route.split(" ");
    expect(() => findRoute(method, path), route).not.toThrow();
    // A route with a wildcard in place of a fixed part is another route.
    expect(Object.values(findRoute(method, path).params), route).toEqual(path.match(/\*/g) ?? []);
  }
});
