// Which messages are taken for duplicates, on a real nats-server.

import { encodeMessage, fields, Message } from "@amqp/codec10";
import { fake } from "@amqp/harness/fake.ts";
import { LARGE_PAYLOADS, startNats } from "@amqp/harness/nats/server.ts";
import type { Msg, NatsConnection } from "@nats-io/nats-core";
import { beforeAll, expect, it } from "vitest";
import { SERVICE_BUS_ROOT as ROOT } from "../../../core/src/nats/provision/specs.ts";
import { Lines } from "../../../core/test/nats/harness.ts";
import type { NewMessage } from "../../src/nats/batches.ts";
import { marked, toMark } from "../../src/nats/marks.ts";
import { Store } from "../../src/nats/store.ts";
import { Duplicates } from "../../src/queue/duplicates.ts";

let store: Store;
let publishing: NatsConnection;
let observer: NatsConnection;

beforeAll(async () => {
  const server = await startNats(LARGE_PAYLOADS);
  publishing = await server.connect();
  const delivering = await server.connect();
  store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 10_000, log: new Lines() });
  await store.open();
  observer = await server.connect();
  return async () => {
    await store.close();
    for (const connection of [publishing, delivering, observer]) await connection.close();
    await server.stop();
  };
});

type Keys = { readonly session?: string; readonly key?: string };

it.for<[isPartitioned: boolean, Keys, Keys, isDuplicate: boolean]>([
  [true, {}, {}, true],
  [true, { session: "a" }, { session: "a" }, true],
  [true, { session: "a" }, { session: "b" }, false],
  [true, { session: "a" }, {}, false],
  [true, { session: "a" }, { key: "a" }, true],
  [true, { session: "a", key: "b" }, { key: "b" }, false],
  [true, { key: "a" }, { key: "b" }, false],
  [false, { session: "a" }, { session: "b" }, true],
  [false, { key: "a" }, { key: "b" }, true],
])("partitioned: %s; one id with %j and with %j is a duplicate: %s", ([isPartitioned, one, other, isDuplicate]) => {
  const duplicates = new Duplicates("d", { options: fake({ duplicateWindow: 60_000, isPartitioned }) });
  const [first, second] = [one, other].map(({ session: groupId, key }) => {
    const messageAnnotations = fields({ "x-opt-partition-key": key });
    const octets = encodeMessage({
      properties: { messageId: "id", groupId },
      messageAnnotations,
      body: Buffer.alloc(0),
    });
    return duplicates.idOf(new Message(octets)).subject;
  });
  expect(first === second).toBe(isDuplicate);
});

const withId = (entity: string, id: number, copies = 1): readonly NewMessage[] =>
  marked(
    Array.from({ length: copies }, (_, n) => ({
      subject: `${ROOT}.${entity}${n}.m.active`,
      payload: Buffer.from(`${id}`),
    })),
    toMark(`${ROOT}.${entity}.d.${id}`, 60_000),
  );
const idsIn = async (entity: string): Promise<number[]> =>
  (await store.browse(`${ROOT}.${entity}.m.active`, 1, 1_000)).map(({ payload }) => Number(payload.toString()));
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);

it("repeats a shared batch once, however many duplicates it has", async () => {
  const send = (ids: number[]) => Promise.all(ids.map((id) => store.append(withId("shared", id), { kind: "upkeep" })));
  await send([5, 15, 25]);
  const batches = await watchBatches();
  await send(range(32));
  expect(await batches()).toHaveLength(2);
  expect(await idsIn("shared0")).toEqual([...new Set([5, 15, 25, ...range(32)])]);
});

it("keeps the order of sends of which one has a duplicate", async () => {
  const send = (ids: number[]) =>
    store.append(
      ids.flatMap((id) => withId("ordered", id)),
      { kind: "upkeep" },
    );
  await send([0]);
  await Promise.all([[0, 1], [2], [2, 3], [4]].map(send));
  expect(await idsIn("ordered0")).toEqual(range(5));
});

it("stores the copies of a message in the step that has its mark, so that a repeated batch cannot overtake them", async () => {
  const batches = await watchBatches();
  await store.append(
    range(120).flatMap((id) => withId("wide", id, 12)),
    { kind: "upkeep" },
  );
  const copies = (await batches()).map((subjects) => subjects.filter((each) => each.endsWith(".m.active")).length);
  expect(copies).toEqual([0, 76 * 12, 44 * 12]);
});

/** The returned function resolves to the subjects of each atomic batch that was sent meanwhile. */
async function watchBatches(): Promise<() => Promise<string[][]>> {
  const seen: Msg[] = [];
  const subscription = observer.subscribe(`${ROOT}.>`, { callback: (_, message) => void seen.push(message) });
  await observer.flush();
  return async () => {
    // The server may confirm a batch before it has passed its last message to the observer.
    await publishing.flush();
    await subscription.drain();
    const batches = Map.groupBy(seen, ({ headers }) => headers?.get("Nats-Batch-Id"));
    return [...batches.values()].map((batch) => batch.map(({ subject }) => subject));
  };
}

it("takes no message again that comes with another id, or after its id was forgotten", async () => {
  const duplicates = new Duplicates(`${ROOT}.topic.d`, {
    options: fake({ duplicateWindow: 60_000, isPartitioned: undefined }),
  });
  const sent = (messageId: string): readonly NewMessage[] => {
    const message = new Message(encodeMessage({ properties: { messageId }, body: Buffer.from("x") }));
    const copies = [{ subject: `${ROOT}.topic.m.active`, payload: message.octets }];
    return marked(marked(copies, duplicates.idOf(message)), toMark(`${ROOT}.$exchange.1`, 60_000));
  };
  expect(await store.append(sent("a"), { kind: "record" })).toBeGreaterThan(0);
  expect(await store.append(sent("b"), { kind: "record" })).toBe(0);
  expect((await store.subjects(`${ROOT}.topic.m.active`)).get(`${ROOT}.topic.m.active`)).toBe(1);
});
