// The same work by AMQP 1.0 and by AMQP 0-9-1 on one gateway: small messages sent, each answered, and then received.
import type { Sample } from "../amqpload.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { sendAndReceive } from "../rows/amqp10.ts";
import { startOurs } from "../targets.ts";

export const BOTH_PROTOCOLS: OwnRow = {
  name: "AMQP 1.0 beside AMQP 0-9-1, 12 B",
  must: "reported",
  measure: async (load, { rounds, scale }): Promise<Finding> => {
    const count = Math.round(100_000 * scale);
    const target = await startOurs();
    const ratios: Record<"send" | "receive", [number, number][]> = { send: [], receive: [] };
    const compare = (what: "send" | "receive", by10: Sample, by091: Sample): void => {
      ratios[what].push([by10.perSecond / by091.perSecond, by10.micros / by091.micros]);
    };
    try {
      for (let round = 0; round <= rounds; round++) {
        const { sent, received } = await sendAndReceive(target, { count });
        const published = await load.run(`-m pub -x -d -w 1000 -s 12 -n ${count} -q both`, target);
        const consumed = await load.run(`-m con -f 1000 -s 12 -n ${count} -q both`, target);
        if (round === 0) continue; // warms up
        compare("send", sent, published);
        compare("receive", received, consumed);
      }
    } finally {
      await target.stop();
    }
    const lines = Object.entries(ratios).map(([what, all]) => {
      const [rate, cpu] = [0, 1].map((part) => median(all.map((each) => each[part] ?? 0)).toFixed(2));
      return `${what}: ${rate} times the rate, ${cpu} times the CPU time a message`;
    });
    return { lines, met: undefined };
  },
};
