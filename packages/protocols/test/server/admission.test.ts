import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Admission } from "../../src/server/admission.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Fills a virtual host's line with requests that run until `finish` ends the oldest. */
function crowd(vhost: string) {
  const started: string[] = [];
  const running: (() => void)[] = [];
  const request = (name: string, client = new Admission(), where = vhost): void =>
    void client.run(where, () => {
      started.push(name);
      return new Promise<void>((resolve) => running.push(resolve));
    });
  const admitted = new Admission();
  for (let n = 0; n < 32; n++) request("first", admitted);
  expect(started.splice(0)).toHaveLength(32);
  const finish = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) {
      running.shift()?.();
      await vi.advanceTimersByTimeAsync(1_000);
    }
  };
  return { started, request, admitted, finish };
}

it("serves admitted clients first, without starving new ones or other virtual hosts", async () => {
  const { started, request, admitted, finish } = crowd("busy");
  for (let n = 0; n < 20; n++) request("new");
  for (let n = 0; n < 20; n++) request("admitted", admitted);
  request("elsewhere", new Admission(), "idle");
  await finish(16);
  const round = [...Array(7).fill("admitted"), "new"];
  expect(started).toEqual(["elsewhere", ...round, ...round]);
});

it("lets everything run when nothing has succeeded for ten seconds", async () => {
  const { started, request } = crowd("stalled");
  for (let n = 0; n < 100; n++) request("waiting");
  await vi.advanceTimersByTimeAsync(9_000);
  expect(started).toEqual([]);
  await vi.advanceTimersByTimeAsync(1_000);
  request("later");
  expect(started).toHaveLength(101);
});
