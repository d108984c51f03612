import { expect, it } from "vitest";
import { BacklogTurns, type TurnTaker } from "../src/consume/backlog-turns.ts";

it("a pull with a backlog gets its turn after eight new pulls, although new ones keep arriving", () => {
  const turns = new BacklogTurns(1);
  const resumed: TurnTaker[] = [];
  const newTaker = (): TurnTaker => {
    const taker = { resume: () => void resumed.push(taker) };
    return taker;
  };
  const [first, backlog] = [newTaker(), newTaker()];
  expect([turns.take(first, true), turns.take(backlog, false)]).toEqual([true, false]);
  for (let round = 0; round < 20; round++) {
    turns.take(newTaker(), true);
    turns.release(resumed.at(-1) ?? first);
  }
  expect(resumed.indexOf(backlog)).toBe(8);
});
