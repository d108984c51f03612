// A purge is sent only while nothing can have started to need its messages.

import { fake } from "@amqp/harness/fake.ts";
import type { Bucket, Topology } from "@amqp/topology";
import { describe, expect, it, vi } from "vitest";
import type { TrimmedStream } from "../../src/ports/jetstream.ts";
import type { RetentionContext } from "../../src/retention/context.ts";
import { PurgeFence } from "../../src/retention/purge-fence.ts";
import { RetentionView } from "../../src/retention/view.ts";

describe("the fence", () => {
  const PLAN = { consumers: ["q"], purges: [{ filter: "amqp.x", below: 9 }], newest: 100 };
  const conflict = async () => "conflict" as const;
  const fail = () => Promise.reject(new Error("away"));

  it.for([
    ["nothing interferes", {}, false, true],
    ["another fence stands", { create: conflict }, false, false],
    ["its record cannot be written", { create: fail }, false, false],
    ["a bind has begun", {}, true, false],
    ["a bind has lifted it", { update: conflict }, false, false],
    ["its plan cannot be written", { update: fail }, false, false],
  ] as const)("decides on a purge when %s", async ([, faults, isBinding, isPurged]) => {
    const bucket = { create: async () => 1, update: async () => 2, remove: vi.fn(), ...faults };
    const purge = vi.fn(async () => true);
    const fence = new PurgeFence(fake(bucket), fake({ applied: vi.fn() }), undefined);
    expect(await fence.around(PLAN, () => isBinding, purge)).toBe(isPurged);
    expect(purge).toHaveBeenCalledTimes(Number(isPurged));
  });

  it.for([
    [20, undefined, [9]],
    [4, undefined, [5]],
    [20, 3, [3]],
    [0, undefined, []],
  ] as const)(
    "repeats a purge in a stream of %i messages, newer from %s on, below %j",
    async ([lastSequence, newer, ends]) => {
      const stream = { streamState: async () => ({ lastSequence }), firstSince: async () => newer, purge: vi.fn() };
      const value = {
        ...PLAN,
        purges: [...PLAN.purges, { filter: "amqp.y", below: 0 }, { below: 5, filter: undefined }, null],
      };
      const parts = [
        fake<Bucket>({ remove: vi.fn() }),
        fake<Topology>({ purge: () => ({ value, revision: 0 }) }),
      ] as const;
      expect(await new PurgeFence(...parts, fake(stream)).lift()).toBe(true);
      expect(stream.purge.mock.calls.map(([, below]) => below)).toEqual(ends);
      await expect(new PurgeFence(...parts, undefined).lift()).rejects.toThrow("has not been answered");
    },
  );
});

describe.each([
  ["trim", (view: RetentionView, last: number) => view.trim(last)],
  ["purge", (view: RetentionView, last: number) => view.purge("amqp.x", last + 1)],
  ["remove", (view: RetentionView, last: number) => view.remove([last])],
])("a view's %s", (name, act) => {
  it.for([
    ["the stream is the same", {}, 10, true, true],
    ["the stream was replaced", { created: "later" }, 10, true, false],
    ["the stream has lost its tail", { lastSequence: 9 }, 5, true, false],
    ["it reaches beyond the view", { lastSequence: 20 }, 11, true, false],
    // The guard judges filters, and a single deletion has none.
    ["the guard objects", {}, 10, false, name === "remove"],
  ] as const)("is sent only if that is safe: %s", async ([, change, last, isAllowed, isSent]) => {
    const stream = { created: "earlier", lastSequence: 10 };
    const send = vi.fn();
    const jetstream = { streamState: async () => ({ ...stream, ...change }), [name]: send };
    // Cast: the constructor is private, and only it accepts a guard.
    const view = Reflect.construct(RetentionView, [
      fake<RetentionContext>({ election: { leaseCheck: vi.fn() } }),
      fake<TrimmedStream>(jetstream),
      fake<RetentionView>({ stream, guard: { allows: () => isAllowed }, consumers: [], missing: [] }),
    ]);
    await Promise.allSettled([act(view, last)]);
    expect(send).toHaveBeenCalledTimes(Number(isSent));
  });
});
