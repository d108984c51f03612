// One table: each row in interleaved rounds on our gateway, on the reference, and on the bus alone.
import type { Amqpload } from "./amqpload.ts";
import type { Effort, Row } from "./row.ts";
import { HEADER, type Round, toLine } from "./table.ts";
import type { Ours, Target } from "./targets.ts";

/** Rows that the same brokers run. */
export interface Part {
  readonly title: string;
  readonly rows: readonly Row[];
  ours(): Promise<Ours>;
  /** Or what is missing for it. */
  reference(): Target | string;
}

export async function compare({ title, rows, ...start }: Part, load: Amqpload, how: Effort): Promise<void> {
  if (rows.length === 0) return;
  console.log(`${title}\n`);
  const reference = start.reference();
  if (typeof reference === "string") {
    console.log(`no reference, so no ratios: ${reference} (AMQP_BENCH_REFERENCE=<port>:<pid>)\n`);
    return;
  }
  try {
    for (const line of HEADER) console.log(line);
    for (const row of rows) {
      // A gateway of its own: what a row leaves behind (queues, above all) is no other row's burden.
      const ours = await start.ours();
      try {
        console.log(toLine(row, await roundsOf(row, load, ours, reference, how), ours.gateways));
      } finally {
        await ours.stop();
      }
    }
    console.log("");
  } finally {
    await reference.stop();
  }
}

/**
 * For so long each runs the row before: what a broker does that has served for weeks is measured. A new gateway's code
 * is compiled after some 100,000 messages.
 */
async function warmUp(row: Row, load: Amqpload, target: Target, { scale, warmUpMs }: Effort): Promise<void> {
  const until = performance.now() + warmUpMs;
  do await row.measure(load, target, scale).catch(() => undefined);
  while (performance.now() < until);
}

/** Rounds that all went through. */
async function roundsOf(row: Row, load: Amqpload, ours: Ours, reference: Target, how: Effort): Promise<Round[]> {
  const rounds: Round[] = [];
  for (const target of [ours, reference]) await warmUp(row, load, target, how);
  for (let number = 0; number < how.rounds; number++) {
    try {
      rounds.push({
        bus: await row.floor?.(load, ours.bus, how.scale),
        ours: await row.measure(load, ours, how.scale),
        reference: await row.measure(load, reference, how.scale),
      });
    } catch (error) {
      console.error(`${row.name}: ${error instanceof Error ? error.message : error}`);
    }
  }
  return rounds;
}
