/** Draws where an exchange's messages come from and go to. The table of bindings beside it has the same as text. */
import type { JSX } from "preact";
import type { Binding } from "../api/api.ts";
import { linkTo } from "../route.ts";
import { named } from "../words.ts";

interface DrawingProps {
  readonly vhost: string;
  readonly name: string;
  readonly incoming: readonly Binding[];
  readonly outgoing: readonly Binding[];
  readonly alternate: string | undefined;
  /** The queues that the tested routing key reaches. */
  readonly reached: readonly string[];
}

interface End {
  readonly name: string;
  readonly kind: string;
  readonly keys: string[];
}

const MAX_ENDS = 12;
const MAX_LABEL_CHARS = 22;
const ROW_HEIGHT_PX = 46;
const BOX = { width: 190, height: 32 } as const;
const COLUMN_GAP_PX = 250;

export function RoutesDrawing({ vhost, name, incoming, outgoing, alternate, reached }: DrawingProps): JSX.Element {
  const isReached = (end: End): boolean => end.kind === "queue" && reached.includes(end.name);
  const all = endsOf(outgoing, (binding) => [binding.destination, binding.destination_type]);
  if (alternate !== undefined) all.unshift({ name: alternate, kind: "exchange", keys: ["(alternate)"] });
  const right = (all.length > MAX_ENDS ? all.toSorted((a, b) => +isReached(b) - +isReached(a)) : all).slice(
    0,
    MAX_ENDS,
  );
  const left = endsOf(incoming, (binding) => [binding.source, "exchange"]).slice(0, MAX_ENDS);
  const height = ROW_HEIGHT_PX * Math.max(1, left.length, right.length);
  const middle = left.length === 0 ? 1 : 1 + BOX.width + COLUMN_GAP_PX;
  const width = middle + 2 * BOX.width + COLUMN_GAP_PX + 2;
  const yOf = (place: number, count: number): number => height / 2 + ROW_HEIGHT_PX * (place - (count - 1) / 2);
  const box = (end: Omit<End, "keys">, x: number, y: number): JSX.Element => (
    <a href={linkTo(`${end.kind}s`, vhost, end.name)} aria-label={`${end.kind} ${shorten(end.name)}`}>
      <title>{end.name}</title>
      <rect class={end.kind} x={x} y={y - BOX.height / 2} {...BOX} rx={end.kind === "queue" ? 4 : 16} />
      <text x={x + BOX.width / 2} y={y + 4} text-anchor="middle">
        {shorten(end.name)}
      </text>
    </a>
  );
  const [from, to, center] = [middle + BOX.width, middle + BOX.width + COLUMN_GAP_PX, height / 2];
  return (
    <section class="scroll drawing" aria-label="Drawing of the routes" tabindex={0}>
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: the section names it, and a title would cover every box as a tooltip */}
      <svg width={width} height={height}>
        {left.map((end, place) => {
          const y = yOf(place, left.length);
          return (
            <g key={end.name}>
              <path
                d={`M${1 + BOX.width} ${y}H${middle - 70}C${middle - 30} ${y} ${middle - 40} ${center} ${middle} ${center}m-7 -4l7 4l-7 4`}
              />
              <text class="edge" x={BOX.width + 10} y={y - 6}>
                {shorten(end.keys.join(", "))}
              </text>
              {box(end, 1, y)}
            </g>
          );
        })}
        {right.map((end, place) => {
          const y = yOf(place, right.length);
          return (
            <g key={`${end.kind} ${end.name} ${place}`} class={isReached(end) ? "reached" : undefined}>
              <path
                d={`M${from} ${center}C${from + 40} ${center} ${from + 30} ${y} ${from + 70} ${y}H${to}m-7 -4l7 4l-7 4`}
              />
              <text class="edge" x={to - 12} y={y - 6} text-anchor="end">
                {shorten(end.keys.join(", "))}
              </text>
              {box(end, to, y)}
            </g>
          );
        })}
        {box({ name, kind: "exchange" }, middle, center)}
      </svg>
      {all.length > MAX_ENDS && <p>The first {MAX_ENDS} destinations are drawn.</p>}
    </section>
  );
}

/** Joins the bindings that have the same other end. */
function endsOf(bindings: readonly Binding[], other: (binding: Binding) => readonly [string, End["kind"]]): End[] {
  const ends = new Map<string, End>();
  for (const binding of bindings) {
    const [name, kind] = other(binding);
    const end = ends.get(`${kind} ${name}`) ?? { name, kind, keys: [] };
    end.keys.push([binding.routing_key, named(binding.arguments)].filter(Boolean).join(" "));
    ends.set(`${kind} ${name}`, end);
  }
  return [...ends.values()];
}

function shorten(text: string): string {
  return text.length > MAX_LABEL_CHARS ? `${text.slice(0, MAX_LABEL_CHARS - 1)}…` : text;
}
