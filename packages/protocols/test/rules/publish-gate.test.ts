// A front end that publishes or checks by itself would have its own copy of the rules.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const SOURCE = join(import.meta.dirname, "../../src");
const BYPASS =
  /[hH]ost\.publish(ToAll)?\(|\b(permittedRoute|checkExpiration|countPublish|countUnroutable)\b|(?<!gate\.)\b(checkUserId|checkRoute)\b|traffic\.(received|routed|unroutable\w+)\b/;

it("front ends check, count and publish only through the gate", () => {
  const frontEnds = globSync("**/*.ts", { cwd: SOURCE }).filter(
    (path) => !/^(publishing|auth|message)\b|^\w+\.ts$/.test(path),
  );
  expect(frontEnds.length).toBeGreaterThan(50);
  expect(frontEnds.filter((path) => BYPASS.test(readFileSync(join(SOURCE, path), "utf8")))).toEqual([]);
});
