// The features of the RabbitMQ profile, and what the profile costs an application that uses none of them.
import { type Finding, loadRow, median, type OwnRow, type Row } from "../row.ts";
import { startOurs } from "../targets.ts";

const FLOW = "-m flow -d -w 1000 -f 100 -s 1024";
const MESSAGES = 45_000;
const MIN_UNUSED_RATIO = 0.97;

function flow(through: string, options: string, throughput: number): Row {
  return loadRow(
    `profile: publish + consume + ack, ${through}`,
    `${FLOW} ${options} -n {n}`,
    MESSAGES,
    { throughput },
    { throughput },
  );
}

export const PROFILE: readonly Row[] = [
  flow("exchange chain", "-u chain -e chain -E fanout", 1.5),
  flow("drop-head queue", "-u limit", 1.5),
  flow("five priorities", "-u priority", 1),
];

export const UNUSED_PROFILE: OwnRow = {
  name: "profile: no feature in use",
  must: `at least ${MIN_UNUSED_RATIO} of the default's rate`,
  measure: async (load, { rounds, scale }): Promise<Finding> => {
    const [plain, profile] = [await startOurs(), await startOurs({ env: { AMQP_PROFILE: "rabbitmq" } })];
    const call = `${FLOW} -n ${Math.round(MESSAGES * scale)}`;
    const ratios: number[] = [];
    try {
      // The first quarter warms up. So small a difference needs more rounds than other rows.
      for (let round = 0; round < 4 * rounds; round++)
        ratios.push((await load.run(call, profile)).perSecond / (await load.run(call, plain)).perSecond);
    } finally {
      await Promise.all([plain.stop(), profile.stop()]);
    }
    const ratio = median(ratios.slice(rounds));
    return { lines: [`profile : default = ${ratio.toFixed(3)}`], met: ratio >= MIN_UNUSED_RATIO };
  },
};
