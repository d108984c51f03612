// What a confirm that survives a power cut costs: the default, AMQP_SYNC=always, and a quorum queue on one RabbitMQ node.
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs, startReference, type Target } from "../targets.ts";

/** The first load is the one that is judged. */
const LOADS = [
  { window: 1_000, messages: 45_000 },
  { window: 100, messages: 15_000 },
  { window: 1, messages: 1_000 },
] as const;
const MIN_RATIO = 0.3;

export function syncRow(withReference: boolean): OwnRow {
  return {
    name: "AMQP_SYNC=always: confirmed publish, 1 KiB",
    must: `at least ${MIN_RATIO} of the default's rate with a window of ${LOADS[0].window}`,
    measure: async (load, { rounds, scale, warmUpMs }): Promise<Finding> => {
      const targets: Target[] = [];
      const lines = [
        "| window | default | always | RabbitMQ quorum queue | always : default |",
        "|---|---|---|---|---|",
      ];
      const ratios: number[] = [];
      try {
        for (const AMQP_SYNC of ["interval", "always"]) targets.push(await startOurs({ env: { AMQP_SYNC } }));
        const reference = withReference ? startReference() : "--no-reference";
        if (typeof reference === "string") lines.unshift(`no reference: ${reference}`);
        else targets.push(reference);
        for (const { window, messages } of LOADS) {
          const call = `-m pub -y quorum -d -w ${window} -s 1024 -n ${Math.round(messages * scale)}`;
          for (const target of ratios.length === 0 ? targets : []) {
            for (const end = performance.now() + warmUpMs; performance.now() < end; ) await load.run(call, target);
          }
          const rates: [number[], number[], number[]] = [[], [], []];
          for (let round = 0; round < rounds; round++) {
            for (const [i, target] of targets.entries()) rates[i]?.push((await load.run(call, target)).perSecond);
          }
          const ratio = median(rates[1].map((rate, round) => rate / (rates[0][round] as number)));
          const cells = rates.map((each) => (each.length === 0 ? "-" : `${median(each).toFixed(0)}/s`));
          ratios.push(ratio);
          lines.push(`| ${window} | ${cells.join(" | ")} | ${ratio.toFixed(2)} |`);
        }
      } finally {
        for (const target of targets) await target.stop();
      }
      return { lines, met: (ratios[0] ?? 0) >= MIN_RATIO };
    },
  };
}
