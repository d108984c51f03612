// A migration takes a message from RabbitMQ only when it is stored here.

import { refuse } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { until } from "@amqp/harness/patience.ts";
import type { Relay } from "@amqp/protocols";
import { expect, it, onTestFinished, vi } from "vitest";
import { QueueMover } from "../src/migrate/queue-mover.ts";
import { StoredMessages } from "../src/migrate/stored-messages.ts";
import type { RemoteDelivery } from "../src/shovels/remote.ts";
import { skipPauses } from "./pauses.ts";

const REFUSAL = refuse("transactions");

function delivery(text: string, fields: Partial<RemoteDelivery> = {}): RemoteDelivery {
  const message = { exchange: "", routingKey: "q", properties: Buffer.of(0, 0), body: Buffer.from(text) };
  return fake<RemoteDelivery>({
    message,
    queue: "q",
    failures: 0,
    digest: () => text,
    messageId: undefined,
    ...fields,
  });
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
    requeueCopy: async (each?: RemoteDelivery) => copied.push(each?.digest() ?? ""),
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
    queue: fake({ name: "q", type: "quorum" }),
    deliveryLimit: 2,
    isForced: false,
    turns: fake({ take: async () => ({ end: vi.fn(), giveWay: vi.fn(), hasWaited: false }) }),
    openSource: async () => fake(source),
    destination: async () => fake<Relay>({ store }),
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

it.for([
  ["while it stores", { isForced: false, hasIds: false }, "abcd", 0],
  ["while it stores", { isForced: true, hasIds: true }, "abcd", 0],
  ["while it stores", { isForced: true, hasIds: false }, "abcdbcd", 3],
  ["while the destination is full", { isForced: false, hasIds: false }, "abcd", 0],
  ["with the acknowledgement", { isForced: false, hasIds: true }, "abcd", 0],
  ["with the acknowledgement", { isForced: false, hasIds: false }, "abcdbcd", 3],
] as const)(
  "a mover that loses RabbitMQ %s, with %j, stores %s",
  async ([moment, { isForced, hasIds }, expected, uncertain]) => {
    skipPauses([1_000]);
    const ready = [..."abcd"];
    let [arrived, connections, isLost] = ["", 0, false];
    let report: (error: Error) => void;
    const losesAt = (now: typeof moment): boolean => {
      if (now !== moment || connections > 1 || ready[0] === "a" || isLost) return false;
      isLost = true;
      report(new Error("lost"));
      return true;
    };
    const source = {
      count: async () => (isLost ? Promise.reject(new Error("lost")) : { messages: ready.length, consumers: 0 }),
      subscribe: async (_: string, { prefetch }: { prefetch: number }, deliver: (each: RemoteDelivery) => void) => {
        await undefined;
        for (const text of ready.slice(0, prefetch))
          deliver(delivery(text, { isRedelivered: connections > 1, ...(hasIds && { messageId: text }) }));
        return async () => undefined;
      },
      acknowledge: (last: RemoteDelivery) => {
        if (!losesAt("with the acknowledgement") && !isLost) ready.splice(0, ready.indexOf(last.digest()) + 1);
      },
      release: vi.fn(),
      close: vi.fn(),
    };
    const store: Relay["store"] = async (messages, stored) => {
      if (losesAt("while the destination is full")) throw new Error("full");
      for (const [index, { body }] of messages.entries()) {
        arrived += isLost ? "(returned already)" : body;
        stored(index);
      }
      if (arrived.endsWith("d")) losesAt("while it stores");
    };
    const mover = new QueueMover({
      queue: { name: "q", vhost: "/" },
      deliveryLimit: Number.POSITIVE_INFINITY,
      isForced,
      turns: fake({ take: async () => ({ end: vi.fn(), hasWaited: false }) }),
      openSource: async (lost) => {
        [report, isLost] = [lost, false];
        connections++;
        return fake(source);
      },
      destination: async () => fake<Relay>({ store }),
      mayCopy: false,
      waits: vi.fn(),
    });
    onTestFinished(() => mover.stop());
    await until(() => ready.length === 0);
    await mover.stop();
    expect([arrived, mover.moved, mover.uncertain]).toEqual([expected, expected.length, uncertain]);
    expect(source.close).toHaveBeenCalledTimes(2);
  },
);
