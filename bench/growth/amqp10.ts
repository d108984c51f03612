// What a message over AMQP 1.0 costs as connections or bodies grow: libqpid-proton sends, each message with its
// outcome, and then receives.
import type { ProtonLoad } from "../../e2e/clients/amqp10/proton-c/client.ts";
import { residentKib } from "../processes.ts";
import { sendAndReceive } from "../rows/amqp10.ts";
import { startOurs } from "../targets.ts";
import type { Curve, Series } from "./curve.ts";
import type { Growth } from "./growth.ts";

const MESSAGES = 50_000;
/** Most octets of a run. */
const OCTETS = 2e8;

interface Step extends Awaited<ReturnType<typeof sendAndReceive>> {
  readonly at: number;
  readonly mib: number;
}

/** `second`: the curve beside the rate. */
function growth(
  name: string,
  x: string,
  sizes: readonly number[],
  loadOf: (size: number) => ProtonLoad,
  second: (all: readonly Step[]) => Omit<Curve, "x">,
): Growth {
  const measure: Growth["measure"] = async (_, tell) => {
    const all: Step[] = [];
    for (const at of sizes) {
      const target = await startOurs();
      try {
        await sendAndReceive(target, loadOf(at)); // warms up
        const step = { at, ...(await sendAndReceive(target, loadOf(at))), mib: 0 };
        step.mib = residentKib(target.pids()[0] ?? 0) / 1024;
        const [sent, received] = [step.sent, step.received].map(
          ({ perSecond, micros }) => `${perSecond.toFixed(0)}/s, ${micros.toFixed(1)} µs a message`,
        );
        tell(`  ${at}: sent ${sent}; received ${received}; gateway ${step.mib.toFixed(0)} MiB`);
        all.push(step);
      } catch (error) {
        tell(`  ${at}: ${error instanceof Error ? error.message : error}`);
      } finally {
        await target.stop();
      }
    }
    const series = [
      line("sent", all, ({ sent }) => sent.perSecond),
      line("received", all, ({ received }) => received.perSecond),
    ];
    return [
      { title: `AMQP 1.0, ${x}: rate`, x, y: "messages a second", series },
      { x, ...second(all) },
    ];
  };
  return { name, measure };
}

function line(name: string, all: readonly Step[], of: (step: Step) => number): Series {
  return { name, points: all.map((step) => [step.at, of(step)]) };
}

const cost = (all: readonly Step[]): Omit<Curve, "x"> => ({
  title: "AMQP 1.0, connections: CPU a message (gateway and bus) and memory",
  y: "µs, MiB",
  series: [
    line("µs sent", all, ({ sent }) => sent.micros),
    line("µs received", all, ({ received }) => received.micros),
    line("MiB", all, ({ mib }) => mib),
  ],
});

const octets = (all: readonly Step[]): Omit<Curve, "x"> => ({
  title: "AMQP 1.0, octets of a body: octets a second, and memory of the gateway",
  y: "MiB a second, MiB",
  series: [
    line("MiB/s sent", all, ({ sent, at }) => (sent.perSecond * at) / 2 ** 20),
    line("MiB/s received", all, ({ received, at }) => (received.perSecond * at) / 2 ** 20),
    line("MiB of memory", all, ({ mib }) => mib),
  ],
});

const CONNECTIONS = [1, 10, 100, 1_000];
const SIZES = [12, 1_024, 16_384, 131_072, 1_048_576, 8_000_000];

export const GROWTHS_10: readonly Growth[] = [
  growth(
    "amqp10-connections",
    "connections",
    CONNECTIONS,
    (connections) => ({ count: MESSAGES, size: 1024, connections }),
    cost,
  ),
  growth(
    "amqp10-body",
    "octets of a body",
    SIZES,
    (size) => ({ count: Math.max(20, Math.min(MESSAGES, Math.round(OCTETS / size))), size }),
    octets,
  ),
];
