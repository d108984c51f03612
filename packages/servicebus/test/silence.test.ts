// A silent gateway may hold any lock and use any entity, so its silence is never taken for a "no".
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished, vi } from "vitest";
import { startNats } from "../../../e2e/harness/nats-server.ts";
import { Announcements } from "../src/nats/announcements.ts";
import { Holders } from "../src/nats/holders.ts";

const TERMS = { graceMs: 0, timeoutMs: 10 };

it.each([true, false])("a message is free only if all gateways have answered: %s", async (isComplete) => {
  const holders = new Holders({ ask: async () => ({ held: [1], isComplete }), flush: async () => undefined });
  holders.register("q", (sequence) => sequence === 3);
  expect(await Promise.all([1, 2].map((sequence) => holders.isHeldElsewhere("q", sequence, 0, 10)))).toEqual([
    true,
    !isComplete,
  ]);
  expect(await holders.heldByOthers("q", [1, 2], TERMS)).toEqual(isComplete ? new Set([1]) : undefined);
  expect(await holders.heldAnywhere("q", [1, 2, 3], TERMS)).toEqual({ held: [3, 1], isComplete });
});

it("answers a recovery only after the deliveries on their way have arrived", async () => {
  const holders: Holders = new Holders({ ask: vi.fn(), flush: async () => void holders.register("q", () => true) });
  expect(await holders.heldHere({ queue: "q", sequences: [1], isRecovery: true })).toEqual([1]);
});

it.each([
  [[], [Number.POSITIVE_INFINITY, false, false, { held: [], isComplete: true }]],
  [["silent"], [undefined, undefined, undefined, { held: [], isComplete: false }]],
])("beside the gateways %j, idle time, links and locks are %j", async (others, expected) => {
  const connection = await connect({ servers: (await startNats()).url });
  const gateways = {
    own: ["own"],
    others,
    lapsed: [],
    absent: () => [],
    follow: () => vi.fn(),
    follows: async () => undefined,
  };
  const follower = { changed: vi.fn(), idle: () => undefined };
  const asker = new Announcements(connection, gateways as never, follower, { warn: vi.fn() } as never);
  onTestFinished(() => connection.close());
  const answers = await Promise.all([
    asker.idle("q", 1_000),
    asker.isKept("q", TERMS),
    asker.relay({ action: "settle" } as never),
    asker.held({ queue: "q", sequences: [1] }, TERMS),
  ]);
  asker.close(true);
  expect(answers).toEqual(expected);
});
