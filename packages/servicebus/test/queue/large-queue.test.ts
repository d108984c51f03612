// What calls ask of NATS when a queue has many sessions and deferred messages.
import { encodeMessage, Message } from "@amqp/codec10";
import { LARGE_PAYLOADS, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Lines } from "../../../core/test/nats/harness.ts";
import { readOptions } from "../../src/descriptions/description.ts";
import { Store } from "../../src/nats/store.ts";
import { Queue } from "../../src/queue/queue.ts";
import { Sessions } from "../../src/queue/sessions.ts";

const SESSIONS = 1_200;

let store: Store;
let queue: Queue;
let sessions: Sessions;
let close: () => Promise<void>;

const send = (...ids: readonly string[]): Promise<number | undefined> =>
  store.append(
    ids.flatMap((groupId) =>
      sessions.copies(new Message(encodeMessage({ properties: { groupId }, body: Buffer.alloc(1) }))),
    ),
    { kind: "record" },
  );
const acceptNext = (timeoutMs: number): ReturnType<Sessions["acceptNext"]> =>
  sessions.acceptNext(timeoutMs, () => true, {});

beforeAll(async () => {
  const server = await startNats(LARGE_PAYLOADS);
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  const log = new Lines();
  store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 60_000, log });
  await store.open();
  const settings = { options: readOptions({ kind: "queue", path: "q", properties: {} }), longestLock: 0 };
  const context = { store, log, find: () => undefined };
  queue = new Queue("q", "q", settings, new Queue("dead", "q$dlq", settings, undefined, context), context);
  sessions = new Sessions(queue, "q", context);
  for (let from = 0; from < SESSIONS; from += 600) {
    const ids = Array.from({ length: 600 }, (_, index) => `waiting-${from + index}`);
    const last = (await send(...ids)) ?? 0;
    await store.append(
      ids.map((_, index) => queue.records.toMessage(last - index, { state: "deferred", changed: [] }, undefined)),
      { kind: "record" },
    );
  }
  close = async () => {
    await store.close();
    for (const connection of [publishing, delivering]) await connection.close();
    await server.stop();
  };
});
afterAll(() => close());

it("accepts the next session without reading each one that has only deferred messages", async () => {
  await send("zz");
  const [get, subjects] = [vi.spyOn(store, "get"), vi.spyOn(store, "subjects")];
  const first = await acceptNext(60_000);
  expect(first?.id).toBe("zz");
  expect(get.mock.calls.length).toBeLessThan(SESSIONS / 10);
  subjects.mockClear();
  // A new message makes a waiting session receivable again.
  await send("waiting-700");
  const second = await acceptNext(60_000);
  expect(second?.id).toBe("waiting-700");
  expect(subjects.mock.calls.flat()).not.toContain(`${queue.subject}.m.session.*`);
  expect(await acceptNext(1)).toBeUndefined();
  await first?.end();
  const again = await acceptNext(60_000);
  expect(again?.id).toBe("zz");
  await Promise.all([second?.end(), again?.end()]);
  vi.restoreAllMocks();
});

it("counts and finds records without listing their subjects again", async () => {
  const filter = `${queue.subject}.m.session.*`;
  const messages = await store.count(filter);
  expect(messages).toBeGreaterThanOrEqual(SESSIONS);
  const sequence = (await send("counted")) ?? 0;
  const subjects = vi.spyOn(store, "subjects");
  expect(await store.count(filter)).toBe(messages + 1);
  const deferred = (await store.first(filter)) ?? 0;
  queue.records.forget(deferred);
  const recorded = await queue.records.listAmong([deferred, sequence]);
  expect([recorded.has(deferred), recorded.has(sequence)]).toEqual([true, false]);
  expect(subjects).not.toHaveBeenCalled();
  vi.restoreAllMocks();
});

it("lists a session that has state and no message", async () => {
  await store.append([sessions.toState("stateful", Buffer.from("x"))], { kind: "record" });
  expect(await sessions.list(undefined)).toEqual(expect.arrayContaining(["stateful", "waiting-0"]));
});
