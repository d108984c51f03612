// What a running broker imports: the definitions of one account, and the queues that a migration discovers.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadAccountDefinitions } from "@amqp/admin";
import { type ManagedBroker, openManagedBroker } from "@amqp/broker/managed";
import { fake, real } from "@amqp/harness/fake.ts";
import { openNats } from "@amqp/harness/nats/client.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { pino } from "pino";
import { afterAll, assert, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { parseDefinitions } from "../../../../packages/admin/src/definitions/format.ts";
import { Migration } from "../../../../packages/admin/src/migrate/migrate.ts";
import { skipPauses } from "../../../../packages/admin/test/pauses.ts";
import { ALL_RIGHTS, Managed } from "../managed.ts";

const log = pino({ level: "silent" });
let api: Managed;
let close: () => Promise<void>;
let broker: ManagedBroker;
beforeAll(async () => {
  const { url } = await startNats();
  api = await Managed.boot({ NATS_URL: url });
  const [one, other] = [await openNats(url), await openNats(url)];
  broker = await openManagedBroker({
    publishing: one.nats,
    delivering: other.nats,
    log,
    visits: true,
    profile: "rabbitmq",
  });
  close = async () => {
    await broker.close();
    await Promise.all([one.close(), other.close()]);
  };
});

afterAll(() => close());

const queue = (name: string, vhost = "/") => ({
  name,
  vhost,
  durable: true,
  type: undefined,
  exclusive: undefined,
  auto_delete: false,
  fedFromHere: undefined,
});

/** Defines a queue, an exchange, a binding and a policy for each name. */
function definitionsOf(queues: readonly ReturnType<typeof queue>[]) {
  return {
    queues,
    exchanges: queues.map((each) => ({ ...each, type: "direct" })),
    bindings: queues.map(({ name, vhost }) => ({
      vhost,
      source: name,
      destination: name,
      destination_type: "queue",
      routing_key: "k",
    })),
    policies: queues.map(({ name, vhost }) => ({ name, vhost, pattern: "^none", definition: { "max-length": 1 } })),
    users: [{ name: "reader", password: "secret", tags: [] }],
    permissions: [{ user: "reader", vhost: "/", ...ALL_RIGHTS }],
  };
}

async function kindsNamed(name: string): Promise<string[]> {
  const all = await api.get("definitions");
  return ["queues", "exchanges", "bindings", "policies", "users"].filter((kind) =>
    JSON.stringify(all[kind]).includes(`"${name}"`),
  );
}

it("an account gets only its own definitions, and none if they exceed its limits", async () => {
  const path = join(temporaryFolder("definitions"), "all.json");
  writeFileSync(path, JSON.stringify(definitionsOf([queue("own", "A"), queue("second", "A"), queue("foreign", "B")])));
  const management = await broker.manage("/");
  assert(management);
  onTestFinished(() => management.close());
  const load = (limits: object) =>
    loadAccountDefinitions({ path, from: "test" }, { account: "A", management }, log, limits);
  await expect(load({ namespaceQueues: 1 })).rejects.toThrow("exceed its limit");
  expect(await kindsNamed("own")).toEqual([]);
  await load({});
  await expect.poll(() => kindsNamed("own")).toEqual(["queues", "exchanges", "bindings", "policies"]);
  expect([await kindsNamed("foreign"), await kindsNamed("reader")]).toEqual([[], []]);
});

it.for([
  ["skipped", { skipDefinitions: true }, []],
  ["added", {}, ["queues", "exchanges", "bindings"]],
] as const)(
  "a migration follows the new queue %s with %j, even after a failed request",
  async ([name, options, kinds]) => {
    skipPauses([10_000]);
    const others = [
      queue("known"),
      queue("unselected"),
      queue("closed", "shop"),
      { ...queue("temporary"), auto_delete: true },
    ];
    const queues = [queue(name), ...others];
    const rabbit = {
      user: "reader",
      queues: vi.fn().mockRejectedValueOnce(new Error("down")).mockResolvedValue(real(queues)),
      definitions: async () => real(parseDefinitions(JSON.stringify(definitionsOf(queues)), "/")),
    };
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const mover = {
      isSpent: async () => false,
      queues: [],
      has: (each: object) => each === others[0],
      follow: vi.fn(() => stop.abort()),
      close: vi.fn(),
    };
    const warn = vi.fn();
    const migration = new Migration(
      broker,
      fake(rabbit),
      { ...options, selects: (each) => each.name !== "unselected" },
      { warn, report: vi.fn() },
    );
    await migration.follow(fake(mover), stop.signal, vi.fn());
    expect(mover.follow).toHaveBeenCalledExactlyOnceWith([queue(name), queue("known")]);
    expect(mover.close).toHaveBeenCalled();
    expect(warn).toHaveBeenCalledExactlyOnceWith("cannot check for new queues: down");
    await expect.poll(() => kindsNamed(name)).toEqual(kinds);
    for (const other of others) expect(await kindsNamed(other.name)).toEqual([]);
  },
);

it.for([
  ["is empty", {}, [{ messages: 0 }], { left: 0, reason: undefined }],
  [
    "has unacknowledged messages",
    {},
    [{ messages: 2 }],
    { left: 2, reason: expect.stringContaining("not acknowledged") },
  ],
  ["is not counted", {}, [{}], { reason: expect.stringContaining("does not report") }],
  ["has more than its statistics say", { left: 3, reason: "full" }, [{ messages: 1 }], { left: 3, reason: "full" }],
  ["was deleted", { left: 3, reason: "gone" }, [], { left: 0, reason: undefined }],
] as const)("a migration reports a queue that %s, and its possible duplicates", async ([, state, totals, expected]) => {
  skipPauses([500]);
  const rabbit = {
    totals: async () => totals.map((each) => ({ ...queue("q"), messages: undefined, ...each })),
    user: "",
  };
  const mover = {
    queues: [
      {
        queue: queue("q"),
        moved: 1,
        cleared: 1,
        left: 0,
        uncertain: 1,
        isStopped: false,
        reason: undefined,
        needsUser: false,
        ...state,
      },
    ],
    close: vi.fn(),
  };
  const warn = vi.fn();
  const migration = new Migration(
    broker,
    fake(rabbit),
    { untilEmpty: true, selects: () => true },
    { warn, report: vi.fn() },
  );
  expect(await migration.follow(fake(mover), new AbortController().signal, vi.fn())).toMatchObject([expected]);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("up to 1 messages can arrive twice"));
});
