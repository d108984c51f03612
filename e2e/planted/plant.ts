// Runs tests of the gate with one fault planted: `node e2e/planted/plant.ts NAME [arguments of npm test]`. Without
// further arguments, it runs the test that the fault names.
import { run } from "../../scripts/child.mjs";
import { environmentWith, FAULTS, selectionOf } from "./faults.ts";

const [name = "", ...args] = process.argv.slice(2);
const fault = Object.hasOwn(FAULTS, name) ? FAULTS[name] : undefined;
if (fault === undefined) {
  console.error("Usage: node e2e/planted/plant.ts NAME [arguments of npm test]\n\nNAME is one of:");
  for (const known of Object.keys(FAULTS)) console.error(`  ${known}`);
  process.exit(2);
}
const selection = args.length > 0 ? args : selectionOf(fault);
process.exitCode = await run(process.execPath, ["scripts/run.mjs", "test", ...selection], {
  env: environmentWith(name),
});
