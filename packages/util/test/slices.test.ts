import { expect, it, onTestFinished, vi } from "vitest";
import { Slices } from "../src/slices.ts";
import { nextTurn } from "../src/wait.ts";

const LONG: readonly number[] = Array.from({ length: 50_000 }, (_, index) => index);

it("runs short work at once, also beside long work, whose jobs share one slice a turn", async () => {
  const slices = new Slices();
  let visits = 0;
  const count = (item: number): number => {
    visits++;
    return item;
  };
  const jobs = Promise.all([slices.map(LONG, count), slices.map(LONG, count)]);
  while (visits < 2 * LONG.length) {
    const before = visits;
    await nextTurn();
    expect(visits - before).toBeLessThan(5_000);
    expect(slices.admit()).toBe(true);
  }
  expect((await jobs).map(String)).toEqual([`${LONG}`, `${LONG}`]);
});

it("ends a later slice early if its items are slow, and keeps their order", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const slices = new Slices();
  const visited: number[] = [];
  const job = slices.forEach(LONG.slice(0, 6_000), (item) => {
    visited.push(item);
    vi.advanceTimersByTime(1);
  });
  expect(visited.length).toBe(4_096);
  await nextTurn();
  expect(visited.length).toBe(4_096 + 64);
  await job;
  expect(visited).toEqual(LONG.slice(0, 6_000));
});

it("rejects the job that throws in a later slice, and completes the others", async () => {
  const slices = new Slices();
  const failing = slices.forEach(LONG, (item) => {
    if (item === 10_000) throw new Error("failed");
  });
  const other = slices.map(LONG, String);
  await expect(failing).rejects.toThrow("failed");
  expect((await other).length).toBe(LONG.length);
});

it.each(["resolve", "reject", "silence"] as const)("holds long work, but no short work, until a %s", async (end) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const slices = new Slices();
  const receiver = { ...Promise.withResolvers<void>(), silence: () => vi.advanceTimersByTime(1_000) };
  let visits = 0;
  const job = slices.forEach(LONG, () => visits++);
  slices.hold(() => receiver.promise);
  const before = visits;
  for (let turn = 0; turn < 3; turn++) {
    await nextTurn();
    expect(slices.admit()).toBe(true);
  }
  expect(visits).toBe(before);
  receiver[end]();
  await job;
  expect(visits).toBe(LONG.length);
});

it("advances between holds that follow each other at once", async () => {
  const slices = new Slices();
  let visits = 0;
  void slices.forEach(LONG, () => visits++);
  for (let turn = 0; turn < 100; turn++) {
    const { promise, resolve } = Promise.withResolvers<void>();
    slices.hold(() => promise);
    await nextTurn();
    resolve();
    for (let tick = 0; tick < 20; tick++) await undefined;
  }
  expect(visits).toBe(LONG.length);
});

it("waits for a receiver once in a slice, even if each receiver gets few items", async () => {
  const slices = new Slices();
  let waits = 0;
  await slices.forEach(LONG, () => slices.pace(async () => waits++));
  expect(waits).toBe(Math.floor(LONG.length / 4_096));
});
