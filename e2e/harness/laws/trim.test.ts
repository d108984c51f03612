import { expect, it } from "vitest";
import { emptyHistory } from "./history.ts";
import { wantedIsNotTrimmed } from "./trim.ts";

it("is broken by one message that a reader did not get", () => {
  const history = emptyHistory({});
  expect(wantedIsNotTrimmed(history)).toEqual([]);
  history.reading = { read: 10, missing: [], trims: 3 };
  expect(wantedIsNotTrimmed(history)).toEqual([]);
  history.reading = { read: 9, missing: [7], trims: 3 };
  expect(wantedIsNotTrimmed(history)).toMatchObject([{ law: "what is wanted is not trimmed" }]);
});
