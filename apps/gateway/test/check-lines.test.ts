import { expect, it } from "vitest";
import { formatFinding } from "../src/cli/health/check.ts";

it("check prints a client's name on one line, without escape sequences", () => {
  const line = formatFinding({ state: "warning", what: "a\rb", text: "client\nok\x1b[2J" }, 0);
  expect(line).toContain("a\\u000db  client\\u000aok\\u001b[2J\n");
});
