import { expect, it } from "vitest";
import { simulate } from "./launch.ts";

it("whole gateways keep every law with 30 seeds, and leave no timer", async () => {
  expect(await simulate("1", "30")).toBe("0 of 30 runs failed\n");
});

it("each known race ends well", async () => {
  expect(await simulate("1", "3", "--scenario", ".")).toMatch(/^0 of \d+ runs failed/);
});

it("the model skips the redelivery of a message that was deleted while its server lagged", async () => {
  expect(await simulate("1800582", "1")).toBe("0 of 1 runs failed\n");
});

it("a length limit counts a message that was lost on its way to the backlog's reader", async () => {
  expect(await simulate("2001999", "1")).toBe("0 of 1 runs failed\n");
});

it("an owner that has ended schedules no checkpoint", async () => {
  expect(await simulate("2003026", "1")).toBe("0 of 1 runs failed\n");
});

it("a lane that drops its filters reads up to the stream's end before it sets them again", async () => {
  expect(await simulate("3000610", "1")).toBe("0 of 1 runs failed\n");
});
