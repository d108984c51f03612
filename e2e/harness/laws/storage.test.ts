// A storage fault excuses only what happened to earlier messages and bindings. The history's message is published at
// 1,000 ms.
import { expect, it } from "vitest";
import type { History } from "./history.ts";
import { delivery, operation, wrong } from "./made.ts";

function withFailure(
  from: number,
  loses: "nothing" | "messages" | "topology",
  ...changes: ((history: History) => void)[]
): string[] {
  return wrong((history) => {
    history.storageFailure = {
      from,
      until: from + 100,
      mayLoseMessages: loses !== "nothing",
      mayLoseTopology: loses === "topology",
    };
    for (const change of changes) change(history);
  });
}

const lose = ({ deliveries }: History): unknown => deliveries.pop();
const repeat = ({ deliveries }: History): unknown =>
  deliveries.push(delivery({ at: 9_000, settledAt: 9_010, syncedAt: 9_020, redelivered: true }));

it("an earlier message may be missing, unless the fault must lose none", () => {
  expect(withFailure(5_000, "messages", lose)).toEqual([]);
  expect(withFailure(5_000, "nothing", lose)).toEqual(["confirmed is delivered"]);
});

it("a later message must arrive", () => {
  expect(withFailure(500, "messages")).toEqual([]);
  expect(withFailure(500, "messages", lose)).toEqual(["confirmed is delivered"]);
});

it("a binding that may be lost counts again once it is repeated", () => {
  const bind = ({ operations }: History): unknown => operations.push(operation("bind", 700, 710));
  expect(withFailure(500, "topology")).toEqual([]);
  expect(withFailure(500, "topology", lose)).toEqual([]);
  expect(withFailure(500, "topology", lose, bind)).toEqual(["confirmed is delivered"]);
});

it("a settled message may come again only across the fault", () => {
  expect(withFailure(5_000, "messages", repeat)).toEqual([]);
  for (const from of [500, 20_000])
    expect(withFailure(from, "messages", repeat)).toEqual(["settled is not delivered again"]);
});
