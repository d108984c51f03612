import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Lifetime, within } from "../src/index.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it("the end of a lifetime stops its timers and its children's, and wakes their sleepers", async () => {
  const parent = new Lifetime();
  const child = new Lifetime(parent);
  const task = vi.fn();
  child.after(10, task);
  child.every(10, task);
  const sleeping = child.sleep(10);
  parent.end();
  expect([await sleeping, child.signal.aborted, vi.getTimerCount()]).toEqual([false, true, 0]);
  expect(task).not.toHaveBeenCalled();
});

it("no timer starts after the end, also not behind a task that was running", async () => {
  const lifetime = new Lifetime();
  const running = Promise.withResolvers<void>();
  lifetime.every(10, () => running.promise);
  await vi.advanceTimersByTimeAsync(10);
  lifetime.end();
  running.resolve();
  new Lifetime(lifetime).after(10, () => undefined);
  await vi.advanceTimersByTimeAsync(0);
  expect(vi.getTimerCount()).toBe(0);
});

it("a repeated task chooses its next pause, and ends without its lifetime", async () => {
  const [lifetime, start, times] = [new Lifetime(), Date.now(), [] as number[]];
  const stop = lifetime.every(10, async () => (times.push(Date.now() - start) === 2 ? 50 : undefined));
  await vi.advanceTimersByTimeAsync(85);
  stop();
  await vi.advanceTimersByTimeAsync(100);
  expect([times, lifetime.hasEnded]).toEqual([[10, 20, 70, 80], false]);
});

it("a bounded wait gives the result, the failure, or nothing after its timeout", async () => {
  expect(await within(10, Promise.resolve(1))).toBe(1);
  await expect(within(10, Promise.reject(new Error("no")))).rejects.toThrow("no");
  const waiting = within(10, new Promise(() => undefined));
  await vi.advanceTimersByTimeAsync(10);
  expect([await waiting, vi.getTimerCount()]).toEqual([undefined, 0]);
});
