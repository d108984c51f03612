/** The charts of a queue's recent history, each with its latest figures beside it. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Point, Sample } from "./api.ts";
import { Chart, type Series } from "./chart.tsx";
import { useLive } from "./live.ts";
import { rate } from "./words.ts";

type Line = Series & { readonly of: string };

export const DEPTH: readonly Line[] = [
  { label: "Ready", of: "ready", color: "--blue" },
  { label: "Unacknowledged", of: "unacked", color: "--amber", dash: [6, 4] },
];

const RATES: readonly Line[] = [
  { label: "Incoming", of: "publish", color: "--blue" },
  { label: "Delivered", of: "deliver_get", color: "--green" },
  { label: "Acknowledged", of: "ack", color: "--amber", dash: [6, 4] },
  { label: "Redelivered", of: "redeliver", color: "--violet", dash: [2, 3] },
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
    <nav class="tabs spans" aria-label="Time span of the charts">
      {SPANS.filter(([, each]) => each <= longestMs).map(([label, each]) => (
        <button type="button" key={label} aria-pressed={each === spanMs} onClick={() => setSpan(each)}>
          {label}
        </button>
      ))}
    </nav>
  );
  return [spanMs, buttons];
}

/** The points of the latest span. An unchanged stretch has only its ends, so the last earlier point moves to the span's start. */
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
        <History title="Depth" lines={depth} points={shown} />
        <History title="Messages a second" lines={RATES} points={shown.filter((point) => "publish" in point)} />
      </div>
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
    ...lines.map(({ of }) => points.map((point) => point[of] ?? 0)),
  ];
  const latest = points.at(-1);
  return (
    <div>
      <h2>{title}</h2>
      <div class="rates small">
        <Chart series={lines} data={data} />
        <dl>
          {lines.map(({ label, of, color }) => (
            <div key={label}>
              <dt class={`key ${color.slice(2)}`}>{label}</dt>
              <dd>{latest === undefined ? "…" : rate(latest[of] ?? 0)}</dd>
            </div>
          ))}
        </dl>
      </div>
    </div>
  );
}
