// Which attempts of a call a gateway runs.
import { expect, it } from "vitest";
import { CallStamps, LateCalls } from "../../src/gateways/late-calls.ts";

const LED_SINCE = 10;

const caller = (revision = LED_SINCE) => new CallStamps(() => revision);

it("refuses the attempts that a repeat has overtaken, but not those of another caller", () => {
  const [calls, stamps] = [new LateCalls(), caller()];
  const [attempts, stranger] = [stamps.begin(), caller().begin().stamp()];
  const earlier = [attempts.stamp(), stamps.begin().stamp()];
  attempts.abandon();
  calls.refuseOvertaken(attempts.stamp());
  for (const stamp of earlier) expect(() => calls.refuseOvertaken(stamp)).toThrow("overtaken");
  for (const stamp of [stranger, stamps.begin().stamp()]) expect(() => calls.refuseOvertaken(stamp)).not.toThrow();
});

it("refuses an attempt that was sent while it led before", async () => {
  const stamp = caller(LED_SINCE - 1)
    .begin()
    .stamp();
  await expect(new LateCalls().lead(stamp, LED_SINCE, async () => 1)).rejects.toMatchObject({ name: "NotLeading" });
});

it("answers a repeat with the running attempt's result, and runs it again after that has ended", async () => {
  const [calls, stamps] = [new LateCalls(), caller()];
  const [repeated, ...others] = [stamps.begin(), stamps.begin(), caller().begin()];
  let runs = 0;
  const ask = (attempts = repeated) => calls.lead(attempts.stamp(), LED_SINCE, async () => ++runs);
  expect(await Promise.all([repeated, repeated, ...others].map(ask))).toEqual([1, 1, 2, 3]);
  expect(await ask()).toBe(4);
});
