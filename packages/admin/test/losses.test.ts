// Which dropped messages raise a health warning, which remedy a loop gets, and which queues `migrate` warns of.

import type { ReturnCause } from "@amqp/broker";
import type { Inspector } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { parseDefinitions } from "../src/definitions/format.ts";
import { toPeriods } from "../src/health/applications/finding.ts";
import { Judge } from "../src/health/applications/judge.ts";
import { loopRemedy, mainCause } from "../src/health/applications/queues/loops.ts";
import { isMisspelling } from "../src/health/applications/routing/misspelling.ts";
import type { Snapshot } from "../src/health/applications/snapshot.ts";
import { findingsIn } from "../src/migrate/report.ts";

const MINUTE_MS = 60_000;
const USUAL = {
  name: "events",
  key: "audit",
  boundUntil: 100,
  dropsUntil: 100,
  perMinute: 10,
  exclusive: false,
  alternate: undefined as string | undefined,
};

function snapshot(parts: object): Snapshot {
  const lists = [
    "entities",
    "gateways",
    "connections",
    "channels",
    "consumers",
    "held",
    "discards",
    "publishes",
    "keys",
  ];
  return fake({
    vhost: "/",
    at: 0,
    nats: undefined,
    users: [],
    limits: { maxConnections: undefined, maxQueues: undefined },
    ...Object.fromEntries(lists.map((name) => [name, []])),
    ...parts,
  });
}

it.each([
  ["order.craeted", "order.created", true],
  ["Order_Created", "order.created", true],
  ["orderCreated", "order.created", true],
  ["order.eu.7", "orders.#", true],
  ["order.eu-west", "orders.*", true],
  ["orders.create", "order.created", true],
  ["eu.payed", "*.paid", false],
  ["order.updated", "order.created", false],
  ["user.unsubscribed", "user.subscribed", false],
  ["shard12", "shard1", false],
  ["order.us", "order.uk", false],
  ["a.b", "*", false],
])("%s is a misspelling of %s: %s", (key, bound, expected) => {
  expect(isMisspelling(key, bound)).toBe(expected);
});

it.each<[string, Partial<typeof USUAL>, after10Minutes: boolean, after70Minutes: boolean]>([
  ["a misspelled key", { key: "parcels.created" }, true, true],
  ["a key that nobody has bound", {}, false, false],
  ["an exchange that has lost its last binding", { boundUntil: 5, key: "parcel.created" }, true, true],
  ["an exchange that never had a binding", { boundUntil: 0 }, false, false],
  ["an exchange with only exclusive subscribers", { exclusive: true, key: "parcels.created" }, false, false],
  ["an exchange with an alternate exchange", { alternate: "unwanted", key: "parcels.created" }, false, false],
  ["an exchange whose alternate exchange is missing", { alternate: "missing", key: "parcels.created" }, true, true],
  ["drops that have stopped", { dropsUntil: 4, key: "parcels.created" }, false, false],
  ["a single stray message", { perMinute: 0, key: "parcels.created" }, false, false],
  ["replies to callers that have left", { name: "", key: "amq.gen-1" }, false, false],
  ["a misspelled queue name", { name: "", key: "parcel" }, true, true],
])("%s", async (_, given, ...expected) => {
  const { name, key, boundUntil, dropsUntil, perMinute, exclusive, alternate } = { ...USUAL, ...given };
  const judge = new Judge(toPeriods());
  const warned: boolean[] = [];
  for (let minute = 0; minute <= 70; minute++) {
    const keys =
      minute > dropsUntil
        ? []
        : [{ exchange: name, key, unroutable: minute === 0 ? 1 : perMinute, publisher: undefined, isReturned: false }];
    const inspector = fake<Inspector>({
      exchanges: () => [
        { name: "events", kind: "topic", alternate },
        { name: "unwanted", alternate: undefined, kind: "" },
      ],
      bindings: () =>
        minute < boundUntil ? [{ exchange: "events", queue: "parcels", key: "parcel.created", arguments: "" }] : [],
      queuesFor: async () => [],
      nats: {},
      exchangeBindings: () => [],
    });
    const parts = {
      at: minute * MINUTE_MS,
      keys,
      publishes: [{ exchange: name, count: 0, dropped: undefined, returned: undefined }],
      queues: [
        {
          name: "parcels",
          isPaused: undefined,
          exclusive,
          autoDelete: false,
          policy: undefined,
          counters: undefined,
          type: "classic" as const,
          ready: 0,
          unacked: 0,
          applied: undefined,
          waitingDeadLetters: undefined,
          consumers: 0,
        },
      ],
    };
    warned.push((await judge.judge(snapshot(parts), inspector)).some(({ isHarm }) => isHarm));
  }
  expect([warned[10], warned[70]]).toEqual(expected);
});

it.each<[ReturnCause, string, RegExp]>([
  ["closed", "quorum", /a lower delivery limit\.$/],
  ["closed", "classic", /has no delivery limit\.$/],
  ["detached", "quorum", /peek 'it'\\''s' --looping.*without a requeue\.$/],
  ["timeout", "quorum", /^Raise the consumer timeout/],
  ["abandoned", "entity", /--servicebus --looping.*lower MaxDeliveryCount/],
  ["released", "entity", /dead-letter such messages\.$/],
  ["session_lock_expired", "entity", /^Raise the entity's LockDuration/],
])("chooses the remedy for deliveries that were %s in a %s", (cause, type, remedy) => {
  const labels = { [type === "entity" ? "entity" : "queue"]: "it's" };
  expect(
    loopRemedy(labels, mainCause({ failed: 90 }, { failed: 91, [cause]: 5 }), {
      isQuorum: type === "quorum",
      keepsDeadLetters: true,
    }),
  ).toMatch(remedy);
});

it("a remedy's command does not take a queue's name for an option", () => {
  const remedy = loopRemedy({ queue: "-orders", vhost: "shop" }, "closed", { isQuorum: true, keepsDeadLetters: true });
  expect(remedy).toContain("queue peek --looping --vhost shop -- -orders`");
});

it.each([
  ["3.13.7", ["limited"]],
  ["4.2.5", ["limited", "default"]],
  ["4.3.0", []],
  ["4.10.0", []],
])("names the queues of RabbitMQ %s whose delivery limit stops counting nacks", (version, named) => {
  const queues = [
    { name: "limited", arguments: { "x-delivery-limit": 3 } },
    { name: "default" },
    { name: "unlimited", arguments: { "x-delivery-limit": -1 } },
    { name: "classic", type: "classic" },
  ].map((queue) => ({ vhost: "/", type: "quorum", ...queue }));
  const definitions = parseDefinitions('{"queues":[]}', "/");
  const snapshot = { overview: { rabbitmq_version: version }, definitions, queues, plugins: [], connections: [] };
  expect(
    findingsIn(snapshot, "admin", 1).flatMap(({ text }) => /^queue (\w+) .*basic.nack/.exec(text)?.[1] ?? []),
  ).toEqual(named);
});

it("suggests a name only for the warnings that are shown, and lets other work run meanwhile", async () => {
  const names = Array.from({ length: 200 }, (_, index) => `device.${`${index}`.padStart(36, "0")}`);
  const lost = { kind: "queue", outcome: "dead_letter_unroutable", time: Date.now(), count: 1 };
  const inspector = fake<Inspector>({
    exchanges: () => [],
    bindings: () => [],
    queuesFor: async () => [],
    nats: {},
    exchangeBindings: () => [],
  });
  const queue = {
    exclusive: false,
    autoDelete: false,
    policy: { deadLetter: { exchange: "", key: undefined }, expires: undefined, ttl: undefined },
  };
  const judge = new Judge(toPeriods());
  let hasYielded = false;
  setImmediate(() => {
    hasYielded = true;
  });
  const discards = names.map((name) => ({ reason: "rejected" as const, ...lost, name, routingKey: `${name}.dead` }));
  const findings = await judge.judge(
    snapshot({
      discards,
      queues: names.map((name) => ({
        counters: undefined,
        isPaused: undefined,
        consumers: 0,
        type: "classic" as const,
        ready: 0,
        unacked: 0,
        waitingDeadLetters: undefined,
        ...queue,
        name,
      })),
    }),
    inspector,
  );
  const suggested = findings.flatMap(({ text }) => /nearest queue name is "(.*)"/.exec(text)?.[1] ?? []);
  expect([findings.length, suggested.length, hasYielded]).toEqual([200, 50, true]);
  expect(suggested).toEqual(names.slice(0, 50));
});
