// A queue with ready messages and a consumer with credit delivers, and a due message arrives, within 30 s in which NATS
// is healthy and has room. The gateways' own warnings are the evidence.
import type { Fault } from "./history.ts";
import type { Violation } from "./violation.ts";

const STALL_MS = 30_000;
/** The start of each warning, and of the line that ends it. */
const ALARMS = [
  ["a queue is stalled", "a queue is no longer stalled"],
  ["a due message is more than 30 s late", "due messages are no longer late"],
] as const;

export interface LogEntry {
  readonly gateway: number;
  readonly at: number;
  /** A line of JSON. */
  readonly text: string;
}

export function nothingStalls(logs: readonly LogEntry[], faults: readonly Fault[]): Violation[] {
  const lines = logs.map(({ gateway, at, text }) => {
    const { msg, vhost, queue, exchange, entity } = JSON.parse(text) as Record<string, string | undefined>;
    return { gateway, at, msg: msg ?? "", name: JSON.stringify({ vhost, queue, exchange, entity }) };
  });
  const outages = faults.filter(({ target }) => target < 0);
  return ALARMS.flatMap(([raised, cleared]) =>
    lines
      .filter(({ msg }) => msg.startsWith(raised))
      .flatMap(({ gateway, at, name }) => {
        const clearing = lines.find(
          (line) => line.at >= at && line.gateway === gateway && line.name === name && line.msg.startsWith(cleared),
        );
        const exits = faults.filter(
          ({ kind, target, from }) =>
            target === gateway && from >= at && (kind === "gateway-kill" || kind === "gateway-restart"),
        );
        const until = Math.min(clearing?.at ?? lines.at(-1)?.at ?? at, ...exits.map(({ from }) => from));
        const isProven = hasHealthyPeriod(at - STALL_MS, until, outages);
        return isProven ? [{ law: "nothing stalls", text: `gateway ${gateway}: ${raised} (${name})`, at }] : [];
      }),
  );
}

/** Whether the interval contains {@link STALL_MS} without an outage. */
function hasHealthyPeriod(from: number, until: number, outages: readonly Fault[]): boolean {
  const starts = [from, ...outages.map((outage) => outage.until).filter((end) => end > from)];
  return starts.some(
    (start) =>
      start + STALL_MS <= until && !outages.some((outage) => outage.until > start && outage.from < start + STALL_MS),
  );
}
