import { expect, it, onTestFinished, vi } from "vitest";
import { Ledger } from "../../src/queue/state/ledger.ts";
import { Client } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("slices");
const COUNT = 12_000;

/** Counts the calls of a transition in each turn of the event loop. */
function countByTurn(transition: "restore" | "forget"): readonly number[] {
  const counts: number[] = [];
  const original = Ledger.prototype[transition];
  let calls = 0;
  const spy = vi.spyOn(Ledger.prototype, transition).mockImplementation(function (this: Ledger, entry) {
    if (calls++ === 0)
      setImmediate(() => {
        counts.push(calls);
        calls = 0;
      });
    original.call(this, entry);
  });
  onTestFinished(() => spy.mockRestore());
  return counts;
}

it("spreads a large requeue and the purge of its messages over several turns of the event loop", async () => {
  const client = new Client(COUNT);
  stage.subscribe(client);
  await stage.publish(COUNT);
  await until(() => client.got.length === COUNT);
  const turns = [countByTurn("restore"), countByTurn("forget")];
  for (const delivery of client.got) delivery.settle("requeue");
  expect(await stage.cursor.purge()).toBe(COUNT);
  for (const counts of turns) {
    await until(() => counts.reduce((sum, each) => sum + each, 0) === COUNT);
    expect(Math.max(...counts)).toBeLessThan(10_000);
  }
});
