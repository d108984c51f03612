// The scenario with default settings: the reference for the other environments.
import { it } from "vitest";
import { startNamespace } from "../harness/servicebus/namespace.ts";
import { runScenario } from "../harness/sites/scenario.ts";

it("runs the scenario on the embedded server, and again with the same names", async () => {
  const { port } = await startNamespace([]);
  await runScenario({ port });
  await runScenario({ port });
});
