// Which messages are taken for duplicates, on a real nats-server.
import { encodeMessage, Message } from "@amqp/codec10";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { LARGE_PAYLOADS, startNats } from "../../../../../e2e/harness/nats-server.ts";
import { SERVICE_BUS_ROOT as ROOT } from "../../../src/nats/provision/specs.ts";
import type { NewMessage } from "../../../src/servicebus/nats/batches.ts";
import { marked, toMark } from "../../../src/servicebus/nats/marks.ts";
import { Store } from "../../../src/servicebus/nats/store.ts";
import { Duplicates } from "../../../src/servicebus/queue/duplicates.ts";
import { Lines } from "../../nats/harness.ts";

let store: Store;

beforeEach(async () => {
  const server = await startNats(LARGE_PAYLOADS);
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 10_000, log: new Lines() });
  await store.open();
  onTestFinished(async () => {
    await store.close();
    for (const connection of [publishing, delivering]) await connection.close();
    await server.stop();
  });
});

it("takes no message again that comes with another id, or after its id was forgotten", async () => {
  const duplicates = new Duplicates(`${ROOT}.topic.d`, { options: { duplicateWindow: 60_000 } as never });
  const sent = (messageId: string): readonly NewMessage[] => {
    const message = new Message(encodeMessage({ properties: { messageId }, body: Buffer.from("x") }));
    const copies = [{ subject: `${ROOT}.topic.m.active`, payload: message.octets }];
    return marked(marked(copies, duplicates.idOf(message)), toMark(`${ROOT}.$exchange.1`, 60_000));
  };
  expect(await store.append(sent("a"))).toBeGreaterThan(0);
  expect(await store.append(sent("b"))).toBe(0);
  expect((await store.subjects(`${ROOT}.topic.m.active`)).get(`${ROOT}.topic.m.active`)).toBe(1);
});
