// A silent gateway may hold any lock and use any entity, so its silence is never taken for a "no".

import type { Gateways } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { expect, it, onTestFinished, vi } from "vitest";
import { Announcements } from "../src/nats/announcements.ts";
import { Holders } from "../src/nats/holders.ts";

const TERMS = { graceMs: 0, timeoutMs: 10 };

function announcing(connection: NatsConnection, known: Partial<Gateways>) {
  const gateways = {
    own: ["own"],
    others: [],
    lapsed: [],
    absent: () => [],
    earlierLossAt: Number.NEGATIVE_INFINITY,
    reportLoss(at: number) {
      gateways.earlierLossAt = at;
    },
    follow: () => vi.fn(),
    follows: async () => undefined,
    ...known,
  };
  const follower = {
    changed: vi.fn(),
    idle: vi.fn(),
    accessedAt: vi.fn(),
    isKept: vi.fn(),
    settle: vi.fn(),
    held: vi.fn(),
  };
  return new Announcements(connection, fake(gateways), follower, fake({ warn: vi.fn() }));
}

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
  const asker = announcing(connection, { others });
  onTestFinished(() => connection.close());
  const answers = await Promise.all([
    asker.idle("q", 1_000),
    asker.isKept("q", TERMS),
    asker.relay(fake({ action: "settle" })),
    asker.held({ queue: "q", sequences: [1] }, TERMS),
  ]);
  asker.close(true);
  expect(answers).toEqual(expected);
});

it.each([
  { greeting: "late", lostAt: -100, isComplete: false },
  { greeting: "lost", lostAt: -100, isComplete: false },
  { greeting: "lost", lostAt: -60_000, isComplete: true },
  // The asker has seen this loss itself, and that the gateway has returned.
  { greeting: "lost", lostAt: 3_000, isComplete: true },
])("a gateway learns of a loss $lostAt ms from its start, with a $greeting greeting", async (row) => {
  const connection = await connect({ servers: (await startNats()).url });
  onTestFinished(() => connection.close());
  let now = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  onTestFinished(() => clock.mockRestore());
  const startPeer = () =>
    announcing(connection, {
      own: ["peer"],
      absent: (ms) => (now - ms < row.lostAt ? ["lost"] : []),
      lostAt: () => row.lostAt,
    });
  const peer = row.greeting === "late" ? startPeer() : undefined;
  const asker = announcing(connection, { others: ["peer"] });
  await connection.flush();
  now = 4_000;
  if (peer === undefined) {
    const greet = vi.spyOn(Announcements.prototype, "greet").mockReturnValue();
    startPeer();
    greet.mockRestore();
  } else peer.close(true);
  await connection.flush();
  expect(await asker.held({ queue: "q", sequences: [1] }, { graceMs: 25_000 })).toEqual({
    held: [],
    isComplete: row.isComplete,
  });
});
