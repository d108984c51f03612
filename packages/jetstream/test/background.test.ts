import { checkLogged } from "@amqp/harness/fake.ts";
import { backoffMs, retry } from "@amqp/util";
import { expect, test, vi } from "vitest";
import { backgroundFailures, TaskStatus, untilDone } from "../src/util/background.ts";

const newTask = (name: string) => ({
  name,
  failure: "it failed",
  delayMs: 1,
  log: { debug: vi.fn(checkLogged), info: vi.fn(checkLogged), warn: vi.fn(checkLogged), error: vi.fn(checkLogged) },
});

function failing(times: number) {
  let calls = 0;
  return vi.fn(async () => {
    if (++calls <= times) throw new Error("no leader");
    return "done";
  });
}

test("the delay doubles up to its limit, and is constant without one", () => {
  expect([1, 2, 3, 4, 5_000].map((n) => backoffMs({ delayMs: 100, maxDelayMs: 500 }, n))).toEqual([
    100, 200, 400, 500, 500,
  ]);
  expect(backoffMs({ delayMs: 100 }, 9)).toBe(100);
});

test.each([{ shouldRetry: () => false }, { timeoutMs: 1 }])(
  "retry rejects with the attempt's error: %o",
  async (limit) => {
    const attempt = failing(1);
    await expect(retry(attempt, { delayMs: 1, ...limit })).rejects.toThrow("no leader");
    expect(attempt).toHaveBeenCalledOnce();
  },
);

test("a persistent failure is logged once and counted each time", async () => {
  const task = newTask("persistent");
  expect(await untilDone(task, failing(4))).toBe("done");
  expect(task.log.warn.mock.calls.map(([, line]) => line)).toEqual(["it failed: no leader"]);
  expect(backgroundFailures().persistent).toBe(3);
});

test("single failures between successes are neither warnings nor counted", () => {
  const task = newTask("single");
  const status = new TaskStatus(task);
  status.failed("one");
  status.succeeded();
  status.failed("two");
  expect(task.log.warn).not.toHaveBeenCalled();
  expect(backgroundFailures().single).toBeUndefined();
});

test("an abort ends a task during its delay", async () => {
  const task = newTask("aborted");
  const stop = new AbortController();
  const done = untilDone({ ...task, delayMs: 3_600_000, signal: stop.signal }, failing(1));
  await expect.poll(() => task.log.debug).toHaveBeenCalled();
  stop.abort();
  expect(await done).toBeUndefined();
});
