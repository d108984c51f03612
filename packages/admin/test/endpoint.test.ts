// A shovel acknowledges only confirmed messages, and leaves no consumer behind.

import { EventEmitter } from "node:events";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { localEndpoint } from "../src/shovels/endpoint.ts";
import { RemoteEndpoint } from "../src/shovels/remote.ts";

it.for(["before", "after"])("cancels a consumer whose subscription completes %s the close", async (order) => {
  const cancel = vi.fn(async () => undefined);
  const subscribed = Promise.withResolvers();
  const management = { attach: () => ({ consume: () => subscribed.promise }), close: async () => undefined };
  const endpoint = localEndpoint(fake(management), "/", {});
  const consuming = endpoint.consume("q", { prefetch: 1, arguments: {} }, { deliver: vi.fn(), failed: vi.fn() });
  if (order === "after") await endpoint.close();
  subscribed.resolve(cancel);
  await consuming;
  if (order === "before") await endpoint.close();
  expect(cancel).toHaveBeenCalledOnce();
});

it.for([
  [["ack", "ack"], [0, 1], /^stored/],
  [["nack", "ack"], [1], /rejected a message/],
  [["ack", "return"], [0], /queue does not exist/],
] as const)("after a remote broker's answers %j, acknowledges %j", async ([answers, acknowledged, expected]) => {
  const confirms: ((error: Error | null) => void)[] = [];
  const connection = { serverProperties: {}, sendMethod: vi.fn(), sendContent: vi.fn(), channels: [] };
  const channel = Object.assign(new EventEmitter(), {
    ch: 1,
    connection,
    pushConfirmCallback: confirms.push.bind(confirms),
  });
  const message = { exchange: "", routingKey: "q", mandatory: true, properties: Buffer.of(0, 0), body: Buffer.of(0) };
  const stored = vi.fn();
  const storing = new RemoteEndpoint(fake({}), fake(channel), vi.fn(), /* isSole */ false).store(
    [message, { ...message, body: Buffer.of(1) }],
    stored,
  );
  for (const [index, answer] of answers.entries()) {
    channel.emit(answer, { fields: message, content: Buffer.of(index) });
    confirms.shift()?.(answer === "nack" ? new Error(answer) : null);
  }
  expect(await storing.then(() => "stored", String)).toMatch(expected);
  expect(stored.mock.calls.flat()).toEqual(acknowledged);
});
