// Memory of the gateway for connections that do nothing, one channel each, after it has had some rest.
import { setTimeout as sleep } from "node:timers/promises";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const CONNECTIONS = 4_000;
const MUST_KIB = 15;
/** Until V8 has returned what it does not use (`apps/gateway/src/boot/heap.ts`), seconds. */
const REST = 55;

export const IDLE_CONNECTIONS: OwnRow = {
  name: "memory of the gateway per idle connection",
  must: `at most ${MUST_KIB} KiB`,
  measure: async (load, { rounds }): Promise<Finding> => {
    const kib: number[] = [];
    for (let round = 0; round < Math.min(rounds, 2); round++) {
      const target = await startOurs();
      try {
        // The first ones warm the code up and grow the heap's first pages.
        await load.run("-m idle -n 200 -t 1", target);
        await sleep(REST * 1_000);
        const { grownKib } = await load.run(`-m idle -n ${CONNECTIONS} -t ${REST}`, target);
        kib.push(grownKib / CONNECTIONS);
      } finally {
        await target.stop();
      }
    }
    return {
      lines: [`${kib.map((each) => each.toFixed(1)).join(", ")} KiB a connection`],
      met: median(kib) <= MUST_KIB,
    };
  },
};
