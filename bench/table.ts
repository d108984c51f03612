// The table: what our rows come to, min, median and max of the ratios of their rounds, and a verdict.
import type { Sample } from "./amqpload.ts";
import { type Bounds, median, type Row } from "./row.ts";

/** One round: both brokers, one after the other, and what the same messages cost the bus alone. */
export interface Round {
  readonly ours: Sample;
  readonly reference: Sample;
  readonly bus: Sample | undefined;
}

const COLUMNS: readonly string[] = [
  "row",
  "rounds",
  "ours a second",
  "throughput min/med/max (must)",
  "CPU a message min/med/max (must)",
  "ours µs (gateway + bus)",
  "reference µs",
  "bus alone µs",
  "ours : bus alone, CPU and rate",
  "verdict",
];
export const HEADER: readonly string[] = [`| ${COLUMNS.join(" | ")} |`, "|---".repeat(COLUMNS.length).concat("|")];

/** One line of the table. `gateways`: how many of our processes are, the first ones. */
export function toLine(row: Row, rounds: readonly Round[], gateways: number): string {
  if (rounds.length === 0) return `| ${row.name} | 0 ${"| ".repeat(COLUMNS.length - 3)}| failed |`;
  const of = (pick: (round: Round, at: number) => number): number[] => rounds.map(pick);
  const throughput = of(({ ours, reference }) => ours.perSecond / reference.perSecond);
  const cpu = of(({ ours, reference }) => ours.micros / Math.max(reference.micros, 1e-9));
  const latency = rounds.flatMap(({ ours, reference }) =>
    ours.confirmP50 === undefined || !reference.confirmP50 ? [] : [ours.confirmP50 / reference.confirmP50],
  );
  const own = of(({ ours }) => ours.microsOf.slice(0, gateways).reduce((sum, each) => sum + each, 0));
  const behind = of(({ ours }, at) => ours.micros - (own[at] ?? 0));
  const first =
    row.must.latency === undefined
      ? `${spread(throughput)}${bound("≥", row.must.throughput)}`
      : `p50 ${spread(latency)}${bound("≤", row.must.latency)}`;
  return `| ${[
    row.name,
    rounds.length,
    median(of(({ ours }) => ours.perSecond)).toFixed(0),
    first,
    `${spread(cpu)}${bound("≤", row.must.cpu)}`,
    `${micros(median(of(({ ours }) => ours.micros)))} (${micros(median(own))} + ${micros(median(behind))})`,
    micros(median(of(({ reference }) => reference.micros))),
    ...floor(rounds),
    verdict(row, median(throughput), median(cpu), median(latency)),
  ].join(" | ")} |`;
}

/** The bus alone, and how near we are to it. */
function floor(rounds: readonly Round[]): readonly [string, string] {
  const pairs = rounds.flatMap(({ ours, bus }) => (bus === undefined ? [] : [{ ours, bus }]));
  if (pairs.length === 0) return ["", ""];
  const cpu = median(pairs.map(({ ours, bus }) => ours.micros / Math.max(bus.micros, 1e-9)));
  const rate = median(pairs.map(({ ours, bus }) => ours.perSecond / bus.perSecond));
  return [micros(median(pairs.map(({ bus }) => bus.micros))), `${cpu.toFixed(2)}, ${rate.toFixed(2)}`];
}

/** The aim, the must, or which bound is missed. */
function verdict(row: Pick<Row, "must" | "aim">, throughput: number, cpu: number, latency: number): string {
  const missed = missing(row.must, throughput, cpu, latency);
  if (missed.length > 0) return `under must: ${missed.join(", ")}`;
  if (Object.keys(row.must).length === 0) return "reported";
  return missing(row.aim, throughput, cpu, latency).length === 0 ? "aim" : "must";
}

function missing(bounds: Bounds, throughput: number, cpu: number, latency: number): string[] {
  return [
    ...(throughput < (bounds.throughput ?? 0) ? ["throughput"] : []),
    ...(cpu > (bounds.cpu ?? Number.POSITIVE_INFINITY) ? ["CPU"] : []),
    ...(latency > (bounds.latency ?? Number.POSITIVE_INFINITY) ? ["latency"] : []),
  ];
}

function spread(values: readonly number[]): string {
  return [Math.min(...values), median(values), Math.max(...values)].map((value) => value.toFixed(2)).join("/");
}

function bound(sign: string, value: number | undefined): string {
  return value === undefined ? "" : ` (${sign} ${value})`;
}

function micros(value: number): string {
  return value < 100 ? value.toFixed(1) : value.toFixed(0);
}
