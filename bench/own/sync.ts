// What a confirm that survives a power cut costs: each value of AMQP_SYNC, and a quorum queue on one RabbitMQ node.
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs, startReference, type Target } from "../targets.ts";

/** `target`: the default's rate as a multiple of RabbitMQ's. */
const LOADS = [
  { window: 1_000, messages: 45_000, target: 2 },
  { window: 100, messages: 15_000, target: 1.2 },
  { window: 1, messages: 1_000, target: 0.9 },
] as const;
const MODES = ["confirm", "interval", "always"] as const;
/** A median this close to its target counts as met. */
const TOLERANCE = 0.9;

export function syncRow(withReference: boolean): OwnRow {
  return {
    name: "AMQP_SYNC: confirmed persistent publish, 1 KiB",
    must: `by default ${LOADS.map(({ window, target }) => `${target} of RabbitMQ's rate at window ${window}`).join(", ")}`,
    measure: async (load, { rounds, scale, warmUpMs }): Promise<Finding> => {
      const targets: Target[] = [];
      const lines = [
        `| window | ${MODES.join(" | ")} | RabbitMQ quorum queue | confirm : RabbitMQ |`,
        "|---|---|---|---|---|---|",
      ];
      let met = true;
      try {
        for (const AMQP_SYNC of MODES) targets.push(await startOurs({ env: { AMQP_SYNC } }));
        const reference = withReference ? startReference() : "--no-reference";
        if (typeof reference === "string") lines.unshift(`no reference: ${reference}`);
        else targets.push(reference);
        for (const { window, messages, target: wanted } of LOADS) {
          const call = `-m pub -y quorum -d -w ${window} -s 1024 -n ${Math.round(messages * scale)}`;
          for (const target of window === LOADS[0].window ? targets : []) {
            for (const end = performance.now() + warmUpMs; performance.now() < end;) await load.run(call, target);
          }
          const rates: [number[], number[], number[], number[]] = [[], [], [], []];
          for (let round = 0; round < rounds; round++) {
            for (const [i, target] of targets.entries()) rates[i]?.push((await load.run(call, target)).perSecond);
          }
          const ratios = rates[3].map((rate, round) => (rates[0][round] as number) / rate);
          const cells = rates.map((each) => (each.length === 0 ? "-" : `${median(each).toFixed(0)}/s`));
          met &&= ratios.length > 0 && median(ratios) >= wanted * TOLERANCE;
          lines.push(`| ${window} | ${cells.join(" | ")} | ${ratios.length === 0 ? "-" : median(ratios).toFixed(2)} |`);
        }
      } finally {
        for (const target of targets) await target.stop();
      }
      return { lines, met };
    },
  };
}
