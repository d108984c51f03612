import { fake } from "@amqp/harness/fake.ts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import type { Log } from "../../src/logger.ts";
import { PauseWatch } from "../../src/util/pause-watch.ts";

let now: number;
let watch: PauseWatch;

beforeEach(() => {
  now = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => now);
  watch = new PauseWatch(fake<Log>({ info: vi.fn(), warn: vi.fn() }));
});

afterEach(() => {
  watch.close();
  vi.restoreAllMocks();
});

function standStill(milliseconds: number): void {
  now += milliseconds;
  PauseWatch.recent();
}

function run(milliseconds: number): void {
  for (let elapsed = 0; elapsed < milliseconds; elapsed += 250) standStill(250);
}

it("names the short pause just before a lapse, not an earlier and longer one", () => {
  standStill(5_000);
  run(10_000);
  standStill(2_400);
  expect(PauseWatch.beforeLapse()).toBe("the gateway stood still for 2.4 s");
  run(10_000);
  expect(PauseWatch.recent()).toBe("the gateway stood still for 2.4 s");
});

it("does not blame a short pause that the lease has survived", () => {
  standStill(2_400);
  expect(PauseWatch.recent()).toBeUndefined();
  run(10_000);
  expect(PauseWatch.beforeLapse()).toBeUndefined();
});
