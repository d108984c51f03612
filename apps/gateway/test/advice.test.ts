// A test broker ignores the environment, so no refusal may advise its user to set the profile's variable.
import { notImplemented } from "@amqp/broker";
import { expect, it } from "vitest";
import { adviseInstead } from "../src/test-broker-options.ts";

it("replaces the variable in every refusal of a feature of the profile", () => {
  const advise = adviseInstead("pass the flag", "the flag");
  const answers = notImplemented().flatMap(({ answer }) => (answer.includes("AMQP_PROFILE") ? answer : []));
  expect(answers.length).toBeGreaterThan(3);
  for (const answer of answers) expect(advise(answer)).toMatch(/^(?!.*AMQP_PROFILE).*pass the flag$/);
});
