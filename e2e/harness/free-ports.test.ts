import { expect, it, onTestFinished, vi } from "vitest";
import { freePort } from "./free-ports.ts";

it("does not hand out a port again while its server is down", async () => {
  const draws = [0.3, 0.5, 0.7].flatMap((share) => Array<number>(2).fill(share + Math.random() / 10));
  const real = Math.random;
  const random = vi.spyOn(Math, "random").mockImplementation(() => draws.shift() ?? real());
  onTestFinished(() => random.mockRestore());
  expect(await freePort()).not.toBe(await freePort());
});
