import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import type { StreamRequests } from "../src/stream/stream-requests.ts";
import { SubjectBudget } from "../src/stream/subjects.ts";

function addCounter(budget: SubjectBudget, name: string, subjects: number, readAt: number) {
  const counter = { stream: fake<StreamRequests>({ name }), subjects, readAt, hasWritten: false, async read() {} };
  budget.counters.add(counter);
  return counter;
}

it.for([
  { shares: [0, 0.99], blocks: [false, false] },
  { shares: [1, 2], blocks: [true, true] },
  { shares: [1, 0.96, 0.94, 0.99], blocks: [true, true, false, false] },
])("at $shares of the limit in turn, publishers wait: $blocks", ({ shares, blocks }) => {
  const budget = new SubjectBudget();
  const counter = addCounter(budget, "AMQP", 0, 0);
  const answers = shares.map((share) => {
    counter.subjects = Math.floor(budget.limit * share);
    return budget.check();
  });
  expect(answers).toEqual(blocks);
});

it("adds up the latest reading of each stream", () => {
  const budget = new SubjectBudget();
  addCounter(budget, "AMQP", 10, 2);
  addCounter(budget, "AMQP", 500, 1);
  addCounter(budget, "OTHER", 3, 1);
  expect(budget.used).toBe(13);
});
