import { expect, it, vi } from "vitest";
import { Freshness } from "../src/nats/freshness.ts";

async function caughtUp() {
  const gateways = { lease: "first" };
  const read = vi.fn(async (_path: string | undefined): Promise<void> => undefined);
  const freshness = new Freshness(gateways, read, 1_000);
  await freshness.catchUp();
  read.mockClear();
  return { gateways, read, freshness };
}

it.for<[string, string[], (parts: Awaited<ReturnType<typeof caughtUp>>) => unknown]>([
  ["no event", [], () => undefined],
  ["a new lease", ["all"], ({ gateways }) => Object.assign(gateways, { lease: "second" })],
  ["a missed change", ["all"], ({ freshness }) => freshness.invalidate()],
  ["an applied change", ["orders"], ({ freshness }) => freshness.apply("orders")],
  [
    "a change that cannot be read",
    ["orders", "all"],
    ({ freshness, read }) => {
      read.mockRejectedValueOnce(new Error("timeout"));
      return freshness.apply("orders");
    },
  ],
  [
    "a missed change during a read",
    ["all", "all"],
    ({ freshness, read }) => {
      read.mockImplementationOnce(async () => freshness.invalidate());
      freshness.invalidate();
    },
  ],
])("after %s, it reads the records %j", async ([, reads, happen]) => {
  const parts = await caughtUp();
  await happen(parts);
  await parts.freshness.catchUp();
  expect(parts.read.mock.calls.map(([path]) => path ?? "all")).toEqual(reads);
  expect(parts.freshness.catchUp()).toBeUndefined();
});
