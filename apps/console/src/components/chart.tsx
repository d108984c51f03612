/** A chart over time. Screen readers skip it, since the same values are shown as figures beside it. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { clock } from "../words.ts";

export interface Series {
  readonly label: string;
  /** The CSS variable with its colour. */
  readonly color: string;
  readonly dash?: number[];
}

interface ChartProps {
  readonly series: readonly Series[];
  /** Seconds since the epoch, then the values of each series. */
  readonly data: readonly (readonly (number | null)[])[];
  /** Called with the index of the point under the pointer, or undefined when the pointer leaves. */
  readonly onPoint: (index: number | undefined) => void;
}

/** The shortest span of the time axis. */
const MIN_SPAN_SECONDS = 60;
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export function Chart({ series, data, onPoint }: ChartProps): JSX.Element {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(data);
  latest.current = data;

  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const dark = matchMedia("(prefers-color-scheme: dark)");
    const draw = (): void => {
      plot.current?.destroy();
      plot.current = new uPlot(options(series, element, onPoint), latest.current as uPlot.AlignedData, element);
    };
    const fit = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    draw();
    fit.observe(element);
    dark.addEventListener("change", draw);
    return () => {
      fit.disconnect();
      dark.removeEventListener("change", draw);
      plot.current?.destroy();
    };
  }, [series]);
  useEffect(() => plot.current?.setData(data as uPlot.AlignedData), [data]);

  return <div ref={place} class="chart" aria-hidden="true" />;
}

function options(series: readonly Series[], element: HTMLElement, onPoint: ChartProps["onPoint"]): uPlot.Options {
  const style = getComputedStyle(element);
  const color = (name: string): string => style.getPropertyValue(name);
  const axis = {
    font: `11px ${style.fontFamily}`,
    stroke: color("--faint"),
    grid: { stroke: color("--line"), width: 1 },
    ticks: { show: false },
  };
  return {
    width: element.clientWidth,
    height: element.clientHeight,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)] },
    scales: {
      // With a single sample uPlot would show a span of years.
      x: {
        range: ({ data: [times] }) => {
          const last = times.at(-1) ?? Date.now() / 1000;
          return [Math.min(times[0] ?? last, last - MIN_SPAN_SECONDS), last];
        },
      },
      y: { range: (_, __, most) => [0, Math.max(1, most * 1.1)] },
    },
    axes: [
      // The date that uPlot adds to the first label runs into the next one.
      { ...axis, grid: { show: false }, size: 28, gap: 10, space: 80, values: (_, times) => times.map(clock) },
      { ...axis, size: 44, values: (_, ticks) => ticks.map(COMPACT.format) },
    ],
    series: [
      {},
      ...series.map(({ label, color: name, dash }, place) => ({
        label,
        stroke: color(name),
        ...(place === 0 && { fill: `${color(name)}18` }),
        width: 2,
        points: { show: ({ data: [times] }: uPlot) => times.length === 1 },
        ...(dash === undefined ? {} : { dash }),
      })),
    ],
  };
}
