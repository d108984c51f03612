/** The charts of a queue's recent history, each with its latest figures beside it. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { MessageStats, Point, Sample } from "../api/api.ts";
import { useLive } from "../api/live.ts";
import { clock, rate } from "../words.ts";
import { Chart, type Series } from "./chart.tsx";
import { ratesOf } from "./columns.tsx";

export type Line = Series & { readonly of: string };

export const DEPTH: readonly Line[] = [
  { label: "Ready", of: "ready", color: "--blue" },
  { label: "Unacknowledged", of: "unacked", color: "--amber", dash: [6, 4] },
];

export const ENTITY_DEPTH: typeof DEPTH = [
  { label: "Active", of: "active", color: "--blue" },
  { label: "Dead letters", of: "dead_letters", color: "--red", dash: [6, 4] },
];

export const RATES: readonly Line[] = [
  { label: "Incoming", of: "publish", color: "--blue" },
  { label: "Delivered", of: "deliver_get", color: "--green" },
  { label: "Acknowledged", of: "ack", color: "--amber", dash: [6, 4] },
  { label: "Redelivered", of: "redeliver", color: "--violet", dash: [2, 3] },
  { label: "Dead-lettered", of: "dead_letter", color: "--faint", dash: [4, 2] },
  { label: "Discarded", of: "discard", color: "--red" },
];

const SPANS = [
  ["10 minutes", 600_000],
  ["1 hour", 3_600_000],
  ["1 day", 86_400_000],
] as const;

/** The time that charts reach back, with the buttons that choose it. */
export function useSpan(longestMs: number): readonly [spanMs: number, buttons: JSX.Element] {
  const [spanMs, setSpan] = useState<number>(SPANS[0][1]);
  const buttons = (
    <div class="tools">
      <h2>Activity</h2>
      <nav class="choices" aria-label="Time span of the charts">
        {SPANS.filter(([, each]) => each <= longestMs).map(([label, each]) => (
          <button type="button" key={label} aria-pressed={each === spanMs} onClick={() => setSpan(each)}>
            {label}
          </button>
        ))}
      </nav>
    </div>
  );
  return [spanMs, buttons];
}

/**
 * The points of the latest span. An unchanged stretch has only its ends, so the last earlier point moves to the span's
 * start.
 */
export function lastSpan(points: readonly Point[], spanMs: number): readonly Point[] {
  const start = (points.at(-1)?.time ?? 0) - spanMs;
  const first = Math.max(0, points.findIndex(({ time = 0 }) => time > start) - 1);
  return points.slice(first).map((point) => ({ ...point, time: Math.max(start, point.time ?? 0) }));
}

export function QueueHistory({ path }: { readonly path: string }): JSX.Element {
  const { data = [] } = useLive<readonly Sample[]>(`${path}/history`, 5_000);
  return <DepthAndRates depth={DEPTH} points={data.map(({ rates, ...depths }) => ({ ...depths, ...rates }))} />;
}

export function DepthAndRates({ depth, points }: { depth: readonly Line[]; points: readonly Point[] }): JSX.Element {
  const [spanMs, buttons] = useSpan(3_600_000);
  const shown = lastSpan(points, spanMs);
  return (
    <section>
      {buttons}
      <div class="pair">
        <History title="Queued messages" lines={depth} points={shown} />
        <History title="Messages per second" lines={RATES} points={shown.filter((point) => "publish" in point)} />
      </div>
    </section>
  );
}

export const UNROUTABLE: readonly Line[] = [
  { label: "Unroutable, returned", of: "return_unroutable", color: "--violet", dash: [2, 3] },
  { label: "Unroutable, discarded", of: "drop_unroutable", color: "--red" },
];

/** Charts the rates of objects of which the gateway keeps no history: the chart begins when the view opens. */
export function LiveRates({
  lines,
  of,
}: {
  lines: readonly Line[];
  of: { readonly message_stats?: MessageStats | undefined };
}): JSX.Element {
  const [points, setPoints] = useState<readonly Point[]>([]);
  useEffect(
    () =>
      setPoints((earlier) => lastSpan([...earlier, { ...ratesOf(of.message_stats), time: Date.now() }], SPANS[0][1])),
    [of],
  );
  return (
    <section>
      <History title="Messages per second since this view was opened" lines={lines} points={points} />
    </section>
  );
}

interface HistoryProps {
  readonly title: string;
  readonly lines: readonly Line[];
  /** Each has a `time` in milliseconds, and a value for each line. */
  readonly points: readonly Readonly<Record<string, number>>[];
}

export function History({ title, lines, points }: HistoryProps): JSX.Element {
  const data = [
    points.map(({ time = 0 }) => time / 1000),
    // Lines that stay at zero would cover each other, so only the first of a chart is drawn then.
    ...lines.map(({ of }, place) => {
      const isDrawn = place === 0 || points.some((point) => point[of]);
      return points.map((point) => (isDrawn ? (point[of] ?? 0) : null));
    }),
  ];
  const [pointed, setPointed] = useState<number>();
  const latest = points.at(pointed ?? -1);
  return (
    <div class="card">
      <h2>
        {title} {pointed !== undefined && latest && <small>at {clock((latest.time ?? 0) / 1000)}</small>}
      </h2>
      <Chart series={lines} data={data} onPoint={setPointed} />
      <dl class="legend">
        {lines.map(({ label, of, color }) => (
          <div key={label}>
            <dt class={`key ${color.slice(2)}`}>{label}</dt>
            <dd>{latest === undefined ? "…" : rate(latest[of] ?? 0)}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}
