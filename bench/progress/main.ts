// Measures the gateway beside retry loops, floods and other traffic that never ends:
// node bench/progress/main.ts [--only PATTERN] [--list] [--seconds N] [--bin FILE]
import { parseArgs } from "node:util";
import { endTest, releaseAll } from "../../e2e/harness/owned.ts";
import { FULL_QUEUES } from "./floods.ts";
import { loadRows } from "./load.ts";
import type { Row } from "./row.ts";
import { WAITS } from "./waits.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    list: { type: "boolean", default: false },
    seconds: { type: "string", default: "15" },
    bin: { type: "string" },
  },
});

// The clients of endless traffic never settle all of their messages, so an orderly stop must not wait for that.
process.env.AMQP_SHUTDOWN_TIMEOUT ??= "0";

/** Prints the row's figures, and resolves to the names of those above their bounds. */
async function report({ measure }: Row): Promise<string[]> {
  try {
    const figures = await measure();
    for (const { name, value, bound = Infinity } of figures)
      console.log(`  ${name}: ${Math.round(value)}${Number.isFinite(bound) ? ` (at most ${bound})` : ""}`);
    return figures.filter(({ value, bound = Infinity }) => value > bound).map(({ name }) => name);
  } finally {
    await endTest();
    await releaseAll();
  }
}

const only = new RegExp(values.only);
const rows = [...loadRows(values.bin, Number(values.seconds)), ...FULL_QUEUES, ...WAITS];
const above: string[] = [];
for (const row of rows.filter(({ name }) => only.test(name))) {
  console.log(row.name);
  if (!values.list) for (const figure of await report(row)) above.push(`${row.name}\n  ${figure}`);
}
if (above.length > 0) {
  console.log(`\nAbove their bounds:\n${above.join("\n")}`);
  process.exitCode = 1;
}
