// The memory that gateway and embedded server keep after large bodies and many connections, once they are idle.
import { setTimeout as sleep } from "node:timers/promises";
import { residentKib } from "../processes.ts";
import type { Finding, OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const LOADS = [
  "-m flow -d -w 1000 -f 100 -s 1048576 -n 600",
  "-m flow -d -w 20 -f 20 -c 200 -C 200 -Q 100 -s 1024 -n 40000",
];
const MUST_MIB = 250;
const IDLE_SECONDS = 120;
const SAMPLE_SECONDS = 30;

export const IDLE_MEMORY: OwnRow = {
  name: "memory of gateway and server after a burst",
  must: `under ${MUST_MIB} MiB after ${IDLE_SECONDS} idle seconds`,
  measure: async (load): Promise<Finding> => {
    const target = await startOurs();
    try {
      await load.run(LOADS, target);
      const lines: string[] = [];
      for (let idle = 0; ; idle += SAMPLE_SECONDS) {
        const [gateway = 0, server = 0] = target.pids().map((pid) => Math.round(residentKib(pid) / 1024));
        lines.push(`after ${idle} s: gateway ${gateway} MiB, nats-server ${server} MiB`);
        if (idle === IDLE_SECONDS) return { lines, met: gateway + server < MUST_MIB };
        await sleep(SAMPLE_SECONDS * 1_000);
      }
    } finally {
      await target.stop();
    }
  },
};
