// Stream queues beside RabbitMQ's streams over AMQP 0-9-1, and what waiting delayed messages cost other queues.
import { connect } from "amqplib";
import { type Finding, median, messageRow, type OwnRow, type Row } from "../row.ts";
import { startOurs } from "../targets.ts";

const STREAM = "-y stream -d -s 1024 -n {n}";
const EVEN = { throughput: 1 };
const WAITING_MESSAGES = 100_000;
const CONFIRM_WINDOW = 1_000;
const DAY_MS = 86_400_000;
const MIN_WAITING_RATIO = 0.95;

export const STREAM_QUEUES: readonly Row[] = [
  messageRow("stream queue: confirmed publish, window 1000, 1 KiB", `-m pub -w 1000 ${STREAM}`, 45_000, EVEN, EVEN),
  // NATS alone needs no acknowledgements for a replay, and the gateway sends it none.
  withFloor(
    ["-m pub -x -w 1000 -q replay", "-m con -f 1000 -q replay"].map((call) => `${call} ${STREAM}`),
    "-N",
  ),
];

function withFloor(calls: readonly string[], floorOption: string): Row {
  const row = (each: readonly string[]): Row =>
    messageRow("stream queue: replay, prefetch 1000, 1 KiB", each, 60_000, EVEN, EVEN);
  return { ...row(calls), floor: row(calls.map((call) => `${call} ${floorOption}`)).measure };
}

export const WAITING_DELAYS: OwnRow = {
  name: "delayed messages: a plain queue beside 100,000 waiting ones",
  must: `at least ${MIN_WAITING_RATIO} of its rate without them`,
  measure: async (load, { rounds, scale }): Promise<Finding> => {
    const env = { AMQP_PROFILE: "rabbitmq" };
    const [without, beside] = [await startOurs({ env }), await startOurs({ env })];
    const call = `-m flow -d -w 1000 -f 100 -s 1024 -n ${Math.round(45_000 * scale)}`;
    const rates: (readonly [number, number])[] = [];
    try {
      const perSecond = await delayMany(beside.gateway.url);
      // The first quarter warms up.
      for (let round = 0; round < 4 * rounds; round++)
        rates.push([(await load.run(call, beside)).perSecond, (await load.run(call, without)).perSecond]);
      const counted = rates.slice(rounds);
      const ratio = median(counted.map(([one, other]) => one / other));
      const [first, second] = ([0, 1] as const).map((side) => Math.round(median(counted.map((pair) => pair[side]))));
      const lines = [
        `with : without = ${ratio.toFixed(3)} (${first} and ${second} messages/s)`,
        `the delayed messages were confirmed at ${Math.round(perSecond)} a second`,
      ];
      return { lines, met: ratio >= MIN_WAITING_RATIO };
    } finally {
      await Promise.all([without.stop(), beside.stop()]);
    }
  },
};

/** Resolves to the messages a second. */
async function delayMany(url: string): Promise<number> {
  const connection = await connect(url, { noDelay: true });
  try {
    const channel = await connection.createConfirmChannel();
    await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
    const [body, start] = [Buffer.alloc(1_024), performance.now()];
    for (let sent = 1; sent <= WAITING_MESSAGES; sent++) {
      channel.publish("later", "", body, { headers: { "x-delay": DAY_MS + sent } });
      if (sent % CONFIRM_WINDOW === 0) await channel.waitForConfirms();
    }
    return (WAITING_MESSAGES * 1_000) / (performance.now() - start);
  } finally {
    await connection.close();
  }
}
