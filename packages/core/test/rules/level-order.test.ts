// An owner whose sequences are out of order derives no checkpoint from them.
import { takeFailedAssertions } from "@amqp/util";
import { expect, it } from "vitest";
import type { Level } from "../../src/queue/state/entities.ts";
import { TestQueue } from "./queue.ts";

it.for([
  ["suspect", (level: Level) => level.suspectUpTo++],
  ["unknown", (level: Level) => level.consumer.unknownUpTo++],
] as const)("a level with too many %s messages fails its verification", ([word, damage]) => {
  const queue = new TestQueue();
  expect(queue.state.verify()).toBe(true);
  damage(queue.level());
  expect(queue.state.verify()).toBe(false);
  expect(takeFailedAssertions().join()).toContain(`${word} up to 1`);
});
