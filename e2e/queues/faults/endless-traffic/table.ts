// The table of operations beside traffic that never ends. The test beside it checks that each operation ends, and
// bench/progress measures how long it waits.
import { SEED } from "../../../harness/long-run.ts";
import { randomOf } from "../../../harness/random.ts";
import type { Settings, Site } from "../../../harness/sites/distant.ts";
import { BACKGROUNDS, type Background, PREFETCH, QUEUES } from "./backgrounds.ts";
import { OPERATIONS, type Operation, QUIET, type Run } from "./operations.ts";

const REPEATS = 9;

export interface Row {
  readonly background: keyof typeof BACKGROUNDS;
  readonly settings: Settings;
  readonly operations: readonly string[];
}

const REPORTED: readonly Row[] = [
  {
    background: "workers that keep up",
    settings: { profile: "hip", distanceMs: 5, gateways: 1 },
    operations: ["purge", "delete"],
  },
  {
    background: "a retry loop",
    settings: { profile: "rabbitmq", distanceMs: 0, gateways: 1 },
    operations: ["confirm", "confirm over AMQP 1.0", "close", "unbind"],
  },
  {
    background: "a retry loop",
    settings: { profile: "rabbitmq", distanceMs: 0, gateways: 2 },
    operations: ["repeated bind of exchanges", "repeated bind", "new bind", "declare", "unbind"],
  },
  {
    background: "dead letters into a stream queue",
    settings: { profile: "rabbitmq", distanceMs: 0, gateways: 1 },
    operations: ["confirm", "commit"],
  },
  {
    background: "a retry loop",
    settings: { profile: "hip", distanceMs: 10, gateways: 1, env: { AMQP_STREAM_MAX_BYTES: "100MiB" } },
    operations: ["commit over AMQP 1.0"],
  },
  {
    background: "a flood of expiring messages",
    settings: { profile: "hip", distanceMs: 5, gateways: 2 },
    operations: ["count"],
  },
  {
    background: "a flood beyond its queue's time to live",
    settings: { profile: "rabbitmq", distanceMs: 0, gateways: 1 },
    operations: ["delivery", "confirm"],
  },
  {
    background: "a full target with a steady worker",
    settings: { profile: "rabbitmq", distanceMs: 5, gateways: 1 },
    operations: ["confirm", "unbind", "purge", "delivery"],
  },
];

/** Draws a profile for each operation beside that background, and the other settings for each profile. */
function drawRows(name: Row["background"]): Row[] {
  const background: Background = BACKGROUNDS[name];
  // The backlog of such a background would multiply with each operation of a row.
  if (background.fallsBehind) return [];
  const random = randomOf(SEED, name);
  const byProfile = Map.groupBy(Object.entries(OPERATIONS), ([, { needsProfile }]) =>
    needsProfile || background.needsProfile ? "rabbitmq" : random.pick(["hip", "rabbitmq"] as const),
  );
  return [...byProfile].map(([profile, operations]) => ({
    background: name,
    settings: { profile, distanceMs: random.pick([0, 5]), gateways: random.pick([1, 2]) },
    operations: operations.map(([operation]) => operation),
  }));
}

const drawn = (Object.keys(BACKGROUNDS) as Row["background"][]).flatMap(drawRows);

/** The rows that once stalled and the drawn ones, each with its title. */
export const ROWS: readonly (readonly [string, Row])[] = [...REPORTED, ...drawn].map((row) => [
  `beside ${row.background}, with ${JSON.stringify(row.settings)}: ${row.operations.join(", ")}`,
  row,
]);

/** Counts the messages that a background completes. */
export class Meter {
  #completed = 0;
  readonly #marks: Set<{ readonly at: number; reached(): void }> = new Set();

  get total(): number {
    return this.#completed;
  }

  readonly completed = (): void => {
    this.#completed++;
    for (const mark of this.#marks) if (mark.at === this.#completed) mark.reached();
  };

  /** Resolves when the background has completed so many more messages. */
  after(messages: number): Promise<void> {
    return new Promise((reached) => this.#marks.add({ at: this.#completed + messages, reached }));
  }
}

/** Resolves when the background is in full flow. It ends with the site. */
export async function startBackground(site: Site, background: Background): Promise<Meter> {
  const meter = new Meter();
  await (await site.channel()).assertQueue(QUIET);
  const starts = [];
  for (const queue of QUEUES) starts.push(await background.prepare(site, queue, meter.completed));
  await Promise.all(starts.map((begin) => begin()));
  // Dead letters need a while to fill the window of publishes.
  await meter.after(background.hasStandingBacklog ? PREFETCH : (QUEUES.length - 1) * background.backlog);
  return meter;
}

/** Returns a function that prepares an operation. Each one that empties its queue gets a queue of its own. */
export function preparerOn(site: Site): (operation: Operation) => Promise<Run> {
  const [kept, ...removable] = QUEUES;
  return (operation) => operation.prepare(site, (operation.removes && removable.pop()) || kept);
}

export const runsOf = ({ repeats }: Operation): number => (repeats ? REPEATS : 1);
