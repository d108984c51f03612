/** The thresholds of the health model. e2e/monitoring/health.long.test.ts causes the real troubles. */

import type { StreamStorage } from "@amqp/broker/managed";
import { fake } from "@amqp/harness/fake.ts";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ofCopies, ofStorage } from "../src/health/deployment.ts";
import { Rise } from "../src/health/rise.ts";
import { TotalsHistory } from "../src/http/management/reports/totals.ts";

const GIB = 2 ** 30;
const stream = (limitedBy: StreamStorage["limitedBy"], used: number, limit: number, more: object = {}): StreamStorage =>
  fake<StreamStorage>({ name: "S", limitedBy, bytes: used * GIB, maxBytes: limit * GIB, queue: undefined, ...more });

it.each([
  ["streams that fill an account together", [stream("account", 4, 6), stream("account", 4, 6)], 1],
  ["an account with room", [stream("account", 3, 7), stream("account", 3, 7)], 0],
  ["a disk that other programs have filled", [stream("disk", 0, 0.1)], 1],
  ["a stream queue at its own retention", [stream("stream", 0, 9), stream("stream", 1, 1, { queue: {} })], 0],
  ["a stream queue near the limit of all streams", [stream("stream", 0, 9), stream("stream", 8, 9, { queue: {} })], 1],
])("storage: %s", (_, streams, count) => {
  expect(ofStorage(streams)).toHaveLength(count);
});

it("reports a copy that is far behind or removed, but not one that lags under load", () => {
  const kinds = (...lags: number[]): readonly string[] => {
    const replicas = lags.map((lag, server) => ({ server, lag, state: "behind" }));
    return ofCopies([stream("disk", 0, 1, { configuredReplicas: 3, replicas })]).map(({ kind }) => kind);
  };
  expect([kinds(0, 0, 50), kinds(0, 0, 1e6), kinds(0, 0), kinds()]).toEqual([
    [],
    ["copies-missing"],
    ["copies-missing"],
    ["stream-unavailable"],
  ]);
});

it("measures a rise from the lowest value of the last five minutes", async () => {
  const property = fc.property(fc.array(fc.nat(9), { maxLength: 30 }), (values) => {
    const rise = new Rise(5);
    for (const [minute, value] of values.entries()) {
      rise.record(value, minute * 60_000);
      expect(rise.recent).toBe(value - Math.min(...[5, ...values.slice(0, minute + 1)].slice(-6)));
    }
  });
  await fc.assert(property);
});

it("sums the history of only those virtual hosts that a user may see", () => {
  const history = new TotalsHistory();
  history.record({
    time: 1,
    vhosts: new Map(Object.entries({ a: { ready: 1 }, b: { ready: 2 } })),
    entities: { active: 4 },
  });
  expect(history.of(["a"], false)).toEqual([{ time: 1, ready: 1 }]);
  expect(history.of(["a", "b"], true)).toEqual([{ time: 1, ready: 3, active: 4, dead_letters: 0 }]);
  expect(history.of(["unread"], true)).toEqual([]);
});
