import { checkLogged, fake, real } from "@amqp/harness/fake.ts";
import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { StreamGuard } from "../src/provision/guard.ts";
import { Provisioner } from "../src/provision/provisioner.ts";
import {
  creationRefusal,
  fitToAccount,
  initialSettings,
  planStream,
  type StreamSettings,
  type StreamSpec,
} from "../src/provision/rules.ts";

const SEEDED = { seed: 1, numRuns: 300 };
const OWNED = {
  name: "KV_amqp",
  label: "bucket amqp",
  subject: "$KV.amqp.>",
  description: "a bucket",
  owner: { stream: "AMQP", bucket: "amqp" },
  maxConsumers: 100_000,
  requiredSize: { share: 1 / 4, maxBytes: 2 ** 28 },
  protective: { retention: "limits", discard: "new", max_age: 0 },
  corrected: { max_msgs_per_subject: 1, allow_msg_ttl: true },
  defaults: { subject_delete_marker_ttl: 3_600e9, allow_rollup_hdrs: true, allow_direct: true },
  identifying: ["max_age"],
  remedy: "correct that",
  holds: "topology",
} satisfies StreamSpec;
const size = fc.integer({ min: 1, max: 2 ** 28 });
const limit = fc.oneof(fc.constant(-1), size);
const replicas = fc.integer({ min: 1, max: 5 });

const cases = fc
  .record({
    wanted: fc.record({ replicas, maxBytes: size }, { requiredKeys: [] }),
    edits: fc.record({
      num_replicas: replicas,
      max_bytes: limit,
      max_consumers: limit,
      max_age: fc.nat(2),
      discard: fc.constantFrom("old", "new"),
    }),
    bytes: size,
    allowed: limit,
  })
  .map(({ wanted, edits, bytes, allowed }) => ({
    spec: { ...OWNED, ...wanted },
    config: { ...initialSettings(OWNED, {}), ...edits },
    state: { bytes: edits.max_bytes > 0 ? Math.min(bytes, edits.max_bytes) : bytes, messages: 1, last_seq: 1 },
    account: { limits: { max_consumers: allowed } },
  }));

it("plans changes that are complete, keep replicas and stored bytes, and stay within the account", async () => {
  const property = fc.property(cases, ({ spec, config, state, account }) => {
    let changed: StreamSettings = config;
    for (let step = 0; step < 10; step++) {
      const update = planStream(spec, { config: changed, state }, account).changes[0]?.update;
      if (update === undefined) break;
      changed = { ...changed, ...update };
      if (account.limits.max_consumers > 0)
        expect(changed.max_consumers).toBeLessThanOrEqual(account.limits.max_consumers);
      if (update.max_bytes !== undefined) expect(changed.discard).toBe("new");
    }
    expect(changed).toMatchObject({
      ...spec.protective,
      num_replicas: Math.max(config.num_replicas, spec.replicas ?? 1),
    });
    const { changes, hazards } = planStream(spec, { config: changed, state }, account);
    expect(changes).toEqual([]);
    expect(hazards).toEqual([]);
    expect(changed.max_bytes).toBe(spec.maxBytes ?? config.max_bytes);
  });
  await fc.assert(property, SEEDED);
});

it("plans no change for another owner", async () => {
  const property = fc.property(cases, fc.constantFrom("stream", "bucket"), ({ spec, account, ...present }, name) => {
    const plan = planStream({ ...spec, owner: { ...spec.owner, [name]: "other" } }, present, account);
    expect(plan).toMatchObject({ changes: [], refusal: expect.stringContaining("AMQP_BUCKET=amqp") });
  });
  await fc.assert(property, SEEDED);
});

it("takes the consumer limit from the tier of the replicas", () => {
  const tiers = { R1: { limits: { max_consumers: 50 } }, R3: { limits: { max_consumers: 10 } } };
  expect(initialSettings({ ...OWNED, replicas: 3 }, { tiers }).max_consumers).toBe(10);
});

it("gives a stream a size within the account where one is required", async () => {
  const property = fc.property(size, size, limit, replicas, (free, reserved, perStream, copies) => {
    const limits = {
      max_bytes_required: true,
      max_storage: (free + reserved) * copies,
      storage_max_stream_bytes: perStream,
    };
    const { max_bytes } = initialSettings({ ...OWNED, replicas: copies }, { limits, reserved_storage: reserved });
    expect(max_bytes).toBeGreaterThan(0);
    expect(max_bytes).toBeLessThanOrEqual(perStream > 0 ? Math.min(free, perStream) : free);
  });
  await fc.assert(property, SEEDED);
});

it("an account with tiers needs R1 too, for consumers with one replica", () => {
  const refusal = (...names: string[]) =>
    creationRefusal({ ...OWNED, replicas: 3 }, { tiers: Object.fromEntries(names.map((name) => [name, {}])) }, []);
  expect(refusal("R3")).toContain("no tier R1");
  expect(refusal("R1", "R3")).toBeUndefined();
});

const edited = (edits: object) => ({
  config: { ...initialSettings(OWNED, {}), ...edits },
  state: { bytes: 900, messages: 1, last_seq: 1 },
});

it.for<[object, string]>([
  [{ sealed: true }, "sealed"],
  [{ mirror: {} }, "copy of another"],
  [{ sources: [] }, "copy of another"],
  [{ storage: "memory" }, "in memory"],
  [{ retention: "workqueue" }, "was edited"],
  [{ subjects: ["other"] }, "was edited"],
  [{ metadata: {}, description: "", max_age: 1 }, "something else"],
])("refuses a bucket with %j", ([edits, cause]) => {
  expect(planStream(OWNED, edited(edits), {})).toMatchObject({ changes: [], refusal: expect.stringContaining(cause) });
});

it("a required size drops no stored message", () => {
  const account = { limits: { max_bytes_required: true, max_storage: 2_000 } };
  const present = edited({ discard: "old", max_bytes: -1 });
  expect(fitToAccount(present.config, 900, OWNED.requiredSize, account).max_bytes).toBeGreaterThan(900);
  expect(planStream(OWNED, present, account).changes[0]?.update.max_bytes).toBeGreaterThan(900);
});

it.for([
  { visits: false, fails: false, refuses: false },
  { visits: false, fails: true, refuses: true },
  { visits: true, fails: false, refuses: true },
])("publishes are refused until a setting that drops messages is restored: %j", async ({ visits, fails, refuses }) => {
  const update = vi.spyOn(Provisioner.prototype, "update").mockResolvedValue(fake(real(edited({}))));
  onTestFinished(() => update.mockRestore());
  if (fails) update.mockRejectedValue(new Error("denied"));
  const subscribe = vi.fn().mockReturnValue({ unsubscribe: vi.fn() });
  const requests = {
    connection: { client: { subscribe } },
    read: async () => real(edited({ max_age: 1 })),
    toStreamApi: vi.fn(),
  };
  const log = {
    debug: vi.fn(checkLogged),
    info: vi.fn(checkLogged),
    warn: vi.fn(checkLogged),
    error: vi.fn(checkLogged),
  };
  const guard = new StreamGuard(fake(requests), OWNED, edited({}), { visits, log });
  onTestFinished(() => guard.close());
  subscribe.mock.lastCall?.[1].callback(null);
  expect(guard.mayDrop).toBe(true);
  await guard.check();
  expect([guard.refusesPublishes, guard.mayDrop]).toEqual([refuses, refuses]);
});
