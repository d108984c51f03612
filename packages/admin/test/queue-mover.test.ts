// A migration takes a message from RabbitMQ only when it is stored here.
import { refuse } from "@amqp/core/ports";
import type { Relay } from "@amqp/protocols";
import { expect, it, vi } from "vitest";
import { until } from "../../../e2e/harness/patience.ts";
import { QueueMover } from "../src/migrate/queue-mover.ts";
import { StoredMessages } from "../src/migrate/stored-messages.ts";
import type { RemoteDelivery } from "../src/shovels/remote.ts";

const REFUSAL = refuse("transactions");

function delivery(text: string, fields: Partial<RemoteDelivery> = {}): RemoteDelivery {
  const message = { exchange: "", routingKey: "q", properties: Buffer.of(0, 0), body: Buffer.from(text) };
  return { message, queue: "q", failures: 0, digest: () => text, ...fields } as RemoteDelivery;
}

/** Moves a, b, c and d until the mover waits. The destination fails at c, with that cause. */
async function move({ cause = REFUSAL as unknown, failures = 0, consumers = 0, mayCopy = true }) {
  const ready = [..."abcd"].map((text) => delivery(text, { failures }));
  const copied: string[] = [];
  const source = {
    count: async () => ({ messages: ready.length, consumers }),
    subscribe: async (_: string, { prefetch }: { prefetch: number }, deliver: (each: RemoteDelivery) => void) => {
      await undefined;
      for (const each of ready.slice(0, prefetch)) deliver(each);
      return async () => undefined;
    },
    acknowledge: (last: RemoteDelivery) => ready.splice(0, ready.indexOf(last) + 1),
    requeueCopy: async (each: RemoteDelivery) => copied.push(each.digest()),
    release: vi.fn(),
    close: vi.fn(),
  };
  const store: Relay["store"] = async (messages, stored) => {
    for (const [index, { body }] of messages.entries()) {
      if (`${body}` === "c") throw new Error("not stored", { cause });
      stored(index);
    }
  };
  const mover = new QueueMover({
    queue: { name: "q", type: "quorum" } as never,
    deliveryLimit: 2,
    isForced: false,
    turns: { take: async () => ({ end: vi.fn(), giveWay: vi.fn() }) } as never,
    openSource: async () => source as never,
    destination: async () => ({ store }) as Relay,
    mayCopy,
    waits: vi.fn(),
  });
  await until(() => mover.reason !== undefined);
  await mover.stop();
  const { uncertain, needsUser } = mover;
  return { left: ready.map((each) => each.digest()).join(""), copied, uncertain, needsUser };
}

it.each([
  ["leaves a refused message and the later ones", {}, {}],
  ["leaves the messages that have no room", { cause: "full" }, { needsUser: false }],
  ["leaves and reports the messages that NATS may have stored", { cause: "unknown" }, { uncertain: 2 }],
  ["returns a message that has a delivery left", { failures: 1 }, {}],
  ["replaces a message on its last delivery by a copy", { failures: 2 }, { copied: ["c"] }],
  ["takes nothing from a queue with a delivery limit if it may not copy", { mayCopy: false }, { left: "abcd" }],
  ["takes nothing from a queue with consumers", { consumers: 1 }, { left: "abcd" }],
])("%s", async (_, plan, expected) => {
  expect(await move(plan)).toEqual({ left: "cd", copied: [], uncertain: 0, needsUser: true, ...expected });
});

it.each([
  [true, { isRedelivered: true }, true],
  [true, { isRedelivered: false }, false],
  [false, { isRedelivered: true }, false],
  [false, { isRedelivered: true, messageId: "1" }, true],
])("after a lost connection (sure to return: %s), %j is skipped once: %s", (willReturn, fields, isSkipped) => {
  const stored = new StoredMessages();
  stored.add(delivery("a", fields));
  stored.connectionLost({ willReturn });
  expect([..."baa"].map((text) => stored.recognise(delivery(text, fields)))).toEqual([false, isSkipped, false]);
});
