// The leader's work spares what has replaced its subject, and survives a failure.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { removeRouted } from "../../src/leader/bindings/routed-bindings.ts";
import { changeQueue } from "../../src/leader/context.ts";
import { Rebuilds } from "../../src/leader/repair/rebuilds.ts";
import { SubscriptionRegistry } from "../../src/leader/subscriptions.ts";
import { extend, leader, QUEUE } from "./context.ts";

it.for<[object, number]>([
  [{}, 9],
  [{ id: 2 }, 0],
  [{ state: "deleting" }, 0],
])("a change of a queue that now has %j leaves its start at %i", async ([fields, from]) => {
  const context = leader(fields);
  await changeQueue(fake(context), fake(QUEUE), () => ({ from: 9, durable: true }));
  expect(context.queue.from).toBe(from);
});

it.for<[object, number, string[]]>([
  [{}, 2, ["x"]],
  [{ id: 2 }, 0, []],
  [{ autoDelete: false }, 2, []],
  [{ state: "deleting" }, 2, []],
])("an unbind that finds %j writes %i times, and may delete %j", async ([fields, writes, sources]) => {
  const context = leader();
  const find = () => ({ id: 1, state: "ready" as const, autoDelete: true, ...fields });
  const remove = vi.fn().mockResolvedValueOnce("conflict");
  extend(context, "topology", { routed: { find }, exchange: find, removeRouted: remove });
  expect(await removeRouted(fake(context), [fake({ id: 1, source: "x", sourceId: 1 })])).toEqual(sources);
  expect(remove).toHaveBeenCalledTimes(writes);
});

it.for([true, false])("a failed rebuild is repeated while this gateway leads: %s", async (mayWrite) => {
  const context = leader();
  const check = vi.fn().mockRejectedValue(new Error("away"));
  const rebuilds = new Rebuilds(fake(context), check, () => false);
  rebuilds.add(fake([QUEUE, QUEUE]));
  await expect(rebuilds.request("q")).rejects.toThrow("away");
  context.election.mayWrite = mayWrite;
  context.lifetime.after.mock.lastCall?.[1]();
  await new Promise(setImmediate);
  expect(check).toHaveBeenCalledTimes(mayWrite ? 2 : 1);
});

it("a queue is in use until its last gateway leaves, under any of its ids", () => {
  const ids = new Map([
    ["a", "a"],
    ["b", "b"],
  ]);
  const registry = new SubscriptionRegistry((id) => ids.get(id));
  for (const id of ["a", "b", "dead"]) registry.add("q", id, id === "a");
  ids.set("a", "renamed").set("renamed", "renamed");
  const admitted = (isExclusive: boolean) => ["a", "b"].filter((id) => registry.maySubscribe("q", id, isExclusive));
  expect([admitted(false), admitted(true)]).toEqual([["a"], []]);
  registry.remove("q", "b");
  registry.removeAbsent();
  expect(registry.has("q")).toBe(true);
  registry.remove("q", "a");
  expect(registry.has("q")).toBe(false);
});
