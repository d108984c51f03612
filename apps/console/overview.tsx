/** The overview: rates, totals, gateways, and recent refusals of clients. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { GatewayNode, Overview as OverviewData, Refusal } from "./api.ts";
import { useCapabilities } from "./capabilities.ts";
import { Chart, type Series } from "./chart.tsx";
import { DEPTH, History } from "./history.tsx";
import { useLive } from "./live.ts";
import { type Column, noneOf, Table, Totals, Trouble, Waiting } from "./table.tsx";
import { count, duration, octets, rate } from "./words.ts";

const POLL_INTERVAL_MS = 2_000;
/** Ten minutes. */
const MAX_SAMPLES = 300;

/** Each with what it counts in the API's `message_stats`. */
const RATES: readonly (Series & { readonly of: readonly string[] })[] = [
  { label: "Published", of: ["publish"], color: "--blue" },
  { label: "Delivered", of: ["deliver_get"], color: "--green" },
  { label: "Acknowledged", of: ["ack"], color: "--amber", dash: [6, 4] },
  { label: "Redelivered", of: ["redeliver"], color: "--violet", dash: [2, 3] },
  { label: "Unroutable", of: ["return_unroutable", "drop_unroutable"], color: "--red", dash: [10, 3, 2, 3] },
];

function ratesOf({ message_stats: stats }: OverviewData): readonly number[] {
  const one = (name: string): number => {
    const details = stats[`${name}_details`];
    return typeof details === "object" ? details.rate : 0;
  };
  return RATES.map(({ of }) => of.reduce((all, name) => all + one(name), 0));
}

/** The latest samples, oldest first: times, and the values of each rate. */
let history: readonly (readonly number[])[] = [[], ...RATES.map(() => [])];

let depths: readonly Readonly<Record<string, number>>[] = [];

export function Overview(): JSX.Element {
  const { data, error } = useLive<OverviewData>("overview", POLL_INTERVAL_MS);
  const isMonitor = useCapabilities().tags.some((tag) => tag === "monitoring" || tag === "administrator");
  const nodes = useLive<readonly GatewayNode[]>(isMonitor ? "nodes" : undefined, 2 * POLL_INTERVAL_MS);
  const [samples, setSamples] = useState(history);
  const [points, setPoints] = useState(depths);
  useEffect(() => {
    const { messages_ready: ready, messages_unacknowledged: unacked = 0 } = data?.queue_totals ?? {};
    if (typeof ready !== "number") return;
    depths = [...depths.slice(1 - MAX_SAMPLES), { time: Date.now(), ready, unacked }];
    setPoints(depths);
  }, [data]);
  const answers = useRef(0);
  useEffect(() => {
    // A rate is taken between two requests, so the first answer has none.
    if (data === undefined || ++answers.current === 1) return;
    const now = [Date.now() / 1000, ...ratesOf(data)];
    history = history.map((values, place) => [...values.slice(1 - MAX_SAMPLES), now[place] ?? 0]);
    setSamples(history);
  }, [data]);
  if (data === undefined) return <Waiting error={error} />;
  const rates = ratesOf(data);
  const { queue_totals: messages, object_totals: things } = data;
  const totals: readonly (readonly [string, number | null])[] = [
    ["Messages ready", messages.messages_ready],
    ["Unacknowledged", messages.messages_unacknowledged],
    ["Queues", things.queues],
    ["Consumers", things.consumers],
    ["Connections", things.connections],
    ["Channels", things.channels],
  ];
  return (
    <>
      <Trouble error={error} />
      <div class="tools">amqp {data.product_version}</div>
      <Totals totals={totals.map(([name, value]) => [name, count(value)])} />
      <section>
        <h2>Messages a second</h2>
        <div class="rates">
          <Chart series={RATES} data={samples} />
          <dl>
            {RATES.map(({ label, color }, place) => (
              <div key={label}>
                <dt class={`key ${color.slice(2)}`}>{label}</dt>
                <dd>{samples[0]?.length === 0 ? "…" : rate(rates[place] ?? 0)}</dd>
              </div>
            ))}
          </dl>
        </div>
      </section>
      <section>
        <History title="Depth of all queues" lines={DEPTH} points={points} />
      </section>
      <section>
        <h2>Recent refusals</h2>
        <Table
          caption="Recent refusals"
          columns={REFUSALS}
          items={data.refusals}
          none="No client was refused anything since the gateways started."
        />
      </section>
      {isMonitor && (
        <section>
          <h2>Gateways</h2>
          <Trouble error={nodes.error} />
          <Table caption="Gateways" columns={NODES} items={nodes.data ?? []} none={noneOf(nodes, "None answers.")} />
        </section>
      )}
    </>
  );
}

const REFUSALS: readonly Column<Refusal>[] = [
  { title: "Ago", isNumber: true, cell: ({ time }) => duration(Date.now() - time) },
  { title: "Error", cell: ({ code, name }) => <span class="whole">{`${code} ${name}`}</span> },
  { title: "What the client was told", cell: ({ text }) => <span class="long">{text}</span> },
  { title: "User", cell: ({ user }) => user },
  { title: "Address", cell: ({ peer }) => <span class="whole">{peer}</span> },
];

const NODES: readonly Column<GatewayNode>[] = [
  { title: "Process", cell: ({ name }) => name },
  { title: "Running for", isNumber: true, cell: ({ uptime }) => duration(uptime) },
  { title: "Memory", isNumber: true, cell: ({ mem_used: used }) => octets(used) },
  { title: "Topology leader", cell: ({ leads }) => (leads ? "yes" : "") },
];
