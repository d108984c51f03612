// A cancellation succeeds only if no schedule can have fired.

import { fake } from "@amqp/harness/fake.ts";
import type { MessageQuery } from "@amqp/jetstream/internal";
import { expect, it, vi } from "vitest";
import { cancelScheduledMessage } from "../../src/operations/schedule.ts";
import { fromRest } from "../../src/rest/message.ts";

const away = () => Promise.reject(new Error("away"));

it.for<[string, number | string, number[], object]>([
  ["one batch", 200, [], {}],
  ["an unknown number", 404, [], { sequences: [1, 3] }],
  ["a repeated number", 200, [1], { sequences: [1, 1] }],
  ["a failed batch", 200, [1, 2], { append: away }],
  ["a schedule that has fired", 404, [1, 2], { append: async () => undefined, count: 0 }],
  ["a schedule that went early", 200, [1, 2], { append: away, count: 0, year: 2200 }],
  ["too many due schedules for a batch", 404, [], { maxBatchMessages: 1 }],
  ["too many future schedules for a batch", 200, [], { maxBatchMessages: 1, year: 2200 }],
  ["a client that has left", "left", [], { append: away, signal: AbortSignal.abort(new Error("left")) }],
  ["a transaction", 200, [], { append: away, enlist: vi.fn() }],
  ["a failed transaction", "away", [], { enlist: away }],
])("a cancellation with %s answers %s, and deletes %j singly", async ([, answer, removed, change]) => {
  const append = vi.fn().mockResolvedValue(9);
  const scene = { sequences: [1, 2], maxBatchMessages: 2, append, count: 1, year: 2000, ...change };
  const brokerProperties = { ScheduledEnqueueTimeUtc: new Date(scene.year, 0).toUTCString() };
  const payload = fromRest({ body: new Uint8Array(1), brokerProperties, userProperties: new Map() }, 0);
  const get = async (query: MessageQuery) =>
    "seq" in query && query.seq < 3 ? { sequence: query.seq, subject: `s.${query.seq}`, payload } : undefined;
  const remove = vi.fn().mockResolvedValue(scene);
  const entity = {
    enlist: undefined,
    signal: undefined,
    ...scene,
    target: { scheduled: "s" },
    store: { maxBatchMessages: scene.maxBatchMessages, append: scene.append, get, remove, root: "sb" },
  };
  const running = Promise.resolve(cancelScheduledMessage.run(fake({ numbers: () => scene.sequences }), fake(entity)));
  expect(
    await running.then(
      ({ status }) => status,
      ({ message }) => message,
    ),
  ).toBe(answer);
  expect(remove.mock.calls.flat()).toEqual(removed);
  for (const { headers } of append.mock.lastCall?.[0] ?? [])
    expect("Nats-Expected-Last-Subject-Sequence" in headers).toBe(scene.maxBatchMessages === 2);
});
