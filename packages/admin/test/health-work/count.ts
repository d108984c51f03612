// Counts the work of whole rounds of the health rules on a drawn topology, and prints it as JSON:
//
//     node --conditions=@amqp/source count.ts QUEUES SEED
//
// A unit is one execution of a block of source code, by V8's coverage counters. So the count covers every rule, and
// does not depend on the machine. The counters must run before the rules are compiled, which is why this is a program
// of its own.
import { Session } from "node:inspector";
import { drawBroker } from "./topology.ts";

const [queues = 0, seed = 0] = process.argv.slice(2).map(Number);
const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

/** Returns the work since the previous call. */
function take(): number {
  let work = 0;
  session.post("Profiler.takePreciseCoverage", (_, { result }) => {
    for (const { url, functions } of result)
      if (/\/packages\/\w+\/src\//.test(url))
        for (const { ranges } of functions) for (const { count } of ranges) work += count;
  });
  return work;
}

const { Applications } = await import("../../src/health/applications/applications.ts");
const { toPeriods } = await import("../../src/health/applications/finding.ts");
const applications = new Applications(toPeriods(1));
await applications.read(drawBroker(queues, seed, 0));

const broker = drawBroker(queues, seed, 1);
const turns: number[] = [];
let isRunning = true;
const endTurn = (): void => {
  if (!isRunning) return;
  turns.push(take());
  setImmediate(endTurn);
};
take();
setImmediate(endTurn);
await applications.read(broker);
isRunning = false;
turns.push(take());
const { troubles, hints } = applications.verdicts(broker);
const total = turns.reduce((sum, work) => sum + work, take());
const kinds = [...new Set([...troubles, ...hints].map(({ kind }) => kind))];
console.log(JSON.stringify({ total, longestTurn: Math.max(...turns), kinds }));
