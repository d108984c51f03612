import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { ExclusiveQueues } from "../../src/host/exclusive-queues.ts";
import { isUnused } from "../../src/host/unused-queue.ts";
import { extend, leaderWith } from "../leader/context.ts";

it.for<[object, boolean]>([
  [{}, true],
  [{ stored: [4] }, false],
  [{ reader: undefined }, false],
  [{ local: {} }, false],
  [{ answers: [1] }, false],
  [{ unresponsive: ["b"] }, false],
  [{ levels: [{}] }, false],
])("a queue with %j is unused: %s", async ([change, expected]) => {
  const scene = { stored: [3], reader: "", local: undefined, answers: [0], unresponsive: [], levels: [], ...change };
  const context = leaderWith(scene.stored, { from: 3, reader: scene.reader });
  extend(context, "localQueues", { find: () => scene.local });
  extend(context, "gateways", {
    others: ["b"],
    callAll: async () => ({
      answers: new Map(scene.answers.map((uses) => ["b", uses])),
      unresponsive: scene.unresponsive,
    }),
  });
  extend(context, "topology", { filters: () => ["own"], levelsOf: () => scene.levels });
  context.jetstream.streamState.mockResolvedValue({ messages: 1, subjects: 1, bytes: 1 });
  expect(await isUnused(fake({ context }), fake(context.queue))).toBe(expected);
});

it("a connection's exclusive queues are deleted after a failure, and after a late declaration", async () => {
  const deleteOwned = vi.fn().mockRejectedValueOnce(new Error("away"));
  const after = vi.fn();
  const queues = new ExclusiveQueues({ lifetime: fake({ after }), isOpen: (id) => id !== "closed", deleteOwned });
  for (const name of ["own", "gone"]) queues.add("first", name);
  queues.add("second", "foreign");
  queues.forget(fake({ name: "gone", exclusive: { connection: "first" } }));
  await expect(queues.deleteAll("first")).rejects.toThrow("away");
  after.mock.lastCall?.[1]();
  queues.add("closed", "late");
  await queues.deleteAll("first");
  expect(deleteOwned.mock.calls).toEqual([
    ["first", ["own"]],
    ["first", ["own"]],
    ["closed", ["late"]],
  ]);
});
