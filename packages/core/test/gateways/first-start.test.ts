// A gateway that starts alone deletes what ends with the broker, so it needs proof that no other one runs.

import { fake } from "@amqp/harness/fake.ts";
import type { GatewayRecord } from "@amqp/topology";
import { BucketSilent } from "@amqp/topology";
import { expect, it, onTestFinished, vi } from "vitest";
import { startsAlone } from "../../src/gateways/first-start.ts";
import { QUEUE } from "../leader/context.ts";

const peer = (revision: number, visits = false) => ({ revision, value: { visits } });
const transient = { queue: { durable: false } };

// The first sync replaces the lease `before` by `after`.
it.for<[string, boolean | "unknown", object]>([
  ["only durable entities", true, {}],
  ["a transient queue", "unknown", transient],
  ["an exclusive queue", "unknown", { queue: { exclusive: {} } }],
  ["an auto-delete queue", "unknown", { queue: { autoDelete: true } }],
  ["an expiring queue", "unknown", { queue: { policy: { expires: 1 } } }],
  ["a transient exchange", "unknown", { durable: false }],
  ["a clean stop", true, { ...transient, clean: true }],
  ["a lease that ends", true, { before: peer(1) }],
  ["a renewed lease", false, { ...transient, before: peer(1), after: peer(2) }],
  ["a lease that stays", false, { before: peer(1), after: peer(1) }],
  ["a gateway that returns", false, { ...transient, after: peer(1) }],
  ["a visitor", true, { before: peer(1, true), after: peer(2, true) }],
])("with %s, that a gateway starts alone is %s", async ([, verdict, change]) => {
  const scene = { queue: {}, durable: true, clean: false, before: undefined, after: undefined, ...change };
  let now = performance.now();
  const clock = vi.spyOn(performance, "now").mockImplementation(() => (now += 300));
  onTestFinished(() => clock.mockRestore());
  const sync = vi.fn();
  const topology = {
    sync,
    gateways() {
      const lease = sync.mock.calls.length === 0 ? scene.before : scene.after;
      return new Map(lease === undefined ? [] : [["other", lease]]);
    },
    queues: () => [QUEUE, { ...QUEUE, ...scene.queue }],
    exchanges: () => [{ durable: true }, scene],
    fleet: () => scene,
  };
  const watch = {
    gateways: () => new Map(),
    confirm: vi.fn(),
    silentMs: () => 0,
    provenSilentMs: () => 0,
    time: { unbrokenMs: 0 },
    beforeStart: { ttlMs: 3_000 },
  };
  const leases = { renewalOf: ({ revision }: GatewayRecord) => revision };
  const starting = startsAlone(fake(topology), fake(leases), fake({ watch, prefix: "" }));
  if (verdict === "unknown") await expect(starting).rejects.toThrow(BucketSilent);
  else expect(await starting).toBe(verdict);
});
