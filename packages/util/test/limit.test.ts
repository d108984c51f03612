import { expect, it } from "vitest";
import { Limiter } from "../src/index.ts";

it("lets so many run at once, in order, and goes on after a failure", async () => {
  const window = new Limiter(3);
  const started: number[] = [];
  let running = 0;
  let most = 0;
  const results = await Promise.allSettled(
    Array.from({ length: 20 }, (_, i) =>
      window.run(async () => {
        started.push(i);
        most = Math.max(most, ++running);
        await new Promise((resolve) => setImmediate(resolve));
        running--;
        if (i % 4 === 0) throw new Error("refused");
      }),
    ),
  );
  expect(most).toBe(3);
  expect(started).toEqual(Array.from({ length: 20 }, (_, i) => i));
  expect(results.filter(({ status }) => status === "rejected")).toHaveLength(5);
});

it("tasks of low priority wait behind a few of high priority", async () => {
  const [limiter, order] = [new Limiter(1), [] as number[]];
  await Promise.all(
    (["low", "low", "high", "low", "high"] as const).map((priority, index) =>
      limiter.run(async () => order.push(index), priority),
    ),
  );
  expect(order).toEqual([0, 2, 4, 1, 3]);
});

it("a task of low priority starts after eight of high priority, however many follow", async () => {
  const [limiter, order] = [new Limiter(1), [] as string[]];
  const priorities = ["high", "low", "low", ...Array<"high">(30).fill("high")] as const;
  await Promise.all(priorities.map((priority) => limiter.run(async () => order.push(priority), priority)));
  expect([order.indexOf("low"), order.lastIndexOf("low")]).toEqual([9, 18]);
});
