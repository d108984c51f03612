/** The flags and arguments of a queue or exchange as short badges. A badge's tooltip has the whole argument. */
import type { JSX } from "preact";
import { count, duration, named, octets, plain } from "../words.ts";

const time = (value: number): string => (value % 1_000 === 0 ? duration(value) : `${count(value)} ms`);

/** The formats, by an argument's name without `x-`, which is also its key in a policy. */
const NUMBERS: ReadonlyMap<string, (value: number) => string> = new Map([
  ["message-ttl", (value: number) => `TTL ${time(value)}`],
  ["expires", (value) => `expires ${time(value)}`],
  ["max-length", (value) => `max ${count(value)}`],
  ["max-length-bytes", (value) => `max ${octets(value)}`],
  ["max-priority", (value) => `priority ${value}`],
  ["delivery-limit", (value) => `limit ${value}`],
]);

/** An empty label shows the value. */
const LABELS: ReadonlyMap<string, string> = new Map([
  ["queue-type", ""],
  ["overflow", ""],
  ["delayed-type", ""],
  ["dead-letter-strategy", ""],
  ["dead-letter-exchange", "DLX"],
  ["dead-letter-routing-key", "DLK"],
  ["alternate-exchange", "AE"],
]);

function labelOf(name: string, value: unknown): string {
  const key = name.replace(/^x-/, "");
  const format = NUMBERS.get(key);
  if (format !== undefined && typeof value === "number") return format(value);
  return LABELS.has(key) ? LABELS.get(key) || plain(value) : key;
}

interface BadgesProps {
  /** The names of the flags that are set are shown. */
  readonly flags: Readonly<Record<string, boolean>>;
  readonly values: Readonly<Record<string, unknown>>;
}

export function Badges({ flags, values }: BadgesProps): JSX.Element {
  return (
    <span class="badges">
      {Object.keys(flags)
        .filter((name) => flags[name])
        .map((name) => (
          <span key={name} class="badge">
            {name}
          </span>
        ))}
      {Object.entries(values).map(([name, value]) => (
        <abbr key={name} class="badge" title={named({ [name]: value })}>
          {labelOf(name, value)}
        </abbr>
      ))}
    </span>
  );
}
