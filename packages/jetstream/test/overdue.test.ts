// The gateway releases only the schedules that NATS has given up, and each of them once.

import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Code } from "../src/api/errors.ts";
import type { MessageQuery } from "../src/internal.ts";
import { OverdueSchedules } from "../src/stream/overdue.ts";

const NOW = 100_000;
const headersOf = (entries: [string, string][]) => ({
  has: (name: string) => new Map(entries).has(name),
  get: (name: string) => new Map(entries).get(name) ?? "",
});
const schedule = (sequence: number, dueAt = NOW - 1_001, subject = `s.${sequence}`) => ({
  sequence,
  subject,
  payload: Buffer.of(sequence),
  headers: headersOf([
    ["Nats-Schedule", `@at ${new Date(dueAt).toISOString()}`],
    ["Nats-Schedule-Target", "due"],
  ]),
});
const USUAL = {
  stored: [schedule(1), schedule(2)],
  now: NOW,
  last: 20,
  created: "once",
  gone: 0,
  answer: '{"seq":21}',
};
type Scene = Partial<typeof USUAL>;

/** Runs one sweep for each scene, without the pauses between them. */
async function sweep(scenes: Scene[]) {
  let scene = USUAL;
  const done = Promise.withResolvers<void>();
  const sleep = timers.setTimeout;
  const spy = vi.spyOn(timers, "setTimeout").mockImplementation(async (ms, value, options) => {
    if (options?.signal !== spy.mock.calls[0]?.[2]?.signal) return await sleep(ms, value, options);
    if (scenes.length === 0) {
      schedules.close();
      done.resolve();
    }
    scene = { ...scene, ...scenes.shift() };
    return value;
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  const list = async (_: unknown, above: number) => scene.stored.filter(({ sequence }) => sequence > above);
  const stream = {
    info: async () => ({
      created: scene.created,
      ts: new Date(scene.now).toISOString(),
      state: { last_seq: scene.last, first_seq: 0, messages: 0 },
    }),
    get: async (query: MessageQuery) =>
      scene.stored.find(({ sequence }) => "seq" in query && sequence === query.seq && sequence !== scene.gone),
    nextAbove: async (filter: string, above: number | Date) => (await list(filter, Number(above)))[0]?.sequence,
    consumers: { list },
    name: "",
  };
  const request = vi.fn(
    async (_subject: string, _payload: string | Uint8Array, _options?: { headers?: object | undefined }) =>
      scene.answer,
  );
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const schedules: OverdueSchedules = new OverdueSchedules(fake({ stream, publishing: { request }, log, filter: "" }));
  await done.promise;
  return { sent: request.mock.calls, overdue: schedules.overdue };
}

const many = Array.from({ length: 20 }, (_, index) => index + 1);
const future = { stored: [schedule(9, 2 * NOW)] };

it.for<[string, number[], Scene[]]>([
  ["were seen once", [], [{}]],
  ["were seen twice", many, [{ stored: many.map((each) => schedule(each)) }, {}]],
  ["NATS is working through", [], [{}, { stored: [schedule(2)] }]],
  ["grow in number", [1], [{ stored: [schedule(1)] }, USUAL]],
  ["are just due", [], [{ now: NOW - 1 }, {}]],
  ["become due", [1], [{ stored: [schedule(1), ...future.stored], now: 5_000 }, { now: NOW }, {}]],
  ["have a wildcard", [], [{ stored: [schedule(1, 1, "s.*")] }, {}]],
  ["have no time", [], [{ stored: [{ ...schedule(1), headers: headersOf([]) }] }, {}]],
  ["are cancelled meanwhile", [2], [{}, { gone: 1 }]],
  ["are in a new stream", [1, 2], [future, { ...USUAL, created: "again" }, {}]],
  ["follow a rollback", [1, 2], [future, { ...USUAL, last: 8 }, {}]],
])("of schedules that %s, it releases %j", async ([, released, scenes]) => {
  const { sent } = await sweep(scenes);
  expect(sent.map(([, [sequence]]) => sequence)).toEqual(released);
  for (const [target, [sequence], { headers } = {}] of sent)
    expect({ target, ...headers }).toEqual({
      target: "due",
      "Nats-Scheduler": `s.${sequence}`,
      "Nats-Schedule-Next": "purge",
      "Nats-Expected-Last-Subject-Sequence": `${sequence}`,
      "Nats-Expected-Last-Subject-Sequence-Subject": `s.${sequence}`,
    });
});

it.for<[string, number]>([
  [USUAL.answer, 0],
  [`{"error":{"err_code":${Code.wrongSequence}}}`, 0],
  [`{"error":{"err_code":${Code.accountResources}}}`, 2],
  ["", 2],
])("after the answer '%s', %i schedules stay overdue", async ([answer, count]) => {
  expect((await sweep([{ answer }, {}])).overdue).toHaveLength(count);
});
