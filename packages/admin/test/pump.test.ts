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
  readonly isAtRisk?: boolean;
}

/** Starts a pump whose source delivers a, b and c. */
function start({ refused = [], total = 3, isAtRisk = false, ...ends }: Plan) {
  const events: string[] = [];
  const note = (event: string) => async () => void events.push(event);
  const unused = { ensureQueue: vi.fn(), bindOwnQueue: vi.fn(), consume: vi.fn(), store: vi.fn() };
  const store: Endpoint["store"] = async (messages, stored) => {
    const failing = refused.shift();
    for (const [index, { routingKey }] of messages.entries()) if (routingKey !== failing) stored(index);
    if (failing !== undefined) throw new Error("full");
  };
  const pump = new Pump({
    openSource: async () => ({ ...unused, isAtRisk, requeueCopy: note("copy"), close: note("close") }),
    prepareSource: async () => undefined,
    consume: async (_, { deliver }) => {
      for (const routingKey of "abc")
        deliver(
          { exchange: "", routingKey, properties: Buffer.of(), body: Buffer.of() },
          () => void events.push(routingKey),
        );
      return total;
    },
    openDestination: async () => ({ ...unused, store, close: async () => undefined }),
    prepareDestination: async () => undefined,
    address: (message) => message as OutgoingMessage,
    mayRequeueCopy: true,
    reconnectDelayMs: 1,
    changed: vi.fn(),
    halt: note("halt"),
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
  [true, "a c copy close"],
  [false, "a c halt close"],
])(
  "a stop protects a message that is near its delivery limit (copies allowed: %s)",
  async (mayRequeueCopy, expected) => {
    const { pump, events } = start({ refused: Array(999).fill("b"), isAtRisk: true, mayRequeueCopy });
    await until(() => pump.status.state === "blocked");
    await pump.stop();
    expect(events.join(" ")).toBe(expected);
  },
);
