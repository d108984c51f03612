// The law of progress: beside traffic that never ends, an operation waits only for work that was accepted before it,
// and for a fixed number of further rounds. The table measures a wait by the messages that the background completes
// meanwhile, not by the clock.
import { expect, it } from "vitest";
import { SEED } from "../../harness/long-run.ts";
import { randomOf } from "../../harness/random.ts";
import { BACKGROUNDS, type Background, PREFETCH, QUEUES } from "./backgrounds.ts";
import { OPERATIONS, type Operation, QUIET, type Run } from "./operations.ts";
import { openSite, type Settings, type Site } from "./site.ts";

/** The publishes that a gateway has in flight at most. */
const WINDOW_MESSAGES = 4_000;
/** How often a background may turn its backlog over while an operation waits for that backlog. */
const BACKLOG_TURNS = 3;
/** A flood publishes about three messages for each one that is removed, and a new owner begins a request again. */
const FLOOD_TURNS = 20;
const REPEATS = 9;

interface Row {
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

/** Draws settings for each operation beside that background. Operations with the same settings share their gateways. */
function drawRows(name: Row["background"]): Row[] {
  const background: Background = BACKGROUNDS[name];
  // The backlog of such a background would multiply with each operation of a row.
  if (background.fallsBehind) return [];
  const random = randomOf(SEED, name);
  const pairs = Object.entries(OPERATIONS).map(([operation, { needsProfile }]) => {
    const profile = needsProfile || background.needsProfile ? "rabbitmq" : random.pick(["hip", "rabbitmq"] as const);
    return { operation, settings: { profile, distanceMs: random.pick([0, 5]), gateways: random.pick([1, 2]) } };
  });
  return [...Map.groupBy(pairs, ({ settings }) => JSON.stringify(settings))].map(([settings, group]) => ({
    background: name,
    settings: JSON.parse(settings),
    operations: group.map(({ operation }) => operation),
  }));
}

/** Counts the messages that a background completes. */
class Meter {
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

  /** Runs an operation, and fails as soon as the background has completed `limit` messages during it. */
  async measure(name: string, run: Run, limit: number): Promise<{ readonly work: number; readonly answer: unknown }> {
    const before = this.#completed;
    const overdue = this.after(limit).then(() => expect.fail(`${name}: no answer after ${limit} messages`));
    const answer = await Promise.race([run(), overdue]);
    return { work: this.#completed - before, answer };
  }
}

async function start(site: Site, background: Background): Promise<Meter> {
  const meter = new Meter();
  await (await site.channel()).assertQueue(QUIET);
  const starts = [];
  for (const queue of QUEUES) starts.push(await background.prepare(site, queue, meter.completed));
  await Promise.all(starts.map((begin) => begin()));
  // Dead letters need a while to fill the window of publishes.
  await meter.after(background.hasStandingBacklog ? PREFETCH : (QUEUES.length - 1) * background.backlog);
  return meter;
}

function limitOf({ rounds, awaitsBacklog }: Operation, background: Background, accepted: number): number {
  const { backlog, outstanding = 0, fallsBehind } = background;
  const perRound = WINDOW_MESSAGES + QUEUES.length * outstanding;
  const forBacklog = fallsBehind ? FLOOD_TURNS * accepted : BACKLOG_TURNS * QUEUES.length * backlog;
  return rounds * perRound + (awaitsBacklog ? forBacklog : 0);
}

const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1] ?? 0;

const drawn = (Object.keys(BACKGROUNDS) as Row["background"][]).flatMap(drawRows);
const rows = [...REPORTED, ...drawn].map((row) => ({
  ...row,
  title: `beside ${row.background}, with ${JSON.stringify(row.settings)}: ${row.operations.join(", ")}`,
}));

it.for(rows.map((row) => [row.title, row] as const))("%s", { timeout: 600_000 }, async ([, row]) => {
  const background: Background = BACKGROUNDS[row.background];
  const site = await openSite(row.settings);
  const meter = await start(site, background);
  const [kept, ...removable] = QUEUES;
  const measureOf = async (name: string) => {
    const operation = OPERATIONS[name] as Operation;
    const run = await operation.prepare(site, (operation.removes && removable.pop()) || kept);
    return () => meter.measure(name, run, limitOf(operation, background, meter.total));
  };
  for (const name of row.operations) {
    const { removes, repeats, noSlowerThan } = OPERATIONS[name] as Operation;
    const measure = await measureOf(name);
    const measureOther = noSlowerThan === undefined ? undefined : await measureOf(noSlowerThan);
    const excess: number[] = [];
    for (let run = 0; run < (repeats ? REPEATS : 1); run++) {
      // The compared operation runs at the same time, so both meet the same bursts of the background.
      const [other, { answer, work }] = await Promise.all([measureOther?.(), measure()]);
      if (removes && background.hasStandingBacklog) expect(answer, name).toBeGreaterThan(background.backlog / 2);
      excess.push(work - (other?.work ?? work));
    }
    // A worker settles its prefetch at once, so two equal waits can differ by that much.
    expect(median(excess), `${name}, beyond ${noSlowerThan}`).toBeLessThanOrEqual(PREFETCH);
  }
});
