// A conversion deletes a consumer only after a checkpoint has its state.
import { expect, it, vi } from "vitest";
import { Conversion } from "../../src/leader/conversion.ts";
import { leader } from "./context.ts";

const reader = { epoch: "e", reader: "e" };

it.for<[object, string, boolean]>([
  [{}, "barrier checkpoint barrier checkpoint delete", true],
  [{ fails: 2 }, "barrier checkpoint", false],
  [{ fails: 4 }, "barrier checkpoint barrier checkpoint", true],
  [{ isDamaged: true }, "barrier checkpoint", false],
  [{ isLeader: false }, "", false],
  [{ isVisiting: true }, "", false],
  [{ wantsReader: undefined }, "", false],
  [{ queue: { exclusive: {} } }, "", false],
  [{ queue: { type: "stream" } }, "", false],
  [{ queue: reader }, "", true],
  [{ queue: { ...reader, isConverting: true } }, "barrier checkpoint barrier checkpoint delete", true],
  [{ queue: reader, wantsReader: false }, "barrier rebuild", false],
  [{ queue: reader, wantsReader: false, queueId: 0 }, "", true],
  [{ wantsReader: false }, "barrier checkpoint rebuild", false],
])("with %j takes the steps '%s', and the queue uses the reader: %s", async ([change, expected, usesReader]) => {
  const scene = {
    queue: {},
    fails: 0,
    isDamaged: false,
    isLeader: true,
    isVisiting: false,
    wantsReader: true,
    queueId: 1,
    ...change,
  };
  const steps: string[] = [];
  const step = (name: string) => async () => {
    if (steps.push(name) === scene.fails) throw new Error("away");
  };
  const context = { ...leader(scene.queue), localQueues: { checkpoint: step("checkpoint") } };
  context.election.isLeader = scene.isLeader;
  Object.assign(context.replicas, {
    wantReader: () => scene.wantsReader,
    isVisiting: scene.isVisiting,
    barrier: step("barrier"),
  });
  const yes = vi.fn(() => true);
  const repair = {
    stateOf: async () => scene,
    restoreFilters: async () => scene.isDamaged,
    consumerLocked: step("delete"),
  };
  Reflect.construct(Conversion, [
    context,
    { takes: yes, wantsCheckpoints: yes, mayWatch: yes },
    { rebuild: step("rebuild") },
    repair,
  ]).start();
  await context.lifetime.every.mock.lastCall?.[1]();
  expect(steps.join(" ")).toBe(expected);
  expect(Reflect.get(context.queue, "reader") !== undefined).toBe(usesReader);
});
