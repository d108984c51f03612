/** The overview: rates, totals, gateways, and recent refusals of clients. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Entity, GatewayNode, Overview as OverviewData, Point, Refusal } from "./api.ts";
import { useCapabilities } from "./capabilities.ts";
import { Chart, type Series } from "./chart.tsx";
import { DEPTH, History, lastSpan, useSpan } from "./history.tsx";
import { useLive } from "./live.ts";
import { type Column, noneOf, Table, Totals, Trouble, Waiting } from "./table.tsx";
import { count, duration, octets, rate } from "./words.ts";

const POLL_INTERVAL_MS = 2_000;
/** The page's own points reach back further than the gateway's history can be old. */
const LIVE_MS = 120_000;
const HISTORY_INTERVAL_MS = 60_000;

/** Each with what it counts in the API's `message_stats`. */
const RATES: readonly (Series & { readonly of: readonly string[] })[] = [
  { label: "Published", of: ["publish"], color: "--blue" },
  { label: "Delivered", of: ["deliver_get"], color: "--green" },
  { label: "Acknowledged", of: ["ack"], color: "--amber", dash: [6, 4] },
  { label: "Redelivered", of: ["redeliver"], color: "--violet", dash: [2, 3] },
  { label: "Unroutable", of: ["return_unroutable", "drop_unroutable"], color: "--red", dash: [10, 3, 2, 3] },
];

const ENTITY_DEPTH: typeof DEPTH = [
  { label: "Active", of: "active", color: "--blue" },
  { label: "Dead letters", of: "dead_letters", color: "--red", dash: [6, 4] },
];

function ratesOf({ message_stats: stats }: OverviewData): Point {
  const one = (name: string): number => {
    const details = stats[`${name}_details`];
    return typeof details === "object" ? details.rate : 0;
  };
  return Object.fromEntries(RATES.flatMap(({ of }) => of.map((name) => [name, one(name)])));
}

const sum = (values: readonly (number | undefined)[]): number =>
  values.reduce<number>((all, value = 0) => all + value, 0);

/** The gateway's history, continued with each new answer. */
function usePoints(data: OverviewData | undefined, entities: Point | undefined): readonly Point[] {
  const { data: earlier = [] } = useLive<readonly Point[]>("overview/history", HISTORY_INTERVAL_MS);
  const [live, setLive] = useState<readonly Point[]>([]);
  const answers = useRef(0);
  useEffect(() => {
    if (data === undefined) return;
    const { messages_ready: ready, messages_unacknowledged: unacked } = data.queue_totals;
    // A rate is taken between two requests, so the first answer has none.
    const point = {
      time: Date.now(),
      ...(ready !== null && { ready, unacked }),
      ...(++answers.current > 1 && ratesOf(data)),
      ...entities,
    };
    setLive((points) => [...points.filter(({ time = 0 }) => time > point.time - LIVE_MS), point]);
  }, [data]);
  const end = live[0]?.time ?? Date.now();
  return [...earlier.filter(({ time = 0 }) => time < end), ...live];
}

export function Overview(): JSX.Element {
  const { data, error } = useLive<OverviewData>("overview", POLL_INTERVAL_MS);
  const { tags, servicebus } = useCapabilities();
  const isMonitor = tags.some((tag) => tag === "monitoring" || tag === "administrator");
  const nodes = useLive<readonly GatewayNode[]>(isMonitor ? "nodes" : undefined, 2 * POLL_INTERVAL_MS);
  const entitiesPath = servicebus ? "servicebus?columns=active,scheduled,dead_letters" : undefined;
  const { data: entities } = useLive<readonly Entity[]>(entitiesPath, 2 * POLL_INTERVAL_MS);
  const held = (state: "active" | "scheduled" | "dead_letters"): number =>
    sum(entities?.map((entity) => entity[state]) ?? []);
  const points = usePoints(data, entities && { active: held("active"), dead_letters: held("dead_letters") });
  const [spanMs, spanButtons] = useSpan(86_400_000);
  if (data === undefined) return <Waiting error={error} />;
  const having = (name: string): readonly Point[] =>
    lastSpan(
      points.filter((point) => name in point),
      spanMs,
    );
  const rated = having("publish");
  const rates = RATES.map(({ of }) => rated.map((point) => sum(of.map((name) => point[name]))));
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
      <section>
        <div class="tools">amqp {data.product_version}</div>
        <Totals totals={totals.map(([name, value]) => [name, count(value)])} />
      </section>
      {entities && (
        <section>
          <Totals
            totals={[
              ["Service Bus entities", count(entities.length)],
              ["Active in entities", count(held("active"))],
              ["Scheduled in entities", count(held("scheduled"))],
              ["Dead-lettered in entities", count(held("dead_letters"))],
            ]}
          />
        </section>
      )}
      <section>
        {spanButtons}
        <h2>Messages a second</h2>
        <div class="rates">
          <Chart series={RATES} data={[rated.map(({ time = 0 }) => time / 1000), ...rates]} />
          <dl>
            {RATES.map(({ label, color }, place) => (
              <div key={label}>
                <dt class={`key ${color.slice(2)}`}>{label}</dt>
                <dd>{rated.length === 0 ? "…" : rate(rates[place]?.at(-1) ?? 0)}</dd>
              </div>
            ))}
          </dl>
        </div>
      </section>
      <section>
        <History title="Depth of all queues" lines={DEPTH} points={having("ready")} />
      </section>
      {entities && (
        <section>
          <History title="Depth of all Service Bus entities" lines={ENTITY_DEPTH} points={having("active")} />
        </section>
      )}
      <section>
        <h2>Recent refusals</h2>
        <Table
          caption="Recent refusals"
          columns={REFUSALS}
          items={data.refusals}
          none="No client has received an error after its login."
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
