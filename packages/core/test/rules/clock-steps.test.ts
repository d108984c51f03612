import { describe, expect, it } from "vitest";
import { TestQueue } from "./queue.ts";

describe.for([-3_600_000, 3_600_000])("after a step of NATS's clock by %i ms", (stepMs) => {
  it("a message with a time to live of 0 that was on its way reaches the waiting consumer", () => {
    const queue = new TestQueue({ ttl: 0 }).consume(1, 5).pass(10).arrive(1).stepClock(stepMs).publish(1);
    expect(queue.delivered).toEqual(["1:1", "1:2"]);
  });

  it("a consumer that comes too late gets no message with a time to live of 0", () => {
    const queue = new TestQueue({ ttl: 0 }).stepClock(stepMs).arrive(1);
    queue.now += 5;
    expect(queue.consume(1, 5).delivered).toEqual([]);
  });

  it("reading ahead for another gateway ends when its deliveries do", () => {
    const queue = new TestQueue();
    queue.consume(1, 40, {}, queue.remote).publish(40);
    expect(queue.pulls()).toBeGreaterThan(0);
    expect(queue.stepClock(stepMs).pass(100).pulls()).toBe(0);
  });
});
