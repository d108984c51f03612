// How long a command waits for the topology leader, on a simulated clock.

import { performance as loop } from "node:perf_hooks";
import { fake } from "@amqp/harness/fake.ts";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { CallStamps } from "../../src/gateways/late-calls.ts";
import { LeaderClient } from "../../src/gateways/leader-client.ts";
import { RpcTimeout } from "../../src/gateways/rpc.ts";
import { JetStreamUnavailable } from "../../src/ports/jetstream.ts";

const busyFor = (ratio: number) =>
  vi.spyOn(loop, "eventLoopUtilization").mockImplementation(() => fake({ active: Date.now() * ratio }));

beforeEach(() => {
  vi.useFakeTimers();
  busyFor(0);
});
afterEach(() => void vi.useRealTimers().restoreAllMocks());

const pause = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** A leader exists from `ledFrom` seconds on, and JetStream answers it from `answersFrom` seconds on. */
async function call(leader: string, ledFrom: number, answersFrom: number): Promise<[string, number]> {
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1_000;
  const isLed = () => seconds() >= ledFrom;
  const attempt = async (timeoutMs: number, error: Error) => {
    await pause(Math.min(timeoutMs, (answersFrom - seconds()) * 1_000));
    if (seconds() < answersFrom) throw error;
    return { value: true, revision: 1 };
  };
  const client = new LeaderClient({
    topology: fake({ leader: () => (isLed() ? leader : undefined), applied: async () => undefined, revision: 0 }),
    election: fake({
      campaign: async () => undefined,
      get isLeader() {
        return isLed() && leader === "self";
      },
    }),
    gateways: fake({ self: "self", reconnects: 0, stamps: new CallStamps(() => 0), ask: async () => null }),
    rpc: fake({ call: (...[, , , timeoutMs]) => attempt(timeoutMs, new RpcTimeout()) }),
    operations: fake({ ready: () => attempt(2_500, new JetStreamUnavailable("silent")).then(() => true as const) }),
    timeoutMs: 30_000,

    isRolledBack: () => false,
  });
  const ended = client.call("ready", null).then(
    (): [string, number] => ["done", seconds()],
    ({ name }): [string, number] => [name, seconds()],
  );
  await vi.advanceTimersByTimeAsync(100_000);
  return await ended;
}

describe.each(["self", "other"])("a call to the leader '%s'", (leader) => {
  it.for([
    ["the bucket's election, and then that of a new consumer", 13, 26],
    ["an outage just below the timeout, and then the election of a new consumer", 29, 42],
    ["the cluster's election, and then that of a new consumer", 0, 26],
  ] as const)("outlasts %s", async ([, ledFrom, answersFrom]) => {
    expect(await call(leader, ledFrom, answersFrom)).toEqual(["done", expect.closeTo(answersFrom, 0)]);
  });

  it("outlasts a takeover that is slow because this process is short of CPU time", async () => {
    busyFor(1);
    expect(await call(leader, 50, 50)).toEqual(["done", expect.closeTo(50, -0.5)]);
  });

  it.for([
    ["nobody leads", Number.POSITIVE_INFINITY, 30, 31],
    ["JetStream never answers the leader", 0, 48, 58],
  ] as const)("ends if %s", async ([, ledFrom, earliest, latest]) => {
    const [outcome, seconds] = await call(leader, ledFrom, Number.POSITIVE_INFINITY);
    expect(outcome).toBe("NoLeader");
    expect(seconds).toBeGreaterThanOrEqual(earliest);
    expect(seconds).toBeLessThanOrEqual(latest);
  });
});
