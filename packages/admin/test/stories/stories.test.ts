// Runs the table of healthy applications and incidents on a simulated clock, with the default thresholds.
import { afterEach, describe, expect, it, vi } from "vitest";
import { Applications } from "../../src/health/applications/applications.ts";
import { toPeriods } from "../../src/health/applications/finding.ts";
import type { Trouble } from "../../src/health/troubles.ts";
import { Model } from "./model.ts";
import { HEALTHY, HINTED, INCIDENTS, MUTED, ONSET, type Story } from "./table.ts";

const HEALTHY_SECONDS = 1_200;

afterEach(() => void vi.useRealTimers());

// A gateway with many queues reads them only once a minute.
describe.each([10, 60])("with a reading every %i seconds", (interval) => {
  /** Returns the first warning and the first hint of each kind. */
  async function run(story: Story, seconds: number): Promise<Record<"troubles" | "hints", Map<string, Trouble>>> {
    vi.useFakeTimers({ toFake: ["Date", "performance"] });
    const [model, applications] = [new Model(), new Applications(toPeriods())];
    const seen = { troubles: new Map<string, Trouble>(), hints: new Map<string, Trouble>() };
    story(model);
    while (model.now <= seconds) {
      const broker = model.toBroker();
      await applications.read(broker);
      const verdicts = applications.verdicts(broker);
      for (const level of ["troubles", "hints"] as const)
        for (const each of verdicts[level]) if (!seen[level].has(each.kind)) seen[level].set(each.kind, each);
      vi.advanceTimersByTime(1000 * interval);
      for (let second = 0; second < interval; second++) model.tick();
    }
    return seen;
  }

  const warningsOf = async (story: Story): Promise<string[]> =>
    [...(await run(story, HEALTHY_SECONDS)).troubles.values()].map(({ text }) => text);

  it.each(Object.entries(HEALTHY))("healthy: %s", async (_, story) => {
    expect(await warningsOf(story)).toEqual([]);
  });

  it.each(Object.entries(INCIDENTS))("incident: %s", async (_, [kind, story]) => {
    const { troubles } = await run(story, ONSET + 600);
    expect([...troubles.keys()]).toContain(kind);
    for (const { text, remedy } of troubles.values()) {
      expect(text).not.toMatch(/undefined|NaN|Infinity|page\.viewed/);
      expect(remedy).not.toMatch(/delete|purge|lower delivery limit|discard it(?! for good)/i);
    }
  });

  it.each(Object.entries(MUTED))("needs a longer period: %s", async (_, [kind, story, minutes]) => {
    const withPeriod =
      (afterMs: number): Story =>
      (model) => [model.mute({ kind, type: "queue", name: "work", afterMs }), story(model)];
    expect([...(await run(withPeriod(480_000), 700)).troubles.keys()]).toEqual([kind]);
    expect(await warningsOf(withPeriod(60_000 * minutes))).toEqual([]);
  });

  it.each(Object.entries(HINTED))("only a hint: %s", async (_, [kind, story]) => {
    const { troubles, hints } = await run(story, ONSET + 600);
    expect([...troubles.keys()]).toEqual([]);
    expect([...hints.keys()]).toContain(kind);
  });
});
