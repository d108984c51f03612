// Publish + consume + ack beside queues that nobody uses: what they cost must not grow with their number. Two gateways,
// one with them and one without, take turns, so that a machine that others use too is as busy for both.
import type { Amqpload } from "../amqpload.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs, type Target } from "../targets.ts";

const FLOW = "-m flow -d -w 1000 -f 100 -s 1024";
/** Of the rate alone. */
const LEAST_RATE = 0.9;

function beside(idle: number, mostCpu: number): OwnRow {
  return {
    name: `publish + consume + ack beside ${idle} idle queues`,
    must: `CPU at most ${mostCpu} times that alone, rate at least ${LEAST_RATE}`,
    measure: async (load, { rounds, scale }): Promise<Finding> => {
      const targets = [await startOurs(), await startOurs()] as const;
      try {
        const [, crowded] = targets;
        await load.run(`-m declare -x -n ${idle} -q idle -t 0`, crowded);
        const samples = await takeTurns(load, targets, `${FLOW} -n ${Math.round(45_000 * scale)}`, rounds);
        const micros = median(samples.map(([alone, among]) => among.micros / alone.micros));
        const rate = median(samples.map(([alone, among]) => among.perSecond / alone.perSecond));
        const medians = [0, 1].map((at) => median(samples.map((pair) => pair[at]?.micros ?? Number.NaN)).toFixed(0));
        return {
          lines: [
            `alone ${medians[0]} µs, beside ${idle} ${medians[1]} µs a message: ${micros.toFixed(2)}; rate ${rate.toFixed(2)}`,
          ],
          met: micros <= mostCpu && rate >= LEAST_RATE,
        };
      } finally {
        await Promise.all(targets.map((target) => target.stop()));
      }
    },
  };
}

type Pair = readonly [Awaited<ReturnType<Amqpload["run"]>>, Awaited<ReturnType<Amqpload["run"]>>];

/** The first round warms both up, and is thrown away. */
async function takeTurns(
  load: Amqpload,
  [one, other]: readonly [Target, Target],
  call: string,
  rounds: number,
): Promise<readonly Pair[]> {
  const pairs: Pair[] = [];
  for (let round = 0; round <= rounds; round++) pairs.push([await load.run(call, one), await load.run(call, other)]);
  return pairs.slice(1);
}

export const IDLE_QUEUES: readonly OwnRow[] = [beside(1_000, 1.3), beside(5_000, 1.5)];
