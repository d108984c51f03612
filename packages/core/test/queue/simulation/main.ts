// Runs many seeds, or prints the trace of one: node packages/core/test/queue/simulation/main.ts FIRST [COUNT]
import { simulate } from "./run.ts";

const [first = 1, count = 1] = process.argv.slice(2).map(Number);
let failed = 0;
for (let seed = first; seed < first + count; seed++) {
  const { violations, trace } = await simulate(seed);
  if (count === 1) console.log(trace.join("\n"));
  if (violations.length > 0) console.log(`seed ${seed} (${trace[0]?.slice(5)}): ${violations.slice(0, 3).join("; ")}`);
  failed += Math.min(violations.length, 1);
}
console.log(`${count - failed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
