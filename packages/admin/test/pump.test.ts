// A shovel acknowledges a message only after its confirm, and does not let a delivery limit drop one that it could not
// store.

import { until } from "@amqp/harness/patience.ts";
import type { OutgoingMessage } from "@amqp/protocols";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Endpoint } from "../src/shovels/endpoint.ts";
import { Pump, type PumpEnds } from "../src/shovels/pump.ts";

interface Plan extends Partial<PumpEnds> {
  /** The destination refuses each of these once. */
  readonly refused?: string[];
  readonly total?: number;
  /** How often b has failed before. */
  readonly failures?: number;
  readonly takesCopies?: boolean;
}

/** Starts a pump whose source delivers a, b and c. */
function start({ refused = [], total = 3, failures: count = 0, takesCopies = true, ...ends }: Plan) {
  const events: string[] = [];
  const note = (event: string) => async () => void events.push(event);
  const checkCopy = async () => (takesCopies ? undefined : Promise.reject(new Error("no right")));
  const failures = { count, checkCopy, requeueCopy: () => checkCopy().then(note("copy")) };
  const unused = { ensureQueue: vi.fn(), bindOwnQueue: vi.fn(), consume: vi.fn(), store: vi.fn() };
  const store: Endpoint["store"] = async (messages, stored) => {
    const failing = refused.shift();
    for (const [index, { routingKey }] of messages.entries()) if (routingKey !== failing) stored(index);
    if (failing !== undefined) throw new Error("full");
  };
  const pump = new Pump({
    openSource: async () => ({ ...unused, close: note("close") }),
    prepareSource: async () => undefined,
    consume: async (_, { deliver }) => {
      for (const routingKey of "abc")
        deliver(
          {
            exchange: "",
            routingKey,
            properties: Buffer.of(),
            body: Buffer.of(),
            failures: routingKey === "b" && count > 0 ? failures : undefined,
          },
          () => void events.push(routingKey),
        );
      return total;
    },
    openDestination: async () => ({ ...unused, store, close: async () => undefined }),
    prepareDestination: async () => undefined,
    address: (message) => message as OutgoingMessage,
    reconnectDelayMs: 1,
    changed: vi.fn(),
    lost: vi.fn(),
    halt: async (reason) => void events.push(reason === undefined ? "lift" : "halt"),
    ...ends,
  });
  onTestFinished(() => pump.stop());
  return { pump, events };
}

it.each<[string, Plan, string, boolean]>([
  ["holds a refused message until it is stored", { refused: ["b"] }, "a c b close", true],
  ["returns a refused message if it may not retry", { refused: ["b"], reconnectDelayMs: 0 }, "a c close", false],
  ["moves no more than it was asked to", { total: 2 }, "a b close", true],
])("%s", async (_, plan, expected, isDone) => {
  const { pump, events } = start(plan);
  expect([await pump.ended, events.join(" ")]).toEqual([isDone, expected]);
});

it.each([
  [1, true, "a c", "copy close"],
  [2, true, "a c copy", "close"],
  [1, false, "a c halt", "halt close"],
  [2, false, "a c halt", "halt close"],
])(
  "protects a refused message that has failed %i times from a crash and a stop (copies allowed: %s)",
  async (failures, takesCopies, whenBlocked, atStop) => {
    const { pump, events } = start({ refused: Array(999).fill("b"), failures, takesCopies });
    await until(() => pump.status.state === "blocked");
    expect(events.splice(0).join(" ")).toBe(whenBlocked);
    await pump.stop();
    expect(events.join(" ")).toBe(atStop);
  },
);

it("lifts its halt when the message is stored", async () => {
  const { pump, events } = start({ refused: ["b"], failures: 1, takesCopies: false });
  await pump.ended;
  expect(events.join(" ")).toBe("a c halt b lift close");
});

it("is blocked while its destination does not confirm", async () => {
  const confirm = Promise.withResolvers<void>();
  const store: Endpoint["store"] = (messages, stored) =>
    confirm.promise.then(() => messages.forEach((_, n) => void stored(n)));
  const { pump } = start({ total: 9, openDestination: async () => ({ store, close: async () => undefined }) });
  await until(() => pump.status.state === "blocked");
  expect(pump.status).toMatchObject({ state: "blocked", reason: "the destination does not confirm" });
  confirm.resolve();
  await until(() => pump.status.state === "running");
});
